// Who waits for which lock of fcntl, to detect deadlocks. In memory only.
//
// Waiters repeat their requests, and nobody says when one gives up. A cycle therefore counts only if every other
// waiter in it has asked again since this one began to wait. Runs on the master's executor.
#pragma once

#include <map>

#include "common/env/env.h"
#include "master/writing/attachments/lock_table.h"

namespace picket {

class LockWaiters {
 public:
  static constexpr size_t kMaxWaiters = 65536;  // further ones are not noted
  static constexpr size_t kMaxSearched = 64;    // owners, for one request
  static constexpr Nanos kForgottenAfter = 10s;

  LockWaiters(Env& env, const RangeLockTable& locks) : env_(env), locks_(locks) {}

  // Notes that the owner waits. False if that would never end; it does not wait then.
  bool Wait(InodeId file, const LockedRange& wanted);
  void Leave(const LockOwner& owner) { waiters_.erase(owner); }

 private:
  struct Waiter {
    InodeId file;
    LockedRange wanted;
    Mono since;
    Mono asked;
  };
  bool ClosesCycle(const Waiter& waiter) const;

  Env& env_;
  const RangeLockTable& locks_;
  std::map<LockOwner, Waiter> waiters_;
  Mono swept_;
};

}  // namespace picket
