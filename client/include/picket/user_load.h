// Who uses a cluster, and the limits of its users.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "picket/client.h"

namespace picket::client {

// In a result, an absent field is the default weight, or no cap.
struct UserLimit {
  std::string user;
  std::optional<double> weight = {};          // 0.01 to 100; a user's default is 1
  std::optional<uint32_t> requests = {};      // per second, at the master
  std::optional<uint32_t> disk_percent = {};  // of each disk's time
  std::optional<uint32_t> streams = {};       // at each gateway
};

// Moving averages over 1 and 15 minutes.
struct UserLoad {
  std::string user;
  double busy_1m = 0;  // seconds per second: of the master's event loop, of disks, or of gateways' streams
  double busy_15m = 0;
  double requests_1m = 0;  // per second
  double requests_15m = 0;
  uint32_t waiting = 0;  // requests, now
};

struct TopUsers {
  std::vector<UserLoad> master;  // each list has the busiest user first
  std::vector<UserLoad> disks;
  std::vector<UserLoad> gateways;
  std::vector<UserLimit> limits;
  bool all_users = false;  // only superusers see other users
};

Result<TopUsers> GetTopUsers(const Options& options);
// Changes the fields that are present; 0 restores the default. Durable on return. For superusers.
Result<UserLimit> SetUserLimit(const Options& options, const UserLimit& change);

}  // namespace picket::client
