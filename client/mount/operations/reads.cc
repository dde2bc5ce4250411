#include "client/mount/operations/reads.h"

#include <algorithm>

#include "client/core/read/chunk_reader.h"
#include "client/mount/state/interruptible.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::mount {
namespace {

uint64_t PieceEnd(uint64_t offset, uint64_t end) {
  return std::min(end, offset - offset % ReadAhead::kPieceBytes + ReadAhead::kPieceBytes);
}

template <class Range>
uint64_t TotalSize(const Range& items, auto size_of) {
  uint64_t total = 0;
  for (const auto& item : items) total += size_of(item);
  return total;
}

}  // namespace

Task<Status> Reads::CheckLock(HandleRef handle) {
  if (!handle->node->active->locks.empty()) (void)co_await fence_.Confirm(handle->node.ref());
  if (!fence_.HasLostLock(handle->id)) co_return Status();
  co_return Stale("the lock that was taken through this handle has been lost");
}

Task<Result<std::vector<Buffer>>> Reads::Read(Caller caller, HandleRef handle, uint64_t offset, size_t size) {
  const NodeRef& node = handle->node.ref();
  node->may_have_pages = true;
  for (int missing = 0;;) {
    std::ignore = fence_.Check(node);  // a writer that has failed must not hide the stored bytes
    auto pieces = co_await Attempt(handle, offset, size);
    PICKET_CO_TRY(co_await CheckLock(handle));
    if (pieces) {
      counters_.bytes_read += TotalSize(*pieces, [](const Buffer& piece) { return piece.size(); });
      co_return pieces;
    }
    const Error& error = pieces.error();
    const bool cut = error.code == Code::kNotFound && ++missing < kMaxMissingChunks;
    if (!cut && !IsRetryable(error.code)) co_return FailOfNode(error);
    if (!cut) {
      PICKET_LOG(env_, kWarning, "reading {}: {}; trying again", node->Describe(), error.ToString());
      ++counters_.retries;
      co_await env_.Sleep(kRetryDelay);
    }
    PICKET_CO_TRY(CheckWanted(caller));
    PICKET_CO_TRY(co_await revalidation_.Fetch(handle->user, node));
  }
}

Task<Result<std::vector<Buffer>>> Reads::Attempt(HandleRef handle, uint64_t offset, size_t size) {
  const NodeRef& node = handle->node.ref();
  const uint64_t wanted = offset + std::min<uint64_t>(size, UINT64_MAX - offset);
  if (wanted > node->length() && node->written_elsewhere()) {
    PICKET_CO_TRY(co_await revalidation_.Fetch(handle->user, node));
  }
  if (node->session() != nullptr && node->session()->unflushed.Overlaps(offset, wanted) &&
      !PICKET_MUTANT(mount_read_flushes)) {
    const auto turn = co_await node->active->session_turn.Lock();
    // After a failure the node has no session, and the stored bytes are all that is left.
    if (node->session() != nullptr) (void)co_await writes_.FlushWriter(node, node->active->session);
  }
  // From here on no wait, until the buffered bytes and the stored length have been taken together.
  const uint64_t end = std::min(wanted, node->length());
  if (offset >= end) co_return std::vector<Buffer>();
  const Session* session = node->session();
  if (session == nullptr) {
    StartReadAhead(*handle, offset, end);
    co_return co_await Stored(handle, offset, end);
  }
  handle->ahead.Clear();
  const std::vector<Extent> buffered = session->pending.Within(offset, end);
  const bool covered = TotalSize(buffered, [](const Extent& extent) { return extent.bytes.size(); }) == end - offset;
  const uint64_t stored_end = covered ? offset : std::min(end, session->flushed_length);
  auto stored = co_await Stored(handle, offset, stored_end);
  if (!stored || (buffered.empty() && stored_end == end)) co_return stored;
  co_return std::vector{Overlay(env_, offset, end - offset, *stored, buffered)};
}

Task<Result<std::vector<Buffer>>> Reads::Stored(HandleRef handle, uint64_t begin, uint64_t end) {
  std::vector<Buffer> pieces;
  for (uint64_t at = begin; at < end; at += pieces.back().size()) {
    if (const ReadAhead::PieceRef piece = handle->ahead.Find(at)) {
      while (!piece->bytes) co_await piece->arrived.Wait();
      if (!*piece->bytes) {
        handle->ahead.Clear();
        // The lost block may lie in a part of the piece that nobody has asked for.
        if (piece->bytes->error().code != Code::kCorrupt) co_return Fail(piece->bytes->error());
      } else {
        pieces.push_back((*piece->bytes)->Slice(at - piece->offset, std::min(end, piece->end()) - at));
        continue;
      }
    }
    auto bytes = co_await ReadPiece(handle->user, handle->node.ref(), at, PieceEnd(at, end) - at, 0);
    if (!bytes) co_return Fail(std::move(bytes).error());
    pieces.push_back(std::move(*bytes));
  }
  co_return pieces;
}

Task<Result<Buffer>> Reads::ReadPiece(UserRef user, NodeRef node, uint64_t offset, uint64_t size, uint64_t lane) {
  const uint64_t index = offset / node->status.chunk_size();
  const uint64_t at = offset % node->status.chunk_size();
  uint64_t present = size;
  uint64_t locations_from = node->locations_from;
  if (const Session* session = node->session()) {
    locations_from = std::max(locations_from, session->writer->revision());
    if (const auto length = session->writer->OpenLength(index))
      present = std::min(size, *length - std::min(*length, at));
  }
  std::vector<Buffer> stored;
  if (present > 0) {
    const FileView view(node->status);
    const std::shared_ptr<ChunkReader> chunks = attachment_.As(user)->chunks();
    if (!PICKET_MUTANT(mount_forgets_locations)) chunks->ForgetOlder(view, index, locations_from);
    auto bytes = co_await ChunkReader::Read(chunks, view, index, at, present, 0, lane);
    if (!bytes) co_return Fail(std::move(bytes).error());
    if (bytes->data.size() == size) co_return std::move(bytes->data);
    if (!bytes->data.empty()) stored.push_back(std::move(bytes->data));
  }
  co_return Overlay(env_, offset, size, stored, {});  // the rest is a hole
}

void Reads::StartReadAhead(Handle& handle, uint64_t begin, uint64_t end) {
  ReadAhead& ahead = handle.ahead;
  const uint64_t length = handle.node->length();
  const uint64_t window = ahead.NoteRead(begin, end, handle.node->content_changes, env_.Now());
  if (window == 0 || end == length) return;
  if (!ahead.Find(begin)) ahead.Clear();
  for (uint64_t at = ahead.end().value_or(begin); at < std::min(length, end + window) && HasRoomAhead();) {
    auto piece = std::make_shared<ReadAhead::Piece>(env_, at, PieceEnd(at, length) - at, &counters_.read_ahead_bytes);
    at = piece->end();
    ahead.Add(piece);
    env_.Spawn(Prefetch(handle.user, handle.node.ref(), std::move(piece)));
  }
}

bool Reads::HasRoomAhead() {
  const auto room = [this] {
    return counters_.read_ahead_bytes + ReadAhead::kPieceBytes <= options_.max_read_ahead_bytes;
  };
  if (room() || env_.Now() < next_sweep_) return room();
  next_sweep_ = env_.Now() + kIdleReadAhead;
  for (const auto& [id, handle] : handles_.all()) {
    if (env_.Now() - handle->ahead.used() > kIdleReadAhead) handle->ahead.Clear();
  }
  return room();
}

Task<> Reads::Prefetch(UserRef user, NodeRef node, ReadAhead::PieceRef piece) {
  // One lane for the file: a change of servers would lose a connection that is up to speed.
  const uint64_t lane = node->key.first;
  piece->bytes = co_await ReadPiece(std::move(user), std::move(node), piece->offset, piece->size, lane);
  piece->arrived.NotifyAll();
}

}  // namespace picket::mount
