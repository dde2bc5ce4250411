#include "client/cli/engine/tree/live_servers.h"

#include <algorithm>
#include <chrono>
#include <set>

#include "common/base/error.h"

namespace picket::cli {
namespace {

// A server that needs longer counts as down, which costs only a copy that was not necessary.
constexpr uint32_t kServerAnswerTimeoutMs = 10'000;
constexpr std::chrono::milliseconds kAskNextReplicaAfter{250};

}  // namespace

client::Result<> LiveServers::Connect() {
  PICKET_ASSIGN(cluster, client_.ReportServers());
  for (const client::ServerInfo& server : cluster.servers) {
    states_[server.id] = server.state == "live" ? State::kNotAsked : State::kDown;
  }
  options_.operation_timeout_ms = kServerAnswerTimeoutMs;
  PICKET_ASSIGN(probe, client::Client::Connect(options_));
  probe_ = std::move(probe);
  return {};
}

void LiveServers::Ask(const std::string& server) {
  const bool answered = probe_->Disks(server).has_value();
  // The silence may have been the master's.
  const auto cluster = answered ? client::Result<client::ClusterInfo>() : client_.ReportServers();
  const std::lock_guard lock(mutex_);
  states_[server] = answered ? State::kAnswered : State::kDown;
  if (!cluster) errors_.emplace(server, cluster.error());
  changed_.notify_all();
}

client::Result<bool> LiveServers::HaveReplica(const client::ChunkInfo& chunk) {
  std::unique_lock lock(mutex_);
  if (!probe_) {
    PICKET_TRY(Connect());
  }
  const auto is_in = [&](State state, const client::ReplicaInfo& replica) {
    const bool good = chunk.coding ? replica.readable : replica.counted;
    return good && states_.try_emplace(replica.server, State::kNotAsked).first->second == state;
  };
  const auto enough_answered = [&] {
    std::set<uint32_t> fragments;
    for (const client::ReplicaInfo& replica : chunk.replicas) {
      if (!is_in(State::kAnswered, replica)) continue;
      if (replica.fragment == 0) return true;
      fragments.insert(replica.fragment_index);
    }
    return chunk.coding && fragments.size() >= chunk.coding->data;
  };
  const auto settled = [&] {
    return enough_answered() ||
           std::ranges::none_of(chunk.replicas, [&](const auto& replica) { return is_in(State::kAsked, replica); });
  };
  for (const client::ReplicaInfo& replica : chunk.replicas) {
    if (enough_answered() || !is_in(State::kNotAsked, replica)) continue;
    states_[replica.server] = State::kAsked;
    threads_.emplace_back([this, server = replica.server] { Ask(server); });
    changed_.wait_for(lock, kAskNextReplicaAfter, settled);
  }
  changed_.wait(lock, settled);
  if (enough_answered()) return true;
  for (const client::ReplicaInfo& replica : chunk.replicas) {
    if (const auto error = errors_.find(replica.server); error != errors_.end()) return std::unexpected(error->second);
  }
  return false;
}

}  // namespace picket::cli
