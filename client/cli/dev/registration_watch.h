// Waiting until a local cluster can be used.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>

#include "client/cli/dev/state.h"
#include "client/cli/launch/result.h"
#include "picket/client.h"

namespace picket::cli::dev {

// Returns when the master answers and lists every chunkserver of `state` as live, each with a heartbeat
// since its start in `started` if it is there (an older one may be of its former process), and when every
// gateway is listed and healthy. `ended` is asked at each look, and its error ends the wait. So does a master on
// older metadata than chunkservers have seen.
DevResult<> WaitUntilRegistered(const State& state, client::Options options,
                                const std::map<std::string, std::chrono::steady_clock::time_point>& started,
                                std::chrono::milliseconds at_most, const std::function<DevResult<>()>& ended,
                                const std::function<void(std::string)>& waits_for);

}  // namespace picket::cli::dev
