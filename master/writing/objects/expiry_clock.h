// The days by which objects expire. A restore brings back rules that were removed since, so expiry pauses for a day
// after one, and an operator can step in (I873). Runs on the master's executor.
#pragma once

#include <cstdint>
#include <string>

#include "master/metadata/store/age_clock.h"

namespace picket {

class ExpiryClock {
 public:
  // REQUIRES: `day` is at least a second.
  ExpiryClock(const AgeClock& clock, Nanos day) : clock_(clock), day_(day) {}

  int64_t day_seconds() const { return day_ / 1s; }
  int64_t seconds() const { return Nanos(clock_.Read().passed_ns()) / 1s; }
  int64_t today() const { return seconds() / day_seconds(); }

  // Why nothing may expire now, and for how long; else empty.
  std::string CheckPause() const;

 private:
  const AgeClock& clock_;
  const Nanos day_;
};

}  // namespace picket
