// How much file data this server carries, from the counters of its RPC server. Runs on the chunkserver's executor.
#pragma once

#include <cstdint>

#include "common/env/task.h"
#include "common/rpc/stats.h"

namespace picket::cs {

class TrafficMeter {
 public:
  // Before the first request. `stats` must outlive this object's use.
  void Watch(const RpcStats* stats) { stats_ = stats; }

  // Payload bytes of all answered requests and their responses.
  uint64_t TotalBytes() const {
    uint64_t bytes = 0;
    for (const auto& [method, counted] : *stats_) bytes += counted.received_bytes + counted.sent_bytes;
    return bytes;
  }

  // These bytes of READ_REPLICA serve a client's read of a coded chunk.
  void SentForClient(uint64_t bytes) { for_clients_ += bytes; }

  // The rate of clients' reads and writes between the last two calls that were at least a second apart.
  uint64_t ClientBytesPerSecond(Mono now) {
    if (now - sampled_ < 1s) return client_rate_;
    const uint64_t bytes = TotalBytes() + for_clients_ - stats_->at(proto::READ_REPLICA).sent_bytes -
                           stats_->at(proto::CLONE_REPLICA).received_bytes;
    client_rate_ = (bytes - client_bytes_) * 1000 / static_cast<uint64_t>((now - sampled_) / 1ms);
    client_bytes_ = bytes;
    sampled_ = now;
    return client_rate_;
  }

 private:
  const RpcStats* stats_ = nullptr;
  Mono sampled_;
  uint64_t for_clients_ = 0;
  uint64_t client_bytes_ = 0;
  uint64_t client_rate_ = 0;
};

}  // namespace picket::cs
