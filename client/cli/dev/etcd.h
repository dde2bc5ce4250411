// How the etcd of a local cluster with several masters is started.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/dev/state.h"
#include "client/cli/shell/layout.h"

namespace picket::cli::dev {

// The flags that `--set etcd.FLAG=VALUE` may change.
inline constexpr std::array<std::string_view, 4> kEtcdSettings = {"election-timeout", "heartbeat-interval",
                                                                  "quota-backend-bytes", "snapshot-count"};

// Every URL is on the loopback interface.
std::vector<std::string> EtcdArguments(const Layout& layout, const State& state, const Member& member);

}  // namespace picket::cli::dev
