// What every kind of writer tells its user when a file cannot get all of its replicas now.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <vector>

namespace picket {

inline std::vector<std::string> ReplicationWarnings(uint32_t servers, uint32_t replication) {
  if (servers >= replication) return {};
  return {
      fmt::format("{} live servers for a replication factor of {}; the others are down or full", servers, replication)};
}

}  // namespace picket
