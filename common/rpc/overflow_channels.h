// Channels for requests that may wait long in a peer's queue. A server stops reading a connection that has many
// unanswered requests, so one user's backlog would block everybody else on it. That backlog gets another connection.
// Runs on one executor.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "common/rpc/client.h"
#include "common/rpc/server.h"

namespace picket {

class OverflowChannels {
 public:
  OverflowChannels(Env& env, ChannelPool& usual) : usual_(usual), overflow_(env) {}

  // For one request of `user` with so many bytes, which counts until the pointer is dropped.
  std::shared_ptr<Channel> Get(const Endpoint& to, std::string user, uint64_t bytes) {
    constexpr uint64_t kShare = RpcServer::kMaxInFlightBytes / 4;
    bytes = std::max<uint64_t>(bytes, RpcServer::kMaxInFlightBytes / RpcServer::kMaxInFlight);
    const auto entry = in_flight_->try_emplace({to, std::move(user)}, 0).first;
    if (entry->second >= kShare) return overflow_.Get(to);
    entry->second += bytes;
    const std::shared_ptr<Channel> channel = usual_.Get(to);
    return {channel.get(), [channel, in_flight = in_flight_, entry, bytes](Channel*) {
              entry->second -= bytes;
              if (entry->second == 0) in_flight->erase(entry);
            }};
  }

 private:
  using InFlight = std::map<std::pair<Endpoint, std::string>, uint64_t>;  // bytes on the usual channels

  ChannelPool& usual_;
  ChannelPool overflow_;
  const std::shared_ptr<InFlight> in_flight_ = std::make_shared<InFlight>();
};

}  // namespace picket
