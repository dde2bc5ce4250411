// Lets small files that several threads create in one directory share their syncs.
//
// The kernel admits one creation to a directory at a time, so such files are closed one after another, and each would
// sync every replica and the master's log alone. Its thread would then only queue for the directory again. So a close
// waits while the next creation is under way, and the closes that have gathered are sent together.
#pragma once

#include <optional>

#include "client/mount/types.h"
#include "common/env/sync.h"

namespace picket::mount {

class CloseGroups {
 public:
  static constexpr Nanos kMaxWait = 5ms;

  explicit CloseGroups(Env& env) : env_(env), departure_(env) {}

  // A creation begins with a lookup. `thread` is the caller's pid.
  void LookupBegan(NodeId directory, uint32_t thread) {
    if (directory != directory_) return;
    closed_since_lookup_ = false;
    if (IsAnother(thread)) next_begun_ = true;
  }
  void Created(NodeId directory, uint32_t thread) {
    // One thread cannot close a file between the lookup and the creation of another, so several threads are at work.
    if (directory == directory_ && closed_since_lookup_) several_until_ = env_.Now() + kSeveralFor;
    closed_since_lookup_ = false;
    contended_ = directory == directory_ && IsAnother(thread) && env_.Now() - created_ < kMaxWait;
    directory_ = directory;
    creator_ = thread;
    created_ = env_.Now();
    next_begun_ = false;
  }

  // Returns when a small file of that directory should be stored.
  Task<> Join(NodeId directory) {
    if (directory == directory_) closed_since_lookup_ = true;
    if (directory != directory_ || !contended_ || !next_begun_) co_return Depart();
    if (!timer_) timer_.emplace(env_, kMaxWait, [this] { Depart(); });
    co_await departure_.Wait();
  }

 private:
  static constexpr Nanos kSeveralFor = 100ms;

  // All threads outside the mount's PID namespace have one ID.
  bool IsAnother(uint32_t thread) const {
    return thread != creator_ || (thread == kHiddenProcess && env_.Now() < several_until_);
  }
  void Depart() {
    timer_.reset();
    departure_.NotifyAll();
  }

  Env& env_;
  Signal departure_;
  std::optional<ScopedTimer> timer_;  // while closes wait
  Mono several_until_;                // until then, hidden callers count as different threads
  bool closed_since_lookup_ = false;  // in the directory of the latest creation
  // The latest creation.
  NodeId directory_ = 0;
  uint32_t creator_ = 0;
  Mono created_;
  bool contended_ = false;   // another thread's creation came just before it
  bool next_begun_ = false;  // another thread has looked up a name there since
};

}  // namespace picket::mount
