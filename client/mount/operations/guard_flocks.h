// Takes and releases the lock of a guard for an exclusive flock(2) of its lock file (docs/protocol/mount.md, "Guards").
// The lock is a session under the mount's attachment, and is renewed and lost with that.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "client/mount/operations/write_back.h"
#include "client/mount/state/lock_holders.h"
#include "client/mount/state/revalidation.h"

namespace picket::mount {

class GuardFlocks {
 public:
  GuardFlocks(Env& env, Attachment& attachment, NodeTable& nodes, const Handles& handles, LockHolders& holders,
              Fence& fence, Revalidation& revalidation, WriteBack& write_back)
      : env_(env),
        attachment_(attachment),
        nodes_(nodes),
        handles_(handles),
        holders_(holders),
        fence_(fence),
        revalidation_(revalidation),
        write_back_(write_back) {}

  // Takes the lock at `path`, which is LockRangeResponse.guard_lock. Without `wait` a conflict is EAGAIN. Null: the
  // caller must start again with LOCK_RANGE. That is also the result once `is_held_back` is true, which means that this
  // mount still has the lock from an earlier job, and can pass it on without the master.
  Task<Result<std::shared_ptr<GuardFlock>>> Acquire(Caller caller, HandleRef handle, std::string path, bool wait,
                                                    std::function<bool()> is_held_back);
  // The same lock of the cluster for another holder. The handles of the last one go on without it.
  static std::shared_ptr<GuardFlock> PassOn(const GuardFlock& held_back);
  // Gives the sequencer to the lock's holders, and fences the files that are open under earlier locks of that file.
  void Grant(const Caller& caller, const Handle& handle, const std::shared_ptr<GuardFlock>& lock);
  // Commits what was written under the lock, and releases it. ESTALE if it was lost. It may be repeated.
  Task<Status> Release(HandleId handle, std::shared_ptr<GuardFlock> lock);
  void HandleReleased(HandleId handle) { holders_.Remove(handle); }

 private:
  static constexpr Nanos kLongestWait = 24h;
  static constexpr Nanos kRepeatDelay = 20ms;

  Task<Result<proto::Sequencer>> Ask(Client client, Caller caller, HandleRef handle, std::string path, bool wait,
                                     std::function<bool()> is_held_back);
  Task<> CommitUnder(std::shared_ptr<GuardFlock> lock);

  Env& env_;
  Attachment& attachment_;
  NodeTable& nodes_;
  const Handles& handles_;
  LockHolders& holders_;
  Fence& fence_;
  Revalidation& revalidation_;
  WriteBack& write_back_;
};

}  // namespace picket::mount
