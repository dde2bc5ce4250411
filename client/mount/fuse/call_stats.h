// Counts the kernel's requests and their failures, and logs the causes that an errno cannot tell.
#pragma once

#include <map>
#include <string_view>

#include "common/env/durations.h"
#include "common/env/env.h"
#include "common/obs/metrics.h"

namespace picket::fuse {

class CallStats {
 public:
  static constexpr size_t kMaxWarningsPerMinute = 60;

  explicit CallStats(Env& env) : env_(env) {}

  // `operation` must be a literal.
  void Began() { ++in_flight_; }
  void Ended(std::string_view operation, Nanos took);
  void Failed(std::string_view operation, int error_number, const Error& error);
  // Instead of the three above, for a request that was answered without a task.
  void AnsweredAtOnce(std::string_view operation, Mono began, int error_number = 0);
  void Measure(MetricsPage* page) const;

 private:
  Env& env_;
  size_t in_flight_ = 0;
  std::map<std::string_view, Durations> durations_;
  std::map<int, uint64_t> failures_;  // by errno
  Mono minute_ends_;
  size_t warnings_ = 0;  // in this minute
};

}  // namespace picket::fuse
