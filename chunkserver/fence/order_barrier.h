// Lets the master make sure that the purges, restores and deletions which it has sent so far take no further effect,
// however long they were delayed (I652). Nothing is stored, because an order names one boot of this server.
// Runs on the chunkserver's executor.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <utility>

#include "chunkserver/fence/order_gate.h"
#include "common/base/mutation.h"
#include "common/env/sync.h"

namespace picket::cs {

class OrderBarrier {
 public:
  OrderBarrier(Env& env, OrderGate& gate) : gate_(gate), ended_(env) {}

  // The handler that passes orders on to `obey`, unless a barrier has overtaken them.
  template <class Service, class Request, class Response>
  auto Around(Task<Result<Response>> (Service::*obey)(Request, Mono), Service* service) {
    return [this, obey, service](Request order, Mono deadline) {
      proto::OrderHeader header = order.header();
      bool is_barrier = false;
      if constexpr (requires { order.barrier(); }) is_barrier = order.barrier();
      return Run(std::move(header), is_barrier, (service->*obey)(std::move(order), deadline));
    };
  }

 private:
  using Position = std::pair<uint64_t, uint64_t>;  // timeline and attempt

  template <class Response>
  Task<Result<Response>> Run(proto::OrderHeader header, bool is_barrier, Task<Result<Response>> obey) {
    const Position position(header.timeline(), header.attempt());
    if (!is_barrier && position < mark_ && gate_.Judge(header) && !PICKET_MUTANT(order_barrier)) {
      co_return Fail(Error(Code::kSuperseded, "the master has withdrawn this command, because it was delayed")
                         .WithTokens(header.attempt(), mark_.second)
                         .WithNextStep("try again"));
    }
    const auto entry = running_.insert(position);
    Result<Response> response = co_await std::move(obey);
    running_.erase(entry);
    ended_.NotifyAll();
    if (is_barrier && response) {  // so the gate has admitted it
      mark_ = std::max(mark_, position);
      while (!running_.empty() && *running_.begin() < position) co_await ended_.Wait();
    }
    co_return response;
  }

  OrderGate& gate_;
  Position mark_;
  std::multiset<Position> running_;
  Signal ended_;
};

}  // namespace picket::cs
