// For how long attributes may be cached, and names with `cache_names`.
//
// A mount cannot make every kernel drop a name without harm (I398). So when it takes over a lock from another mount, it
// waits until what is cached has expired. It then caches nothing for a while, so that the next turn need not wait.
#pragma once

#include <algorithm>

#include "common/env/env.h"

namespace picket::mount {

class CachePeriod {
 public:
  CachePeriod(Env& env, Nanos timeout) : env_(env), timeout_(timeout) {}

  // The end of the validity of an answer to a request of that time.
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
