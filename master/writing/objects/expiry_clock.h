// The time by which objects expire, and whether it can be trusted (I873). A wrong clock makes new objects look old, and
// a restore brings back rules that were removed since. Expiry pauses for a day after either, so that an operator can
// step in. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <string>

#include "master/metadata/txn/duty_handle.h"
#include "proto/lifecycle.pb.h"

namespace picket {

class ExpiryClock {
 public:
  // REQUIRES: `day` is at least a second.
  ExpiryClock(Env& env, MetaStore& store, Nanos day);

  int64_t day_seconds() const { return day_ / 1s; }
  int64_t seconds() const { return Nanos(env_.WallNanos()) / 1s; }
  int64_t today() const { return seconds() / day_seconds(); }

  // Compares this master's clock with that of the previous one. `rules_set_ns`: when rules were last set.
  Task<Status> Load(int64_t rules_set_ns);
  // Stages what the next master's Load needs, if that is out of date.
  Status Save(DutyHandle duty);
  // Why nothing may expire now, and for how long; else empty.
  std::string CheckPause();

 private:
  Nanos WallOffset() const { return Nanos(env_.WallNanos()) - (env_.Now() - started_); }
  void BeginPause();

  Env& env_;
  MetaStore& store_;
  const Nanos day_;
  const Nanos tolerance_;  // a smaller step of the clock is no jump
  const Mono started_;
  const int64_t started_ns_;
  Nanos offset_;
  int64_t paused_until_ns_ = 0;
  int64_t restored_ns_ = 0;
  proto::ExpiryClockRow saved_;
};

}  // namespace picket
