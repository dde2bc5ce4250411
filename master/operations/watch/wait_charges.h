// Limits how long the mounts of one user on one host can delay other clients' changes (I1028). Pure.
//
// Each wait for these mounts is charged, except for its first kFreeWait. If the charges reach kAllowance within
// kPeriod, the mounts are banned: they get no leases for kPeriod, and so have to ask the master for every name.
#pragma once

#include <algorithm>

#include "common/env/env.h"

namespace picket {

class WaitCharges {
 public:
  static constexpr Nanos kFreeWait = 20ms;
  static constexpr Nanos kAllowance = 3s;
  static constexpr Nanos kPeriod = 1min;  // of the allowance, and of a ban

  // Time during which several changes have waited counts once. Returns whether this begins a ban.
  bool Charge(Mono since, Mono now) {
    const Mono from = std::max(since + kFreeWait, charged_until_);
    if (now <= from || IsBanned(now)) return false;
    if (now >= period_end_) {
      period_end_ = now + kPeriod;
      charged_ = {};
    }
    charged_ += now - from;
    charged_until_ = now;
    if (charged_ < kAllowance) return false;
    period_end_ = now + kPeriod;
    return true;
  }
  bool IsBanned(Mono now) const { return charged_ >= kAllowance && now < period_end_; }
  // Once half of the allowance is used: the rest of the period. The mount is told, and can avoid a ban by keeping names
  // out of its kernel's cache for that long.
  Nanos WarnedFor(Mono now) const { return charged_ >= kAllowance / 2 && now < period_end_ ? period_end_ - now : 0ns; }
  bool IsClear(Mono now) const { return now >= period_end_; }

 private:
  Nanos charged_{};
  Mono charged_until_ = Mono::min();
  Mono period_end_ = Mono::min();
};

}  // namespace picket
