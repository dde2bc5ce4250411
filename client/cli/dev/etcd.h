// The etcd of a local cluster with several masters: where its program is, and how it is started.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/dev/result.h"
#include "client/cli/dev/state.h"
#include "client/cli/shell/layout.h"
#include "common/base/etcd_version.h"

namespace picket::cli::dev {

// The flags that `--set etcd.FLAG=VALUE` may change.
inline constexpr std::array<std::string_view, 4> kEtcdSettings = {"election-timeout", "heartbeat-interval",
                                                                  "quota-backend-bytes", "snapshot-count"};

// $PICKET_ETCD_PROGRAM, or else `etcd` on the PATH.
DevResult<std::string> FindEtcdProgram();
// What the program says its version is, possibly followed by further lines. Empty if it does not say.
std::string VersionOfEtcdProgram(const std::string& program);
// Asks the program for its version. The text is a whole message, with the next step. Nothing if it does not say.
std::optional<EtcdShortcoming> ShortcomingOfEtcdProgram(const std::string& program);
// Every URL is on the loopback interface.
std::vector<std::string> EtcdArguments(const Layout& layout, const State& state, const Member& member);

}  // namespace picket::cli::dev
