// What the servers that are already set up on this machine say about their cluster.
#pragma once

#include <string>

#include "client/cli/cluster/host.h"

namespace picket::cli::setup {

// A field is empty if no server has it.
struct LocalServers {
  std::string address;  // of this machine
  // Of its chunkserver or gateway.
  std::string cluster_id;
  std::string masters;
};
LocalServers FindLocalServers(const Host& host);

}  // namespace picket::cli::setup
