#include "master/metadata/events/traffic_history.h"

#include <algorithm>

namespace picket {

void TrafficHistory::Add(const Amounts& amounts, Mono from, Mono to) {
  const int64_t last = (to - start_) / kInterval;
  const int64_t oldest = last - kMaxIntervals + 1;
  const std::chrono::duration<double> whole = to - from;
  for (int64_t interval = std::max((from - start_) / kInterval, oldest); interval <= last; ++interval) {
    const Nanos overlap = std::min(to, BeginOf(interval + 1)) - std::max(from, BeginOf(interval));
    const double share = from == to ? 1 : overlap / whole;
    Amounts& sums = intervals_[interval];
    for (size_t series = 0; series < kSeriesCount; ++series) sums[series] += amounts[series] * share;
  }
  intervals_.erase(intervals_.begin(), intervals_.lower_bound(oldest));
}

std::vector<TrafficHistory::Sample> TrafficHistory::Samples(Mono until) const {
  std::vector<Sample> samples;
  for (const auto& [interval, sums] : intervals_) {
    if (BeginOf(interval + 1) > until) break;
    Sample& sample = samples.emplace_back(BeginOf(interval + 1), sums);
    for (double& amount : sample.per_second) amount /= std::chrono::duration<double>(kInterval).count();
  }
  return samples;
}

}  // namespace picket
