// Writes: what differs in a volume. Its sole writer keeps a session after close(2), and changes a file's length within
// the session. The master hears of times and of a hole at the end with the next commit.
#include <algorithm>

#include "client/mount/operations/writes.h"
#include "common/base/mutation.h"
#include "proto/streams.pb.h"

namespace picket::mount {
namespace {

constexpr uint64_t kReservedChunksAtOnce = 256;

}  // namespace

// ---- the life of a session -------------------------------------------------------------------------

Task<Status> Writes::SyncOwned(Caller caller, HandleRef handle, bool data_only) {
  const NodeRef& node = handle->node.ref();
  while (true) {
    auto turn = co_await node->active->session_turn.Lock();
    const Session* session = node->session();
    // A program that opens a file only to sync it has finished with it, and one request can do both.
    const bool finished = session != nullptr && IsSmall(*session) && session->length > 0 && !handle->has_written;
    const bool close = finished && !node->kept();
    Status synced = co_await CommitInTurn(node, close);
    if (synced && !data_only) synced = co_await StoreAttributesInTurn(node);
    // A database ends at once if a sync fails.
    if (synced || node->failure || !MayPass(synced.error()) || PICKET_MUTANT(volume_sync_waits)) co_return synced;
    turn.Release();
    co_await env_.Sleep(kRetryPeriod);
    PICKET_CO_TRY(CheckWanted(caller));
  }
}

Task<Status> Writes::TendOwned(NodeRef node, std::shared_ptr<Session> session) {
  if (node->kept()) co_return Status();  // it ends with this mount, and nobody else can open it
  if (env_.Now() - session->used >= kOwnedSessionTimeout) co_return co_await CommitInTurn(node, /*close=*/true);
  if (env_.Now() - session->described >= options_.sync_period) {
    session->described = env_.Now();
    const int64_t mtime_ns = session->mtime_ns;
    PICKET_CO_TRY(co_await CommitInTurn(node, /*close=*/false));
    co_await PublishSynced(session, /*urgent=*/true);
    PICKET_CO_TRY(Judge(node, *session, Status()));
    PICKET_CO_TRY(co_await StoreAttributesInTurn(node));
    co_return Judge(node, *session, co_await StoreTime(node, session, mtime_ns));
  }
  // A small file waits to be put whole, and a stream pushes its own bytes on.
  const bool flows = std::exchange(session->flowing, false) || session->draining;
  if (IsSmall(*session) || flows || (!session->HasBuffered() && session->unflushed_bytes == 0)) co_return Status();
  co_return co_await FlushAll(node, session);
}

Task<> Writes::LimitSessions() {
  if (counters_.write_sessions >= kMaxOwnedSessions + closing_ && !PICKET_MUTANT(volume_sessions_bounded)) {
    std::vector<NodeRef> open = nodes_.Active();
    std::erase_if(open, [](const NodeRef& node) {
      const Session* session = node->session();
      return session == nullptr || session->closing || session->refusal || node->kept();
    });
    std::ranges::sort(open, {}, [](const NodeRef& node) { return std::pair(node->session()->used, node->id); });
    open.resize(std::min(open.size(), kClosedAtOnce));
    for (const NodeRef& node : open) {
      node->session()->closing = true;
      ++closing_;
      env_.Spawn(CloseOldest(NodeTable::Use(nodes_, node), node->active->session));
    }
  }
  while (closing_ > 2 * kClosedAtOnce) co_await fence_.memory_freed().Wait();
}

Task<> Writes::CloseOldest(NodeTable::Use node, std::shared_ptr<Session> session) {
  const auto turn = co_await node->active->session_turn.Lock();
  if (node->session() == session.get() && !node->kept()) std::ignore = co_await CommitInTurn(node.ref(), true);
  session->closing = false;
  --closing_;
  fence_.memory_freed().NotifyAll();
}

// ---- lengths ---------------------------------------------------------------------------------------

Task<Result<bool>> Writes::ResizeInSession(Caller caller, NodeRef node, uint64_t length) {
  if (length > node->length()) PICKET_CO_TRY(co_await OpenInTurn(std::move(caller), node, /*for_pages=*/false));
  Session* const session = node->session();
  if (session == nullptr || length < std::max(session->writer->GivenEnd(), session->stored_length)) co_return false;
  if (length < session->length) CutBuffer(node, length);
  session->length = length;
  session->used = env_.Now();
  session->uncommitted_bytes += 1;  // so that a rename stores the length first
  nodes_.Expire(*node);
  session->SetTime(session->ctime_ns);
  co_return true;
}

Task<Status> Writes::StoreLength(NodeRef node, std::shared_ptr<Session> session) {
  const uint64_t length = session->length;
  if (length <= std::max(session->writer->GivenEnd(), session->stored_length)) co_return Status();
  proto::PublishLengthRequest request;
  request.mutable_name()->set_inode(node->key.first);
  request.mutable_name()->set_generation(session->generation);
  request.mutable_name()->set_holder(session->client->id().value);
  request.set_length(length);
  request.set_extends(!PICKET_MUTANT(volume_stores_length));
  const auto stored = co_await session->client->Change<proto::StreamState>(proto::PUBLISH_LENGTH, std::move(request));
  session->untouched = false;
  if (stored) session->stored_length = length;
  co_return Judge(node, *session, stored ? Status() : Fail(stored.error()));
}

// ---- fallocate -------------------------------------------------------------------------------------

// The gap before a write is stored as zeros, within its chunk.
void Writes::FillTo(const NodeRef& node, uint64_t end, uint64_t stored) {
  const Session& session = *node->session();
  const uint64_t chunk_size = session.writer->status().chunk_size();
  const uint64_t index = (end - 1) / chunk_size;
  const uint64_t start = index * chunk_size;
  const bool taken = start + std::max(stored, session.writer->GivenLength(index)) >= end;
  if (!taken && !session.Buffers(end - 1, start + chunk_size)) Accept(node, end - 1, Buffer::Zeros(1));
}

Task<Status> Writes::FillHoles(Caller caller, NodeRef node, uint64_t begin, uint64_t end) {
  while (begin < end) {
    PICKET_CO_TRY(co_await Admit(caller, node, /*for_pages=*/false));
    const std::shared_ptr<Session> session = node->active->session;
    const proto::FileStatus file = session->writer->status();
    const uint64_t index = begin / file.chunk_size();
    const uint64_t until = std::min(end, (index + 1) * file.chunk_size());
    PICKET_CO_TRY(co_await AdmitWrite(caller, node, until - 1, 1, /*append=*/false));
    // The turn keeps the chunk from being sealed with bytes that the master's answer lacks.
    const auto turn = co_await node->active->session_turn.Lock();
    if (node->session() != session.get()) continue;
    const auto page = co_await session->client->ChunkPage("", index, 1, &file);
    if (!page) co_return FailOfNode(page.error());
    PICKET_CO_TRY(Judge(node, *session, Status()));
    const bool exists = !page->chunks().empty() && page->chunks(0).index() == index;
    FillTo(node, until, exists ? page->chunks(0).length() : 0);
    begin = until;
  }
  co_return Status();
}

Task<Status> Writes::Reserve(Caller caller, HandleRef handle, uint64_t begin, uint64_t end) {
  const NodeRef& node = handle->node.ref();
  handle->has_written = true;
  while (begin < end) {
    PICKET_CO_TRY(co_await Admit(caller, node, /*for_pages=*/false));
    CloseIfIdle(node);
    const Session* session = node->session();
    const uint64_t chunk_size = session->writer->status().chunk_size();
    if (session->room) begin = std::max(begin, std::min(end, session->room->dense_length()));
    if (begin == end) break;
    if (const uint64_t length = std::min(end, session->length); begin < length) {
      PICKET_CO_TRY(co_await FillHoles(caller, node, begin, length));
      begin = length;
      continue;
    }
    // Nothing of a range that does not fit is taken.
    const uint64_t last = std::min(end, (begin / chunk_size + kReservedChunksAtOnce) * chunk_size);
    PICKET_CO_TRY(co_await AdmitWrite(caller, node, begin, last - begin, /*append=*/false));
    if (node->length() > begin) continue;
    room_.Charge(node->active->session, {begin, last});
    while (begin < last) {
      begin = std::min(last, (begin / chunk_size + 1) * chunk_size);
      Accept(node, begin - 1, Buffer::Zeros(1));
    }
  }
  co_return Status();
}

}  // namespace picket::mount
