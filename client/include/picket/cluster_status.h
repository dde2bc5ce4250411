// The health of a cluster. These calls need no Client, because the status matters most while no master is active.
#pragma once

#include <cstdint>
#include <optional>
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

// How many servers, hosts or racks may be lost at once without losing data, also of snapshots and the trash.
struct ClusterMargin {
  struct Level {
    uint32_t losses = 0;  // any so many may be lost
    uint64_t chunks = 0;  // that survive no more than that
    uint32_t total = 0;   // how many the cluster has, running or not
  };
  Level servers;
  Level hosts;
  Level racks;
  uint64_t chunks = 0;             // all of them; if 0, `losses` means nothing
  uint64_t unreadable_chunks = 0;  // if not 0, every `losses` is 0
  int64_t age_ms = 0;              // of the count
};

struct ClusterStatus {
  std::string verdict;               // "healthy", "degraded" or "critical"
  std::string cluster_id;            // empty if no master answers
  std::string active_master;         // empty if none is active
  std::vector<ClusterCheck> checks;  // the most severe first
  // Empty if it is not known: the chunks have not been counted yet, or no master is active.
  std::optional<ClusterMargin> margin = {};
  std::string margin_text = {};  // the same as a sentence; can be empty if the margin is not known
};

// Does not wait for a master to become active. Without one, the verdict is "critical" and the only check is
// "active_master", whose findings say what is wrong with each master.
Result<ClusterStatus> GetClusterStatus(const Options& options = {});

// Removes the record of a retired gateway, so that the status no longer misses it, and returns its address. `address`
// is its host and RPC port, or the host alone if that has one gateway. Superusers only. kConflict: it is running.
Result<std::string> ForgetGateway(const Options& options, std::string_view address);

}  // namespace picket::client
