#include "client/mount/operations/lengths.h"

#include "client/mount/state/interruptible.h"
#include "common/base/mutation.h"

namespace picket::mount {

Task<Status> Lengths::TruncateInTurn(Caller caller, NodeRef node, uint64_t length) {
  if (Status closed = co_await write_back_.TakeInTurn(node, WriteStep::kEnd); !closed) {
    const Session* refused = node->session();
    const bool shrinks = refused != nullptr && length < refused->length && Carries(refused->client, caller.locks);
    if (!shrinks || PICKET_MUTANT(mount_shrinks_refused)) co_return closed;
    co_return co_await ShrinkRefused(std::move(caller), node, length);
  }
  co_return co_await sessions_.Truncate(std::move(caller), node, length);
}

Task<Status> Lengths::Truncate(Caller caller, NodeRef node, uint64_t length, bool only_grow) {
  while (true) {
    const Status cut = co_await TruncateOnce(caller, node, length, only_grow);
    if (cut || !co_await write_back_.Outwaits(node, cut.error())) co_return cut;
    PICKET_CO_TRY(CheckWanted(caller));
  }
}

bool Lengths::GrowsByWriting(const Caller& caller, const Node& node, uint64_t length) const {
  const Session* session = node.session();
  if (!write_back_.policy().caches || session == nullptr || !Carries(session->client, caller.locks)) return false;
  return length > session->length && length - session->length <= Extents::kPacketBytes &&
         session->pending.memory() < WriteBack::kMaxFileBuffer && Room::Fits(*session, {length - 1, length});
}

Task<Status> Lengths::TruncateOnce(Caller caller, NodeRef node, uint64_t length, bool only_grow) {
  PICKET_CO_TRY(CheckFileEnd(length, 0));
  co_await fence_.AwaitReleased(caller.locks);
  const NodeTable::Use use(nodes_, node);
  PICKET_CO_TRY(co_await fence_.Confirm(node));
  const auto turn = co_await node->active->session_turn.Lock();
  PICKET_CO_TRY(fence_.Check(node));
  if (!caller.locks.empty()) PICKET_CO_TRY(fence_.CheckJob(caller));
  if (only_grow) {
    // The session keeps other clients from making the file longer in the meantime.
    PICKET_CO_TRY(co_await writes_.OpenInTurn(caller, node));
    write_back_.EndUnlessWritten(node);
    if (node->length() >= length) co_return Status();
  }
  if (length == 0 && co_await sessions_.IsEmptyGuardLock(caller, node)) co_return Status();
  if (GrowsByWriting(caller, *node, length)) writes_.Accept(node, length - 1, Buffer::Zeros(1));
  if (node->session() != nullptr && node->length() == length) co_return Status();
  co_return co_await TruncateInTurn(std::move(caller), node, length);
}

Task<Status> Lengths::Empty(Caller caller, NodeRef node) {
  while (true) {
    const Status emptied = co_await EmptyOnce(caller, node);
    if (emptied || !co_await write_back_.Outwaits(node, emptied.error())) co_return emptied;
    PICKET_CO_TRY(CheckWanted(caller));
  }
}

Task<Status> Lengths::EmptyOnce(Caller caller, NodeRef node) {
  PICKET_CO_TRY(co_await fence_.Confirm(node));
  const auto turn = co_await node->active->session_turn.Lock();
  PICKET_CO_TRY(fence_.Check(node));
  if (co_await sessions_.IsEmptyGuardLock(caller, node)) co_return Status();
  if (node->length() == 0) PICKET_CO_TRY(co_await writes_.OpenInTurn(caller, node));
  if (node->length() > 0) co_return co_await TruncateInTurn(std::move(caller), node, 0);
  node->session()->Touch(env_.WallNanos());
  write_back_.EndUnlessWritten(node);
  co_return Status();
}

// ---- while the cluster refuses the file's bytes ----------------------------------------------------

void Lengths::CutBuffer(Session& session, uint64_t length) {
  session.pending.Remove(length, UINT64_MAX);
  if (auto& extent = session.in_hand; extent && extent->offset >= length) {
    extent.reset();
  } else if (extent && extent->end() > length) {
    extent->bytes = extent->bytes.Slice(0, length - extent->offset);
  }
  // The file ends in a hole.
  if (length > session.writer->GivenEnd() && !session.Buffers(length - 1, length)) {
    session.pending.Add(env_, length - 1, Buffer::Zeros(1));
  }
  session.length = length;
  session.Touch(env_.WallNanos());
  if (session.room) session.room->Cut(length);
  session.Recharge(&counters_);
}

// A recovery can fail after it has fenced the writer. That counts as success, because the session cannot go on.
Task<Status> Lengths::FenceOwnWriter(NodeRef node, Client client) {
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
Task<Status> Lengths::ShrinkRefused(Caller caller, NodeRef node, uint64_t length) {
  const std::shared_ptr<Session> session = node->active->session;
  if (length >= session->writer->GivenEnd()) {
    CutBuffer(*session, length);
    std::ignore = co_await write_back_.TakeInTurn(node, WriteStep::kEnd);
    co_return fence_.Check(node);
  }
  session->committing = true;
  PICKET_CO_TRY(co_await steps_.FlushBelow(node, session, length));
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
  if (cut) {
    fence_.DropSession(*node);
  } else {
    fence_.Kill(node, cut.error());
  }
  co_return cut;
}

}  // namespace picket::mount
