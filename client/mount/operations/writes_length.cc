// Writes: the limit of a file's length, and truncation.
#include "client/mount/operations/writes.h"
#include "client/mount/state/interruptible.h"
#include "common/base/mutation.h"

namespace picket::mount {

Status Writes::CheckFileEnd(uint64_t offset, uint64_t size) {
  if (offset <= kMaxFileBytes && size <= kMaxFileBytes - offset) return {};
  return Refuse(std::errc::file_too_large, "a file cannot be longer than 2^60 bytes");
}

Task<Status> Writes::TruncateInTurn(Caller caller, NodeRef node, uint64_t length) {
  if (node->owned) {
    const auto resized = co_await ResizeInSession(caller, node, length);
    if (!resized) co_return Fail(resized.error());
    if (*resized) co_return Status();
  }
  if (Status closed = co_await CommitInTurn(node, /*close=*/true); !closed) {
    const Session* refused = node->session();
    const bool shrinks = refused != nullptr && length < refused->length && Carries(refused->client, caller.locks);
    if (!shrinks || PICKET_MUTANT(mount_shrinks_refused)) co_return closed;
    co_return co_await ShrinkRefused(std::move(caller), node, length);
  }
  co_return co_await sessions_.Truncate(std::move(caller), node, length);
}

Task<Status> Writes::Truncate(Caller caller, NodeRef node, uint64_t length, bool only_grow) {
  while (true) {
    const Status cut = co_await TruncateOnce(caller, node, length, only_grow);
    if (cut || !co_await OutwaitsReadOnly(node, cut.error())) co_return cut;
    PICKET_CO_TRY(CheckWanted(caller));
  }
}

Task<Status> Writes::TruncateOnce(Caller caller, NodeRef node, uint64_t length, bool only_grow) {
  PICKET_CO_TRY(CheckFileEnd(length, 0));
  co_await fence_.AwaitReleased(caller.locks);
  const NodeTable::Use use(nodes_, node);
  PICKET_CO_TRY(co_await fence_.Confirm(node));
  const auto turn = co_await node->active->session_turn.Lock();
  PICKET_CO_TRY(fence_.Check(node));
  if (!caller.locks.empty()) PICKET_CO_TRY(fence_.CheckJob(caller));
  if (only_grow) {
    // The session keeps other clients from making the file longer in the meantime.
    PICKET_CO_TRY(co_await OpenInTurn(caller, node, false));
    CloseIfIdle(node);
    if (node->length() >= length) co_return Status();
  }
  if (length == 0 && co_await sessions_.IsEmptyGuardLock(caller, node)) co_return Status();
  if (node->session() != nullptr && node->length() == length) co_return Status();
  co_return co_await TruncateInTurn(std::move(caller), node, length);
}

Task<Status> Writes::Empty(Caller caller, NodeRef node) {
  while (true) {
    const Status emptied = co_await EmptyOnce(caller, node);
    if (emptied || !co_await OutwaitsReadOnly(node, emptied.error())) co_return emptied;
    PICKET_CO_TRY(CheckWanted(caller));
  }
}

Task<Status> Writes::EmptyOnce(Caller caller, NodeRef node) {
  PICKET_CO_TRY(co_await fence_.Confirm(node));
  const auto turn = co_await node->active->session_turn.Lock();
  PICKET_CO_TRY(fence_.Check(node));
  if (co_await sessions_.IsEmptyGuardLock(caller, node)) co_return Status();
  if (node->length() == 0) PICKET_CO_TRY(co_await OpenInTurn(caller, node, false));
  if (node->length() > 0) co_return co_await TruncateInTurn(std::move(caller), node, 0);
  node->session()->SetTime(env_.WallNanos());
  if (node->owned) nodes_.Expire(*node);
  CloseIfIdle(node);
  co_return Status();
}

}  // namespace picket::mount
