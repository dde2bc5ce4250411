#include "client/cli/tree/live_servers.h"

#include <algorithm>

namespace picket::cli {
namespace {

// A server that needs longer counts as down, which costs only a copy that was not necessary.
constexpr uint32_t kServerAnswerTimeoutMs = 10'000;

}  // namespace

client::Result<> LiveServers::Connect() {
  const auto cluster = client_.Report();
  if (!cluster) return std::unexpected(cluster.error());
  for (const client::ServerInfo& server : cluster->servers) {
    states_[server.id] = server.state == "live" ? State::kNotAsked : State::kDown;
  }
  options_.operation_timeout_ms = kServerAnswerTimeoutMs;
  auto probe = client::Client::Connect(options_);
  if (!probe) return std::unexpected(probe.error());
  probe_ = std::move(*probe);
  return {};
}

client::Result<LiveServers::State> LiveServers::Ask(const std::string& server) {
  if (probe_->Disks(server)) return State::kAnswered;
  // The silence may have been the master's.
  if (const auto cluster = client_.Report(); !cluster) return std::unexpected(cluster.error());
  return State::kDown;
}

client::Result<bool> LiveServers::HaveReplica(const client::ChunkInfo& chunk) {
  const std::lock_guard lock(mutex_);
  if (!probe_) {
    if (const auto connected = Connect(); !connected) return std::unexpected(connected.error());
  }
  const auto is_in = [this](State state, const client::ReplicaInfo& replica) {
    return replica.counted && states_.try_emplace(replica.server, State::kNotAsked).first->second == state;
  };
  if (std::ranges::any_of(chunk.replicas, [&](const auto& replica) { return is_in(State::kAnswered, replica); })) {
    return true;
  }
  for (const client::ReplicaInfo& replica : chunk.replicas) {
    if (!is_in(State::kNotAsked, replica)) continue;
    const auto state = Ask(replica.server);
    if (!state) return std::unexpected(state.error());
    states_[replica.server] = *state;
    if (*state == State::kAnswered) return true;
  }
  return false;
}

}  // namespace picket::cli
