// What the roles of one machine share while they are planned and set up. It outlives the plan's steps.
#pragma once

#include <algorithm>
#include <functional>
#include <string>

#include "client/cli/cluster/host.h"
#include "client/cli/cluster/options.h"
#include "client/cli/cluster/plan.h"
#include "client/core/credentials/credential_keeper.h"
#include "common/env/net.h"

namespace picket::cli::setup {

struct Machine {
  Machine(Context& context, SetupOptions given)
      : options(std::move(given)), plan(context), json(context.options.json) {}
  Endpoint At(const std::string& port_name) const { return {options.address, options.ports.at(port_name)}; }
  std::string token_file() const { return host.StatePath("join-token"); }
  // For the configuration of a chunkserver or a gateway. The group does not list a master that is still joining, and
  // the others may be gone before the server has learned of it.
  std::string MastersForServers() const {
    return std::ranges::count(options.roles, "master") > 0 ? MergeMasters(masters, At("master").ToString()) : masters;
  }

  SetupOptions options;
  SetupPlan plan;
  const bool json;
  Host host;
  std::string ip;          // of options.address
  std::string cluster_id;  // empty until a new cluster has been created
  std::string masters;
  std::string restore_report;  // JSON if `json`, except in a dry run
  // Returns the ordinary invitation for this machine's chunkserver or gateway.
  std::function<DevResult<std::string>(const std::string& role)> redeem;
};

}  // namespace picket::cli::setup
