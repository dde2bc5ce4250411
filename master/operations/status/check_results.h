// Collects the findings of the checks of common/obs/health_checks.h, and derives the verdict from them. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/obs/health_checks.h"
#include "proto/cluster_status.pb.h"

namespace picket {

inline constexpr int kMaxFindingsPerCheck = 10;

class CheckResults {
 public:
  CheckResults();

  proto::CheckResult& operator[](checks::Id id) { return *response_.mutable_checks(static_cast<int>(id.index)); }
  // Does nothing if `finding` is empty or `failures` is 0.
  void Report(checks::Id id, std::string_view finding, uint64_t failures = 1);
  proto::ClusterStatusResponse Finish() &&;

 private:
  proto::ClusterStatusResponse response_;
};

// "1 chunk has", "2 chunks have".
std::string CountOf(uint64_t count, std::string_view one, std::string_view several);
std::string RoughDuration(std::chrono::duration<double> duration);

}  // namespace picket
