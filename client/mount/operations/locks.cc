#include "client/mount/operations/locks.h"

#include <algorithm>

#include "client/mount/state/interruptible.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::mount {
namespace {

proto::LockRangeRequest LockRequest(const Node& node, const FileLock& lock, bool flock) {
  proto::LockRangeRequest request;
  request.set_inode(node.key.first);
  request.set_knows_guards(true);
  proto::RangeLock& range = *request.mutable_lock();
  range.set_type(lock.type == FileLock::Type::kShared      ? proto::RangeLock::SHARED
                 : lock.type == FileLock::Type::kExclusive ? proto::RangeLock::EXCLUSIVE
                                                           : proto::RangeLock::UNLOCK);
  range.set_owner(lock.owner);
  range.set_first(lock.first);
  range.set_last(lock.last);
  range.set_flock(flock);
  range.set_pid(lock.pid);
  return request;
}

bool HoldsAnyOf(const Node& node, const FileLock& lock, bool flock) {
  const auto held = node.active->locks.find({lock.owner, flock});
  return held != node.active->locks.end() && held->second.ranges.Overlaps(lock.first, lock.last + 1);
}

}  // namespace

Task<Result<FileLock>> Locks::Test(HandleRef handle, FileLock lock) {
  const NodeRef& node = handle->node.ref();
  if (node->in_snapshot()) co_return FileLock();
  lock.last = std::min(lock.last, FileLock::kToEnd);
  // It changes nothing, but needs the attachment to tell the owner's locks from those of others.
  const auto tested = co_await fence_.Change<proto::LockRangeResponse>({.user = handle->user}, node, proto::TEST_LOCK,
                                                                       LockRequest(*node, lock, false));
  if (!tested) co_return FailOfNode(tested.error());
  if (!tested->has_conflict()) co_return FileLock();
  const proto::RangeLock& other = tested->conflict();
  co_return FileLock{
      .type = other.type() == proto::RangeLock::SHARED ? FileLock::Type::kShared : FileLock::Type::kExclusive,
      .first = other.first(),
      .last = std::min(other.last(), FileLock::kToEnd),
      .pid = other.attachment() == attachment_.id() ? other.pid() : 0};
}

Task<Status> Locks::Set(Caller caller, HandleRef handle, FileLock lock, bool flock, bool wait) {
  const NodeRef& node = handle->node.ref();
  if (node->in_snapshot()) co_return Status();
  if (flock) lock.first = 0;
  lock.last = flock ? FileLock::kToEnd : std::min(lock.last, FileLock::kToEnd);
  if (lock.first > lock.last) co_return Refuse(std::errc::invalid_argument, "the lock's range is empty");
  if (lock.type == FileLock::Type::kUnlock) {
    PICKET_CO_TRY(co_await Unlock(node, lock, flock));
    co_return fence_.HasLostLock(handle->id) ? fence_.Check(node) : Status();
  }
  caller.user = handle->user;
  if (HoldsAnyOf(*node, lock, flock) && node->active->locks.at({lock.owner, flock}).guard) {
    if (lock.type == FileLock::Type::kExclusive) co_return co_await fence_.Confirm(node);
    PICKET_CO_TRY(co_await Unlock(node, lock, flock));
  }
  // It may replace an exclusive lock.
  if (lock.type == FileLock::Type::kShared && HoldsAnyOf(*node, lock, flock)) {
    PICKET_CO_TRY(co_await write_back_.End(node));
  }
  co_return co_await Take(std::move(caller), handle, lock, flock, wait);
}

Task<Status> Locks::Take(Caller caller, HandleRef handle, FileLock lock, bool flock, bool wait) {
  const NodeRef& node = handle->node.ref();
  for (Nanos delay = kFirstPoll;; delay = std::min(2 * delay, kLongestPoll)) {
    auto answer = co_await Try(caller, handle, lock, flock, wait);
    if (!answer) co_return FailOfNode(std::move(answer).error());
    if (!answer->guard_lock().empty()) {
      caller.locks.clear();
      const auto taken = co_await TakeGuard(caller, handle, lock, answer->guard_lock(), wait);
      if (!taken) co_return FailOfNode(taken.error());
      if (!*taken) continue;
    }
    if (!answer->has_conflict()) co_return fence_.Check(node);
    // As in Linux, a conversion gives the old lock up first. Otherwise two that convert would wait for each other.
    if (flock) PICKET_CO_TRY(co_await Unlock(node, lock, flock));
    if (!wait) co_return Refuse(std::errc::resource_unavailable_try_again, "another owner holds the lock");
    co_await released_.WaitFor(delay);
    if (caller.interrupt && caller.interrupt->raised()) co_return Interrupted();
  }
}

// A guard's lock is held back after its unlock while the cluster refuses bytes that were written under it (I943). The
// mount passes it directly to the same user's next job, which may be the only one that can free space. A new grant by
// the master would end the sessions that hold those bytes.
std::optional<LockOwner> Locks::HeldBackFor(const Handle& handle) const {
  if (!handle.node->active || PICKET_MUTANT(mount_guard_passes_on)) return std::nullopt;
  for (const auto& [owner, held] : handle.node->active->locks) {
    const bool held_back = held.guard && held.ranges.empty() && attachment_.Holds(held.guard->client);
    if (held_back && attachment_.NameOf(held.user) == attachment_.NameOf(handle.user)) return owner;
  }
  return std::nullopt;
}

Task<Result<bool>> Locks::TakeGuard(Caller caller, HandleRef handle, FileLock lock, std::string path, bool wait) {
  const NodeRef& node = handle->node.ref();
  PICKET_CO_TRY(co_await Unlock(node, lock, /*flock=*/true));
  PICKET_CO_TRY(co_await write_back_.End(node));
  const auto is_held_back = [this, handle] { return HeldBackFor(*handle).has_value(); };
  Result<std::shared_ptr<GuardFlock>> guard = nullptr;
  if (!is_held_back()) guard = co_await guards_.Acquire(caller, handle, std::move(path), wait, is_held_back);
  if (!guard) co_return Fail(guard.error());
  const auto turn = co_await node->active->lock_turn.Lock();
  const std::optional<LockOwner> previous = *guard ? std::nullopt : HeldBackFor(*handle);
  if (previous) guard = GuardFlocks::PassOn(*node->active->locks.at(*previous).guard);
  if (!*guard || !attachment_.Holds((*guard)->client)) co_return false;
  NoteHeld(caller, *handle, lock, /*flock=*/true).guard = *guard;
  if (previous && previous->owner != lock.owner) node->active->locks.erase(*previous);
  // The last holder may not have been a mount, so the time of its release is unknown. Assume that it was just now.
  if (!PICKET_MUTANT(mount_guard_catches_up)) co_await CatchUp(caller, env_.Now());
  if (!CheckWanted(caller) || handle->released) {
    std::ignore = co_await UnlockInTurn(node, lock, /*flock=*/true);
    co_return Interrupted();
  }
  if (attachment_.Holds((*guard)->client)) guards_.Grant(caller, *handle, *guard);
  co_return true;
}

HeldLocks& Locks::NoteHeld(const Caller& caller, const Handle& handle, const FileLock& lock, bool flock) {
  const NodeRef& node = handle.node.ref();
  if (node->active->locks.empty()) ++counters_.locked_files;
  HeldLocks& held = node->active->locks[{lock.owner, flock}];
  held.ranges.Add(lock.first, lock.last + 1);
  held.unwanted.Remove(lock.first, lock.last + 1);
  if (std::exchange(held.handle, handle.id) != handle.id) {
    held.processes = {fence_.ProcessOf(caller.pid)};
    if (handle.pid != caller.pid) held.processes.push_back(fence_.ProcessOf(handle.pid));
  }
  held.user = handle.user;
  held.releasing = handle.released;
  return held;
}

Task<> Locks::Revalidate(Caller caller, NodeRef node, proto::LockRangeResponse granted, Mono asked) {
  const Mono released = env_.Now() - std::chrono::milliseconds(granted.released_elsewhere_ms());
  nodes_.Update(*node, std::move(*granted.mutable_status()), asked);
  co_await revalidation_.Revalidate(caller.user, node, granted.revision());
  if (!granted.has_released_elsewhere_ms() || PICKET_MUTANT(mount_lock_catches_up)) co_return;
  co_await CatchUp(std::move(caller), released);
}

Task<> Locks::CatchUp(Caller caller, Mono released) {
  co_await nodes_.cache_period().Outlast(released);
  while (true) {
    const Status current = co_await reports_.CatchUp(released);
    if (current || !IsTransient(current.error()) || !CheckWanted(caller)) co_return;
    co_await env_.Sleep(kLongestPoll);
  }
}

Task<Result<proto::LockRangeResponse>> Locks::Try(Caller caller, HandleRef handle, FileLock lock, bool flock,
                                                  bool wait) {
  const NodeRef& node = handle->node.ref();
  const auto turn = co_await node->active->lock_turn.Lock();
  proto::LockRangeRequest request = LockRequest(*node, lock, flock);
  request.set_will_wait(wait);
  // The master refuses only the lock of the file's guard, if that has ended.
  const CarriedLocks carried = std::exchange(caller.locks, {});
  for (const auto& other : carried) {
    if (!other->released) request.add_sequencers(other->sequencer);
  }
  while (true) {
    if (handle->released) co_return Interrupted();
    Client client;
    const Mono asked = env_.Now();
    auto answer = co_await fence_.Change<proto::LockRangeResponse>(caller, node, proto::LOCK_RANGE, request, &client);
    if (!answer || answer->has_conflict() || !answer->guard_lock().empty()) co_return answer;
    if (!attachment_.Holds(client)) continue;
    const bool held_before = HoldsAnyOf(*node, lock, flock);
    HeldLocks& held = NoteHeld(caller, *handle, lock, flock);
    held.guard.reset();
    const auto is_under = [&](const auto& other) { return other->inode != 0 && other->inode == answer->under_lock(); };
    const auto under = std::ranges::find_if(carried, is_under);
    held.under = under != carried.end() ? *under : nullptr;
    if (!PICKET_MUTANT(mount_lock_revalidates)) co_await Revalidate(caller, node, *answer, asked);
    if (CheckWanted(caller)) co_return answer;
    if (!held_before) (void)co_await UnlockInTurn(node, lock, flock);
    co_return Interrupted();
  }
}

Task<Status> Locks::Unlock(NodeRef node, FileLock lock, bool flock) {
  if (!HoldsAnyOf(*node, lock, flock)) co_return Status();
  // If the commit fails, the node is dead and sends nothing more, or SendUnlock holds the lock back.
  Status committed;
  if (!PICKET_MUTANT(mount_unlock_commits)) committed = co_await write_back_.End(node);
  const auto turn = co_await node->active->lock_turn.Lock();
  const Status unlocked = co_await UnlockInTurn(node, lock, flock);
  co_return committed ? unlocked : committed;
}

Task<Status> Locks::SendUnlock(NodeRef node, FileLock lock, bool flock) {
  const HeldLocks& held = node->active->locks.at({lock.owner, flock});
  if (held.guard) co_return co_await guards_.Release(held.handle, held.guard);
  // The next holder must see the writes that the cluster has refused so far (I943).
  if (const Session* session = node->session(); session != nullptr && !PICKET_MUTANT(mount_unlock_waits)) {
    if (session->close_refusal) co_return Fail(*session->close_refusal);
  }
  lock.type = FileLock::Type::kUnlock;
  PICKET_CO_TRY(co_await fence_.Change<proto::LockRangeResponse>({.user = held.user}, nullptr, proto::LOCK_RANGE,
                                                                 LockRequest(*node, lock, flock)));
  co_return Status();
}

Task<Status> Locks::UnlockInTurn(NodeRef node, FileLock lock, bool flock) {
  auto& locks = node->active->locks;
  auto held = locks.find({lock.owner, flock});
  if (held == locks.end()) co_return fence_.Check(node);
  const Status unlocked = co_await SendUnlock(node, lock, flock);
  held = locks.find({lock.owner, flock});
  if (held == locks.end()) co_return fence_.Check(node);
  const bool lost = !unlocked && held->second.guard && IsFenced(unlocked.error().code);
  // The locks of a deleted file have gone with it.
  const bool done = unlocked || lost || unlocked.error().code == Code::kNotFound;
  if (!done && (!MayPass(unlocked.error()) || PICKET_MUTANT(mount_cleanup_retried))) co_return Fail(unlocked.error());
  held->second.ranges.Remove(lock.first, lock.last + 1);
  if (!done) {
    // No program repeats a failed unlock, and close(2) cannot be repeated. So report success, and retry in the
    // background.
    held->second.unwanted.Add(lock.first, lock.last + 1);
    if (!std::exchange(node->active->retrying_unlocks, true)) env_.Spawn(RetryUnlocks(NodeTable::Use(nodes_, node)));
    co_return Status();
  }
  held->second.unwanted.Remove(lock.first, lock.last + 1);
  if (held->second.ranges.empty() && held->second.unwanted.empty()) locks.erase(held);
  if (locks.empty()) --counters_.locked_files;
  released_.NotifyAll();
  co_return lost ? unlocked : Status();
}

Task<> Locks::RetryUnlocks(NodeTable::Use node) {
  const auto waits = [](const auto& held) { return !held.second.unwanted.empty(); };
  Activity& active = *node->active;
  for (bool progressed = false; std::ranges::any_of(active.locks, waits);) {
    if (!progressed) co_await env_.Sleep(kUnlockRetryDelay);
    const auto turn = co_await active.lock_turn.Lock();
    const auto held = std::ranges::find_if(active.locks, waits);
    if (held == active.locks.end()) break;
    const LockOwner owner = held->first;
    const auto [first, end] = held->second.unwanted.front();
    (void)co_await UnlockInTurn(node.ref(), {.owner = owner.owner, .first = first, .last = end - 1}, owner.flock);
    progressed = !active.locks.contains(owner) || !active.locks[owner].unwanted.Overlaps(first, end);
  }
  active.retrying_unlocks = false;
}

Task<Status> Locks::ReleaseOwner(NodeRef node, uint64_t owner) {
  return Unlock(std::move(node), {.owner = owner}, false);
}

Task<> Locks::ReleaseHandle(HandleRef handle) {
  const NodeRef& node = handle->node.ref();
  guards_.HandleReleased(handle->id);
  // A request for a lock may be in flight.
  if (node->active->lock_turn.waiting() > 0) co_await node->active->lock_turn.Lock();
  std::vector<LockOwner> owners;
  for (const auto& [owner, held] : node->active->locks) {
    if (held.handle == handle->id) owners.push_back(owner);
  }
  for (const LockOwner& owner : owners) {
    const Status released = co_await Unlock(node, {.owner = owner.owner}, owner.flock);
    if (!released && node->active->locks.contains(owner)) {
      PICKET_LOG(env_, kWarning, "a lock of {} stays until the mount ends: {}", node->Describe(),
                 released.error().ToString());
    }
  }
}

}  // namespace picket::mount
