// What a chunkserver must refuse, told from the protocol's events alone: a second opinion on the fence for requests
// that come late. Marks never fall, so what had to be refused when a request was sent must be refused whenever it
// arrives. It says nothing of servers whose disk failed.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "common/base/error.h"
#include "common/env/env.h"
#include "tests/sim/checkers/request_facts.h"

namespace picket::sim {

class ShadowFence {
 public:
  void OnEvent(const ProtocolEvent& event);
  // A genuine request has reached the server.
  void OnRequest(ServerId server, const RequestFacts& request);
  // The server has registered with this boot.
  void OnBoot(ServerId server, Incarnation incarnation);

  // Why the request must be refused from now on; nothing when it may be obeyed.
  std::optional<std::string> MustRefuse(ServerId server, const RequestFacts& request) const;
  // Why that refusal is not true; nothing when it may be.
  std::optional<std::string> FalseRefusal(ServerId server, const RequestFacts& request, const Error& error) const;

 private:
  struct Replica {
    Version mark;
    Generation generation;
    Version sealed;  // its mark when it was sealed
    bool gone = false;
    std::set<Version> deletes;  // orders that reached it
  };
  struct Server {
    Incarnation boot;
    uint32_t epoch = 0;  // an order of it was obeyed here: its mark is durable
    std::map<ChunkId, Replica> replicas;
  };

  std::map<ServerId, Server> servers_;
};

}  // namespace picket::sim
