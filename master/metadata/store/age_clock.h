// The cluster's clock for everything that is deleted for its age (docs/operations/master.md#the-safe-clock).
//
// 1. The running time begins at the wall clock, and grows only with the monotonic time of active masters (I1076).
//    Schedules and the read grace use it, so no wall clock affects them (I1079).
// 2. The safe time is the running time plus an offset. Longer ages are judged by it and the wall clock (I1075).
// 3. The offset follows the wall clock only by a difference that has lasted for a day in which most hosts agreed with
//    the master (I1077), or on an operator's word (I1078).
// It does no I/O: AgeClockKeeper loads and saves it. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/env/age_reading.h"
#include "common/env/env.h"
#include "proto/records.pb.h"

namespace picket {
namespace proto {
class AgeTimes;
}  // namespace proto

// What the hosts' clocks say about the master's. A host that is not heard from neither agrees nor disagrees.
struct ClockVotes {
  uint32_t hosts = 0;
  uint32_t agreeing = 0;
  uint32_t disagreeing = 0;

  bool confirm() const { return 2 * agreeing > hosts; }
  bool refute() const { return disagreeing > 0 && 2 * disagreeing >= hosts; }
};

class AgeClock {
 public:
  struct Options {
    Nanos day = 24h;
    Nanos first_day = 30s;  // takes the place of the day for a provisional row
  };
  // Both times begin at the wall clock.
  explicit AgeClock(Env& env);
  // Goes on from a saved row.
  void Continue(record::AgeClock row, Options options);
  record::AgeClock Row() const;

  AgeReading Read() const { return {safe_ns(), wall_ns()}; }
  // The same for a chunkserver.
  void Read(proto::AgeTimes* times) const;
  int64_t running_ns() const { return (env_.Now() - origin_).count(); }
  int64_t safe_ns() const { return running_ns() + row_.safe_offset_ns(); }
  int64_t wall_ns() const { return env_.WallNanos(); }
  // Then a file's times cannot stand for its stamps.
  bool IsWallBehind() const { return WallLead() < -100ms; }
  // The running time since the last restore; nothing if there was none.
  std::optional<Nanos> TimelineAge() const;

  // To be called at least every observation_period().
  void Observe(ClockVotes votes);
  Nanos observation_period() const { return std::min<Nanos>(options_.day / 24, 5s); }
  // Sets the safe time to the wall clock. Returns by how much it has moved.
  Nanos Accept();

  // Until the safe time follows the wall clock by itself. Nothing if they are close, or if the hosts do not confirm it.
  std::optional<Nanos> TimeUntilAccepted() const;
  // For the cluster's status. Empty while the two clocks are close (I1080).
  std::string DescribeDelay() const;

 private:
  Nanos WallLead() const { return Nanos(wall_ns() - safe_ns()); }
  bool IsClose(Nanos difference) const { return std::chrono::abs(difference) <= options_.day / 24; }
  Nanos DayLength() const { return row_.provisional() ? options_.first_day : options_.day; }
  // The nearest offset that the wall clock has had in this day.
  int64_t NextOffsetNs() const;
  void BeginDay();

  Env& env_;
  Options options_;
  Mono origin_;           // of the running time
  record::AgeClock row_;  // its running_ns is not kept up to date
  Mono observed_;
  ClockVotes votes_;  // at that time
};

}  // namespace picket
