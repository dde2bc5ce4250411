// The cluster's traffic of the last ten minutes, in intervals of equal length. Counters arrive at irregular times, so
// each increase is spread evenly over the time in which it accrued. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <vector>

#include "common/env/task.h"

namespace picket {

class TrafficHistory {
 public:
  static constexpr Nanos kInterval = 2s;
  static constexpr int64_t kMaxIntervals = 300;

  enum Series : uint8_t {
    kReadBytes,
    kWrittenBytes,
    kDataRequests,
    kMasterRequests,
    kRepairedBytes,
    kRepairedChunks,
    kSeriesCount,
  };
  using Amounts = std::array<double, kSeriesCount>;
  struct Sample {
    Mono end;
    Amounts per_second{};
  };

  explicit TrafficHistory(Mono start) : start_(start) {}

  // REQUIRES: start <= from <= to.
  void Add(const Amounts& amounts, Mono from, Mono to);
  // The latest intervals that end by `until`, oldest first.
  std::vector<Sample> Samples(Mono until) const;

 private:
  Mono BeginOf(int64_t interval) const { return start_ + interval * kInterval; }

  const Mono start_;
  std::map<int64_t, Amounts> intervals_;
};

}  // namespace picket
