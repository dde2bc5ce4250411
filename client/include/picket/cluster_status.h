// The health of a cluster. These calls need no Client, because the status matters most while no master is active.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "picket/client.h"

namespace picket::client {

struct ClusterCheck {
  std::string name;                   // such as "gateways"; later releases may add checks
  std::string severity;               // of a failure: "critical", "warning" or "info"
  std::string alert;                  // the name of its Prometheus alert
  uint64_t failures = 0;              // the affected servers, chunks and so on; 0 if the check passes
  std::vector<std::string> findings;  // describes the first few of them
  std::string summary;                // what was checked; can be empty
  std::string remedy;
  std::string command;  // the first step of the remedy
};

struct ClusterStatus {
  std::string verdict;               // "healthy", "degraded" or "critical"
  std::string cluster_id;            // empty if no master answers
  std::string active_master;         // empty if none is active
  std::vector<ClusterCheck> checks;  // the most severe first
};

// Does not wait for a master to become active. Without one, the verdict is "critical" and the only check is
// "active_master", whose findings say what is wrong with each master. kUnsupported: the master is of release 0.2.0 or
// earlier.
Result<ClusterStatus> GetClusterStatus(const Options& options = {});

// Removes the record of a retired gateway, so that the status no longer misses it, and returns its address. `address`
// is its host and RPC port, or the host alone if that has one gateway. Superusers only. kConflict: it is running.
Result<std::string> ForgetGateway(const Options& options, std::string_view address);

}  // namespace picket::client
