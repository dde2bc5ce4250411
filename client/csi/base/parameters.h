// The parameters of a StorageClass. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "common/base/error.h"
#include "common/env/task.h"

namespace picket::csi {

// Also an attribute of the volume, where the loop for lost nodes reads it.
inline constexpr const char* kFailoverAfterKey = "failoverAfter";

struct Parameters {
  uint32_t replication = 0;    // 0: the cluster's default
  std::string failover_after;  // empty: the volume stays on a lost node
};

// kInvalidArgument for one that is unknown or wrong. Those that Kubernetes adds itself are skipped.
Result<Parameters> ParseParameters(const std::map<std::string, std::string>& given);
bool IsKubernetesParameter(std::string_view key);
Result<Nanos> ParseFailoverAfter(std::string_view text);

}  // namespace picket::csi
