// The masters of a cluster. These calls need no Client, because they must also work while no master is active.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "picket/client.h"

namespace picket::client {

struct MasterInfo {
  std::string address;              // "host:port", as the master advertises it
  std::string role;                 // "active", "standby" or "unreachable"
  std::optional<uint32_t> epoch;    // the latest that it knows; unset if it is unreachable
  std::optional<uint64_t> applied;  // the revision that is synced in its directory; unset if nobody knows
  std::optional<uint64_t> lag;      // revisions in the journal that it has not applied
  std::string software;
  std::string problem;  // why it cannot become active, or why it is unreachable; empty if there is none
};

struct MastersInfo {
  std::string cluster_id;
  std::string group;                // the group's ID; empty for a single master
  std::string active;               // the address of the active master; empty if none is active
  std::vector<std::string> etcd;    // the group's etcd endpoints
  std::vector<MasterInfo> masters;  // sorted by address
  // What the masters report about etcd, such as a member that they ignore.
  std::vector<std::string> warnings = {};
};

// Asks every master in the options, and every member that one of them names. A master that does not answer within
// connect_timeout_ms is listed as unreachable. kUnavailable: none answered.
Result<MastersInfo> ListMasters(const Options& options = {});

struct FailoverResult {
  std::string previous;  // equal to `active` if the chosen master was active already
  std::string active;
  uint32_t epoch = 0;  // of the active master
};

// Makes the active master resign in favour of `to`, or of the standby with the least lag, and waits up to
// operation_timeout_ms until the successor is active. Superusers only.
// kUnsupported: a single master. kUnavailable: no master is active. kConflict: another master won the election.
Result<FailoverResult> Failover(const Options& options = {}, std::string_view to = {});

}  // namespace picket::client
