// The listening ports of a gateway: how many connections there may be, and which event loop serves each.
//
// I314  max_connections holds for all loops together.
// Runs on the first loop.
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <vector>

#include "client/gateway/base/loops/connections.h"

namespace picket::gateway {

class Ports {
 public:
  using Handler = Connections::Handler;

  // At the limit, a new connection replaces the one that has been idle longest, or is closed if none is idle.
  Ports(Env& env, size_t max_connections) : env_(env), max_connections_(max_connections) { AddLoop(env); }
  // Before anything else is called. Loops are numbered from 0, which is that of the constructor.
  void AddLoop(Env& env) { loops_.emplace_back(env); }
  Connections& loop(size_t index) { return loops_[index].connections; }

  // Runs `handler` for each connection on the first loop, and closes it afterwards. Returns the port.
  Result<uint16_t> Listen(const Endpoint& at, bool accept_tls, Handler handler);
  // The same with a handler for each loop. A connection goes to the first of the loops that have been dealt the fewest.
  Result<uint16_t> ListenOnEveryLoop(const Endpoint& at, bool accept_tls, std::vector<Handler> handlers);
  // The same with Net::ListenForPublicTls.
  Result<uint16_t> ListenForPublicTls(const Endpoint& at, std::vector<Handler> handlers);
  // Runs for ever.
  Task<> ExpireLoop();
  // Its connections stay open.
  void StopListening(uint32_t port_number);
  Task<> CloseAll();

  size_t connections() const;
  uint64_t refused() const { return refused_; }

 private:
  struct Loop {
    explicit Loop(Env& env) : connections(env) {}
    Connections connections;
    std::atomic<size_t> dealt = 0;  // open connections
  };
  struct Port {
    std::unique_ptr<Listener> listener;
    std::vector<Handler> handlers;  // by loop; constant
  };

  Result<uint16_t> AddPort(Result<std::unique_ptr<Listener>> listener, std::vector<Handler> handlers);
  Task<> AcceptHere(const Port* port);
  Task<> DealOut(const Port* port);
  // False, and the refusal is counted, if the limit is reached and no connection is idle.
  Task<bool> MakeRoom(const Port* port);

  Env& env_;
  const size_t max_connections_;
  std::atomic<size_t> undealt_ = 0;  // open connections of the ports that only the first loop serves
  std::deque<Loop> loops_;
  std::deque<Port> ports_;
  uint64_t refused_ = 0;
};

}  // namespace picket::gateway
