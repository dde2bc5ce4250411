#include "client/cli/dev/registration_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "client/cli/launch/ports.h"
#include "client/cli/shell/interrupt.h"
#include "picket/client.h"

namespace picket::cli::dev {
namespace {

using Clock = std::chrono::steady_clock;

constexpr auto kLookPeriod = std::chrono::milliseconds(50);
constexpr uint32_t kConnectTimeoutMs = 500;

// Names of the members that are not there yet.
std::string Missing(const State& state, const std::map<std::string, Clock::time_point>& started,
                    const client::ClusterInfo& cluster) {
  std::string missing;
  for (const Member& member : state.members) {
    if (member.role != "chunkserver") continue;
    const bool registered = std::ranges::any_of(cluster.servers, [&](const client::ServerInfo& server) {
      if (server.address != member.address() || server.state != "live") return false;
      const auto start = started.find(member.name);
      const auto heard = Clock::now() - std::chrono::milliseconds(server.last_heartbeat_ms_ago);
      return start == started.end() || heard >= start->second;
    });
    if (!registered) missing += (missing.empty() ? "" : ", ") + member.name;
  }
  return missing;
}

// The master's entry alone may be that of a killed process on the same port.
std::string MissingGateways(const State& state, const std::vector<client::GatewayInfo>& listed) {
  std::string missing;
  for (const Member& member : state.members) {
    if (!member.is_gateway()) continue;
    const bool is_listed = std::ranges::any_of(listed, [&member](const client::GatewayInfo& gateway) {
      return gateway.rpc_address.ends_with(fmt::format(":{}", member.port));
    });
    if (!is_listed || !IsHealthy(member.http_port)) missing += (missing.empty() ? "" : ", ") + member.name;
  }
  return missing;
}

}  // namespace

DevResult<> WaitUntilRegistered(const State& state, client::Options options,
                                const std::map<std::string, Clock::time_point>& started,
                                std::chrono::milliseconds at_most, const std::function<DevResult<>()>& ended,
                                const std::function<void(std::string)>& waits_for) {
  const Deferral deferral;
  const auto until = Clock::now() + at_most;
  options.connect_timeout_ms = kConnectTimeoutMs;
  options.operation_timeout_ms = 5000;
  std::unique_ptr<client::Client> client;
  std::string waiting_for = "master";
  do {
    if (auto alive = ended(); !alive) return alive;
    if (!client) {
      auto connected = client::Client::Connect(options);
      if (!connected && connected.error().kind == client::ErrorKind::kPermissionDenied) {
        return DevFail(kExitPermission, "master", connected.error().ToString());
      }
      if (connected) client = std::move(*connected);
    }
    if (client) {
      if (const auto cluster = client->Report()) {
        waiting_for = Missing(state, started, *cluster);
        if (waiting_for.empty() && state.gateways() > 0) {
          const auto listed = client->Gateways();
          waiting_for = listed ? MissingGateways(state, *listed) : "master";
        }
        if (waiting_for.empty()) return {};
        // No chunkserver will follow this master, however long it is waited for.
        if (cluster->state.starts_with("HISTORY_LOST")) {
          return std::unexpected(DevError{
              kExitConflict, "master",
              cluster->state + "; the processes keep running; restart them with picket dev down, then picket dev up",
              /*goes_on=*/true});
        }
      }
    }
    waits_for(waiting_for + " to become ready");
    if (Clock::now() > until) {
      return DevFail(kExitUnavailable, waiting_for, "not ready in time; see the logs that picket dev status names");
    }
  } while (WaitFor(kLookPeriod));
  return DevFail(kExitInterrupted, "", "interrupted; the processes keep running, and picket dev down stops them");
}

}  // namespace picket::cli::dev
