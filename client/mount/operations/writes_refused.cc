// Writes: accepted bytes that the cluster refuses for now. The session keeps them, and a task tries again until they
// are stored, cut off or deleted (I396). No attempt waits for room, so other calls get the session_turn in between.
#include <algorithm>
#include <functional>

#include "client/mount/operations/writes.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::mount {
namespace {

// Whether a write needs a chunk that the cluster would refuse as it does that of `refused`.
bool SharesRefusal(const Session& refused, const Session& session, uint64_t end) {
  const proto::FileStatus& theirs = refused.writer->status();
  const proto::FileStatus& own = session.writer->status();
  const bool new_chunk = (end - 1) / own.chunk_size() * own.chunk_size() >= session.length;
  return refused.refusal && refused.refusal->detail == ErrorDetail::kClusterFull && new_chunk &&
         own.chunk_size() >= theirs.chunk_size() && own.replication() >= theirs.replication();
}

}  // namespace

void Writes::NoteRefusal(const NodeRef& node, Error cause) {
  const std::shared_ptr<Session>& session = node->active->session;
  session->refusal = std::move(cause);
  session->committing = false;
  Recharge(*session);
  fence_.memory_freed().NotifyAll();
  if (std::exchange(session->retried, true)) return;
  PICKET_LOG(env_, kWarning, "{} cannot be stored now, and the mount keeps its writes: {}", node->Describe(),
             session->refusal.value_or(Error()).ToString());
  refused_[node->id] = node;
  env_.Spawn(Retry(NodeTable::Use(nodes_, node), session));
}

Task<> Writes::Retry(NodeTable::Use node, std::shared_ptr<Session> session) {
  const auto waits = [&] { return node->session() == session.get() && (session->refusal || session->close_refusal); };
  while (waits() && !PICKET_MUTANT(mount_retries_refused)) {
    co_await env_.Sleep(kRetryPeriod);
    const auto turn = co_await node->active->session_turn.Lock();
    if (node->kept()) session->close_refusal.reset();
    if (waits()) std::ignore = co_await CommitInTurn(node.ref(), session->close_refusal.has_value());
  }
  session->retried = false;
  if (node->session() == nullptr || !node->session()->retried) refused_.erase(node->id);
  if (node->session() != session.get()) co_return;
  session->time_due = true;
  StartTending(node.ref());
}

NodeRef Writes::RefusedBefore(const NodeRef& node, uint64_t end) const {
  const Session& session = *node->session();
  if (refused_.empty() || end <= session.length || PICKET_MUTANT(mount_refuses_growth)) return nullptr;
  if (session.refusal) return node;
  for (const auto& [id, other] : refused_) {
    const Session* refused = other->session();
    if (refused == nullptr || !refused->refusal) continue;
    if (refused_.size() >= kMaxRefusedFiles || SharesRefusal(*refused, session, end)) return other;
  }
  return nullptr;
}

Task<Status> Writes::StoreRefused(NodeRef node) {
  const NodeTable::Use use(nodes_, node);
  // An attempt that is under way, or that others wait for, answers for this caller too.
  const bool joins = node->active->session_turn.waiting() > 1;
  const auto turn = co_await node->active->session_turn.Lock();
  if (node->session() != nullptr && node->session()->refusal && !joins) {
    std::ignore = co_await CommitInTurn(node, /*close=*/false);
  }
  const Session* session = node->session();
  co_return session != nullptr && session->refusal ? Fail(*session->refusal) : Status();
}

// A quota counts an open chunk as if it were full, so many small files can use up kMaxOvercommitBytes.
Task<bool> Writes::CloseOthers() {
  const auto may_close = [](const NodeRef& node) {
    const Session* session = node->session();
    return session != nullptr && !session->refusal && !node->kept() && node->active->session_turn.waiting() == 0 &&
           session->writer->HasOpenChunk();
  };
  std::vector<NodeRef> open = nodes_.Active();
  std::erase_if(open, std::not_fn(may_close));
  std::ranges::sort(open, {}, [](const NodeRef& node) { return std::pair(node->session()->written_ns, node->id); });
  open.resize(std::min(open.size(), kClosedForRoom));
  bool closed = false;
  for (const NodeRef& node : open) {
    if (!may_close(node) || PICKET_MUTANT(mount_closes_for_room)) continue;
    const NodeTable::Use use(nodes_, node);
    const auto turn = co_await node->active->session_turn.Lock();
    closed = co_await CommitOnce(node, /*close=*/true) || closed;
  }
  co_return closed;
}

Task<Status> Writes::StoreBelow(NodeRef top) {
  std::vector<Task<Status>> commits;
  for (const NodeRef& node : top->is_directory() ? nodes_.Active() : std::vector{top}) {
    const Session* session = node->session();
    if (session == nullptr || session->uncommitted_bytes == 0 || node->kept() || !IsBelow(*node, *top)) continue;
    if (!PICKET_MUTANT(mount_rename_stores))
      commits.push_back(CommitForChange(node, /*close=*/node->owned && node->active->writers == 0));
  }
  const auto outcomes = co_await WhenAll(&env_, std::move(commits));
  for (const Status& stored : outcomes) PICKET_CO_TRY(stored);
  co_return Status();
}

bool Writes::IsBelow(const Node& node, const Node& top) const {
  constexpr int kMaxDepth = 4096;  // outdated names may form a cycle
  const auto leads_to_top = [&](const Node::Name& name) {
    NodeId at = name.parent;
    for (int depth = 0; depth < kMaxDepth && at != top.id; ++depth) {
      const NodeRef parent = nodes_.Get(at).value_or(nullptr);
      // The sole writer's session outlasts close(2), and so may outlast the nodes above it.
      if (!parent) return node.owned && !PICKET_MUTANT(volume_stores_forgotten);
      if (parent->names.empty()) return false;
      at = parent->names.back().parent;
    }
    return at == top.id;
  };
  return node.id == top.id || std::ranges::any_of(node.names, leads_to_top);
}

// ---- shrinking -------------------------------------------------------------------------------------

void Writes::CutBuffer(const NodeRef& node, uint64_t length) {
  Session& session = *node->session();
  // A buffered byte further on in the last chunk stands for the room that the gap before it has been given.
  const uint64_t chunk_size = session.writer->status().chunk_size();
  const uint64_t chunk_end = (length + chunk_size - 1) / chunk_size * chunk_size;
  const bool reserved = length < chunk_end && session.Buffers(length, chunk_end) && !PICKET_MUTANT(volume_cut_reserves);
  session.pending.Remove(length, UINT64_MAX);
  if (auto& extent = session.in_hand; extent && extent->offset >= length) {
    extent.reset();
  } else if (extent && extent->end() > length) {
    extent->bytes = extent->bytes.Slice(0, length - extent->offset);
  }
  // The file ends in a hole.
  if ((!node->owned || reserved) && length > session.writer->GivenEnd() && !session.Buffers(length - 1, length)) {
    session.pending.Add(env_, length - 1, Buffer::Zeros(1));
  }
  session.length = length;
  session.SetTime(env_.WallNanos());
  if (session.room) session.room->Cut(length);
  Recharge(session);
}

Task<Status> Writes::StoreUpTo(NodeRef node, std::shared_ptr<Session> session, uint64_t length) {
  for (Extent& extent : session->Buffered(0, length)) {
    const Status written = co_await session->writer->WriteAt(extent.offset, std::move(extent.bytes));
    PICKET_CO_TRY(Judge(node, *session, written));
  }
  if (session->writer->ShowsAllBelow(length)) co_return Status();
  co_return co_await FlushWriter(node, session, /*sync=*/false);
}

// A recovery can fail after it has fenced the writer. That counts as success, because the session cannot go on.
Task<Status> Writes::FenceOwnWriter(NodeRef node, Client client) {
  const auto recovered = co_await client->RecoverLease(node->Path(), /*wait=*/true);
  if (recovered) co_return Status();
  auto status = co_await client->Stat(node->Path());
  while (!status) {
    if (!co_await fence_.ShouldInsist(client, status.error())) break;
    status = co_await client->Stat(node->Path());
  }
  if (status && status->generation() != node->own_generation && node->session() != nullptr) co_return Status();
  co_return Fail(recovered.error());
}

// The session cannot be closed, and the bytes beyond `length` must stay until the file has been cut.
Task<Status> Writes::ShrinkRefused(Caller caller, NodeRef node, uint64_t length) {
  const std::shared_ptr<Session> session = node->active->session;
  if (length >= std::max(session->writer->GivenEnd(), session->stored_length)) {
    CutBuffer(node, length);
    std::ignore = co_await CommitInTurn(node, /*close=*/true);
    co_return fence_.Check(node);
  }
  session->committing = true;
  PICKET_CO_TRY(co_await StoreUpTo(node, session, length));
  session->cutting = true;
  if (const Status fenced = co_await FenceOwnWriter(node, session->client); !fenced) {
    session->committing = session->cutting = false;
    co_return FailOfNode(fenced.error());
  }
  caller.interrupt.reset();  // the writer is fenced, so there is no way back
  Status cut = co_await sessions_.Truncate(caller, node, length);
  while (!cut && cut.error().code != Code::kQuotaExceeded) {
    if (!co_await fence_.ShouldInsist(session->client, cut.error())) break;
    cut = co_await sessions_.Truncate(caller, node, length);
  }
  // The close that would have stored a changed mode does not come.
  if (cut && node->owned) {
    cut = co_await StoreAttributesInTurn(node);
    while (!cut) {
      if (!co_await fence_.ShouldInsist(session->client, cut.error())) break;
      cut = co_await StoreAttributesInTurn(node);
    }
  }
  if (cut) {
    fence_.DropSession(*node);
  } else {
    fence_.Kill(node, cut.error());
  }
  co_return cut;
}

}  // namespace picket::mount
