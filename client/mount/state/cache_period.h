// For how long attributes may be cached, and names with `cache_names`.
//
// The new holder of a lock must see what its predecessor on another mount has changed. Invalidating all names would
// break working directories and submounts (I398), so the mount waits until its caches have expired instead. It then
// caches nothing for a while, so that it need not wait again if the lock keeps moving between mounts.
#pragma once

#include <algorithm>

#include "common/env/env.h"

namespace picket::mount {

class CachePeriod {
 public:
  CachePeriod(Env& env, Nanos timeout) : env_(env), timeout_(timeout) {}

  // Until when the response to a request that was sent at `asked` may be cached.
  Mono ValidUntil(Mono asked) const { return asked + (suspended() ? 0s : timeout_); }
  // Returns when nothing from before `changed` is valid any more.
  Task<> Outlast(Mono changed) {
    if (timeout_ == 0s || env_.Now() >= changed + timeout_ + kKernelSlack) co_return;
    if (!suspended()) suspended_since_ = env_.Now();
    suspended_until_ = env_.Now() + kSuspension;
    const Mono expired = std::min(changed, suspended_since_) + timeout_ + kKernelSlack;
    if (expired > env_.Now()) co_await env_.Sleep(expired - env_.Now());
  }

 private:
  static constexpr Nanos kSuspension = 10s;
  static constexpr Nanos kKernelSlack = 30ms;  // it counts in ticks, and from when it gets the answer

  bool suspended() const { return env_.Now() < suspended_until_; }

  Env& env_;
  const Nanos timeout_;
  Mono suspended_since_;
  Mono suspended_until_;
};

}  // namespace picket::mount
