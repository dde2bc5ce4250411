#include "client/gateway/base/ports.h"

#include <algorithm>
#include <bit>

#include "client/gateway/base/loops/other_loop.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::gateway {
namespace {

Connections::Counted CountConnection(std::atomic<size_t>* count) {
  ++*count;
  return Connections::Counted(count);
}

}  // namespace

Result<uint16_t> Ports::Listen(const Endpoint& at, bool accept_tls, Handler handler) {
  return ListenOnEveryLoop(at, accept_tls, {std::move(handler)});
}

Result<uint16_t> Ports::ListenOnEveryLoop(const Endpoint& at, bool accept_tls, std::vector<Handler> handlers) {
  return AddPort(accept_tls ? env_.net().ListenForTls(at) : env_.net().ListenForBytes(at), std::move(handlers));
}

Result<uint16_t> Ports::ListenForPublicTls(const Endpoint& at, std::vector<Handler> handlers) {
  return AddPort(env_.net().ListenForPublicTls(at), std::move(handlers));
}

Result<uint16_t> Ports::AddPort(Result<std::unique_ptr<Listener>> listener, std::vector<Handler> handlers) {
  if (!listener) return Fail(std::move(listener).error());
  const Port& port = ports_.emplace_back(std::move(*listener), std::move(handlers));
  env_.Spawn(port.handlers.size() == 1 ? AcceptHere(&port) : DealOut(&port));
  return port.listener->port();
}

size_t Ports::connections() const {
  size_t count = undealt_;
  for (const Loop& loop : loops_) count += loop.dealt;
  return count;
}

Task<bool> Ports::MakeRoom(const Port* port) {
  const size_t open = PICKET_MUTANT(gateway_connections_of_all_loops) ? undealt_ + loops_[0].dealt : connections();
  if (open < max_connections_) co_return true;
  std::vector<std::pair<Mono, Connections*>> idle;
  for (Loop& loop : loops_) {
    Connections* const those = &loop.connections;
    auto ask = [those] { return those->LongestIdleSince(); };
    const Mono since = co_await CallOnLoop(&env_, &those->env(), std::move(ask));
    if (since != Mono::max()) idle.emplace_back(since, those);
  }
  std::ranges::sort(idle, {}, [](const auto& entry) { return entry.first; });
  // A connection may have become busy since its loop was asked.
  for (const auto& entry : idle) {
    auto close = [those = entry.second] { return those->CloseLongestIdle(); };
    if (co_await CallOnLoop(&env_, &entry.second->env(), std::move(close))) co_return true;
  }
  if (connections() < max_connections_) co_return true;
  if (std::has_single_bit(++refused_)) {
    PICKET_LOG(env_, kWarning, "a connection to port {} is refused: all {} are in use (max_connections)",
               port->listener->port(), max_connections_);
  }
  co_return false;
}

Task<> Ports::AcceptHere(const Port* port) {
  while (auto conn = co_await port->listener->Accept()) {
    if (co_await MakeRoom(port)) loop(0).Serve(std::move(*conn), port->handlers[0], CountConnection(&undealt_));
  }
}

Task<> Ports::DealOut(const Port* port) {
  while (auto socket = co_await port->listener->AcceptSocket()) {
    if (!co_await MakeRoom(port)) continue;
    const auto chosen = std::ranges::min_element(loops_, {}, [](const Loop& loop) { return loop.dealt.load(); });
    const Handler* const handler = &port->handlers[static_cast<size_t>(chosen - loops_.begin())];
    Connections* const those = &chosen->connections;
    TellLoop(env_, those->env(),
             [those, handler, socket = std::move(*socket), counted = CountConnection(&chosen->dealt)]() mutable {
               auto conn = those->env().net().Adopt(std::move(socket));
               if (conn) those->Serve(std::move(*conn), *handler, std::move(counted));
             });
  }
}

Task<> Ports::ExpireLoop() {
  for (size_t i = 1; i < loops_.size(); ++i) {
    loop(i).env().Post([those = &loop(i)] { those->env().Spawn(those->ExpireLoop()); });
  }
  return loop(0).ExpireLoop();
}

void Ports::StopListening(uint32_t port_number) {
  for (const Port& port : ports_) {
    if (port.listener->port() == port_number) port.listener->Close();
  }
}

Task<> Ports::CloseAll() {
  for (const Port& port : ports_) port.listener->Close();
  for (Loop& loop : loops_) {
    auto close = [those = &loop.connections] {
      those->CloseAll();
      return Unit();
    };
    co_await CallOnLoop(&env_, &loop.connections.env(), std::move(close));
  }
}

}  // namespace picket::gateway
