// Hadoop's names for the erasure codes, for the gateway and for `picket dfs`. Pure.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "common/base/erasure/code.h"

namespace picket {

// One of Hadoop's SystemErasureCodingPolicies. Its client knows them by their IDs.
struct HadoopCodingPolicy {
  std::string_view name;
  uint32_t id = 0;
  std::string_view codec;
  ErasureCode code;
};
// The first is the default.
inline constexpr std::array<HadoopCodingPolicy, 4> kHadoopCodingPolicies = {{
    {"RS-6-3-1024k", 1, "rs", {6, 3}},
    {"RS-3-2-1024k", 2, "rs", {3, 2}},
    {"XOR-2-1-1024k", 4, "xor", {2, 1}},
    {"RS-10-4-1024k", 5, "rs", {10, 4}},
}};
inline constexpr std::string_view kHadoopReplicationPolicy = "replication";

// nullptr for replication.
inline const HadoopCodingPolicy* HadoopPolicyOf(ErasureCode code) {
  const auto* const found = std::ranges::find(kHadoopCodingPolicies, code, &HadoopCodingPolicy::code);
  return found == kHadoopCodingPolicies.end() ? nullptr : found;
}

// As in a content summary. `code`: of the policy that applies, if any does.
inline std::string_view HadoopSummaryPolicy(std::optional<ErasureCode> code, bool is_file) {
  if (const HadoopCodingPolicy* policy = HadoopPolicyOf(code.value_or(ErasureCode()))) return policy->name;
  if (is_file) return "Replicated";
  return code ? kHadoopReplicationPolicy : "";
}

}  // namespace picket
