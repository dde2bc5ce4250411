// Requests that arrive when they are long out of date: the network keeps copies of what it carried, and delivers one
// again, on a connection of its own and under a fresh request id, as if its sender had been paused in the middle of
// sending. Steps of the protocol set it off: a mark that rises, a replica that is sealed or deleted, a commit, a
// restart of the master or of a server. What a chunkserver answers is judged by a ShadowFence:
//
//   late-accepted    a request was obeyed that had to be refused already when it was sent
//   repeat-refused   an order was refused as overtaken whose own mark is the one that is there
//
// Deterministic from the seed. Bounded: kMaxPerKind copies of a method for each server and chunk, kMaxBytes in all
// (the oldest chunks' go first), kMaxUnderWay deliveries at a time.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/rng.h"
#include "common/env/net.h"
#include "tests/sim/checkers/shadow_fence.h"
#include "tests/sim/world/node.h"
#include "tests/sim/world/world.h"

namespace picket::sim {

class LateRequests {
 public:
  struct Receiver {
    Endpoint at;
    std::optional<ServerId> server;  // nothing: the master
  };
  struct Parties {
    std::map<uint32_t, Receiver> receivers;   // by the node's index
    std::function<bool(ServerId)> trusted;    // its disk keeps what it was told
  };
  LateRequests(World& world, Parties parties);

  // Until End, each step of the protocol is followed by late requests with this chance.
  void Begin(double chance);
  void End() { chance_ = 0; }

  uint64_t delivered() const { return delivered_; }
  uint64_t refused() const { return refused_; }

 private:
  struct Copy {
    proto::Method method = proto::METHOD_UNKNOWN;
    std::string body;
    Payload payload;
    std::optional<RequestFacts> facts;  // of one to a chunkserver
    size_t bytes() const { return body.size() + payload.size(); }
  };
  using Place = std::pair<uint32_t, ChunkId>;  // the receiver's node; chunk 0: of none

  static constexpr size_t kMaxPerKind = 6;
  static constexpr size_t kMaxBytes = 32 << 20;
  static constexpr size_t kMaxUnderWay = 16;

  void OnFrame(Node& from, Node& to, const Frame& frame);
  void OnEvent(Node& node, const ProtocolEvent& event);
  void Remember(const Place& place, Copy copy);
  // A new master process: what clients had sent to the one before ended with its connections. That it refused some of it
  // was remembered there, and whoever was told does not send it again.
  void ForgetClients(uint32_t master);
  // Some of what was sent to this node about this chunk comes again, after a while.
  void Stir(uint32_t node, ChunkId chunk);
  void StirAny(uint32_t node);
  void Deliver(const Place& place);
  static Task<> Send(LateRequests* self, uint32_t node, Copy copy);
  // `error`: what was answered; null when it was obeyed. `refuse`: why it had to be refused when it was sent.
  void Judge(ServerId server, const RequestFacts& facts, const std::optional<std::string>& refuse, const Error* error);

  World& world_;
  const Parties parties_;
  Node& sender_;
  Rng rng_;
  ShadowFence fence_;
  double chance_ = 0;
  std::map<Place, std::map<proto::Method, std::vector<Copy>>> copies_;
  uint64_t activations_ = 0;  // of masters
  std::deque<Place> by_age_;
  size_t bytes_ = 0;
  size_t under_way_ = 0;
  uint64_t delivered_ = 0;
  uint64_t refused_ = 0;
};

}  // namespace picket::sim
