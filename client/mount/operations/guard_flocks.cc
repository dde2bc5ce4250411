#include "client/mount/operations/guard_flocks.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "client/core/session/lock_session.h"
#include "common/base/mutation.h"
#include "common/identity/sequencer_text.h"

namespace picket::mount {

Task<Result<proto::Sequencer>> GuardFlocks::Ask(Client client, Caller caller, HandleRef handle, std::string path,
                                                bool wait, std::function<bool()> is_held_back) {
  const auto wanted = [interrupt = caller.interrupt, handle] {
    return !handle->released && !(interrupt && interrupt->raised());
  };
  LockOptions options;
  // An attempt without an answer may have got the lock, which the attachment would keep. The next one takes it over.
  options.writer_id = fmt::format("flock-{:x}-{}", client->call().attachment, handle->id);
  options.lock_delay_ms = 1;  // flock(2) has none, but 0 means the cluster's
  options.keep_waiting = [wanted, is_held_back] { return wanted() && !is_held_back(); };
  while (true) {
    options.wait = wait && wanted() ? kLongestWait : 0ns;
    auto lock = co_await client->Lock(path, options);
    if (lock) {
      (*lock)->Detach();
      co_return (*lock)->sequencer();
    }
    const Error& error = lock.error();
    const bool held = error.code == Code::kLeaseConflict || error.code == Code::kLockDelayed;
    const bool ending = error.code == Code::kLockDelayed && error.retry_after_ms * 1ms <= kRepeatDelay;
    if (!held && !IsTransient(error)) co_return Fail(error);
    if (held && is_held_back()) co_return Fail(Code::kSuperseded, "this mount holds the lock back");
    if (held && !wait && !ending) co_return Refuse(std::errc::resource_unavailable_try_again, error.message);
    if (held && !wanted()) co_return Interrupted();
    co_await env_.Sleep(kRepeatDelay);
  }
}

Task<Result<std::shared_ptr<GuardFlock>>> GuardFlocks::Acquire(Caller caller, HandleRef handle, std::string path,
                                                               bool wait, std::function<bool()> is_held_back) {
  const Client client = attachment_.As(handle->user);
  if (!attachment_.Holds(client)) co_return nullptr;
  const auto sequencer =
      co_await Ask(client, std::move(caller), handle, std::move(path), wait, std::move(is_held_back));
  if (!sequencer && sequencer.error().code == Code::kSuperseded) co_return nullptr;
  if (!sequencer && sequencer.error().code == Code::kStaleAttachment) {
    attachment_.Lose(client->call().attachment, sequencer.error());
    co_return nullptr;
  }
  if (!sequencer) co_return Fail(sequencer.error());
  auto lock = std::make_shared<GuardFlock>(CarriedLock{SequencerText(*sequencer), sequencer->inode()}, client,
                                           sequencer->generation());
  if (lock->inode == handle->node->key.first) co_return lock;
  // During the wait, the guard was cleared and the file replaced.
  PICKET_CO_TRY(co_await Release(handle->id, lock));
  co_return nullptr;
}

std::shared_ptr<GuardFlock> GuardFlocks::PassOn(const GuardFlock& held_back) {
  return std::make_shared<GuardFlock>(CarriedLock{held_back.sequencer, held_back.inode}, held_back.client,
                                      held_back.generation);
}

void GuardFlocks::Grant(const Caller& caller, const Handle& handle, const std::shared_ptr<GuardFlock>& lock) {
  const auto is_lost = [&lock](const auto& other) { return other->inode == lock->inode && !other->released; };
  for (const auto& [id, other] : handles_.all()) {
    if (!other->flags.write || std::ranges::none_of(other->locks, is_lost)) continue;
    fence_.Kill(other->node.ref(), Error(Code::kStaleLock, "the lock under which it was opened has a new holder"));
  }
  holders_.Add(handle.id, lock, caller.pid, handle.pid);
}

Task<> GuardFlocks::CommitUnder(std::shared_ptr<GuardFlock> lock) {
  const auto is_under_lock = [&lock](const auto& handle) { return std::ranges::count(handle.second, lock) > 0; };
  for (const NodeRef& node : nodes_.Active()) {
    if (!node->active || !node->may_have_pages || std::ranges::none_of(node->active->mappable, is_under_lock)) continue;
    co_await revalidation_.Invalidate(node->id, 0, 0);  // the kernel writes dirty pages back first
  }
  lock->released = true;
  std::set<NodeId> writable;
  for (const auto& [id, handle] : handles_.all()) {
    if (handle->flags.write && std::ranges::count(handle->locks, lock) > 0) writable.insert(handle->node->id);
  }
  std::vector<Task<Status>> commits;
  for (const NodeRef& node : nodes_.Active()) {
    const Session* session = node->session();
    const bool bound =
        session != nullptr && std::ranges::count(session->client->call().sequencers, lock->sequencer) > 0;
    const bool opening = session == nullptr && writable.contains(node->id) &&
                         node->active->session_turn.waiting() > 0 && node->key.first != lock->inode;
    if ((bound || opening) && !PICKET_MUTANT(mount_guard_commits)) commits.push_back(write_back_.End(node));
  }
  co_await WhenAll(&env_, std::move(commits));  // a failure stays with its node
}

Task<Status> GuardFlocks::Release(HandleId handle, std::shared_ptr<GuardFlock> lock) {
  holders_.Remove(handle);
  if (!lock->released) co_await CommitUnder(lock);
  // Sessions end with the lock, so it stays until the cluster has taken their bytes (I943).
  for (const NodeRef& node : nodes_.Active()) {
    const Session* session = node->session();
    if (session == nullptr || !session->close_refusal || PICKET_MUTANT(mount_unlock_waits)) continue;
    if (std::ranges::count(session->client->call().sequencers, lock->sequencer) > 0) {
      co_return Fail(*session->close_refusal);
    }
  }
  proto::ReleaseRequest request;
  request.set_inode(lock->inode);
  request.set_generation(lock->generation);
  request.set_holder(lock->client->id().value);
  while (true) {
    const auto released = co_await lock->client->Change<proto::ReleaseResponse>(proto::RELEASE, request);
    if (released) co_return Status();
    if (released.error().code == Code::kNotLeaseHolder) co_return Stale(released.error().message);
    if (!IsTransient(released.error())) co_return Fail(released.error());
    co_await env_.Sleep(kRepeatDelay);
  }
}

}  // namespace picket::mount
