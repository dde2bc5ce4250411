// What every order of the master passes first: it is meant for this boot of this server, and its epoch is
// durable here before anything is done for it (F12, F13).
// Runs on the chunkserver's executor.
#pragma once

#include <string>

#include "chunkserver/disk/server_state.h"
#include "chunkserver/fence/blame.h"
#include "chunkserver/fence/fence.h"
#include "chunkserver/fence/refusal_log.h"
#include "common/env/env.h"
#include "proto/chunkserver_master.pb.h"

namespace picket::cs {

class OrderGate {
 public:
  OrderGate(Env& env, const Self& self, ServerState& state, RefusalLog& refusals)
      : env_(env), self_(self), state_(state), refusals_(refusals) {}

  // Judges the header and makes its epoch the mark, durably.
  Task<Status> Admit(proto::OrderHeader header);
  // The same judgement inside the chunk's critical section: a newer master may have come meanwhile.
  Status Judge(const proto::OrderHeader& header);
  // The failure of an order. It names this server, unless it already names another.
  std::unexpected<Error> Refusal(Error error) const { return Fail(BlameSelf(std::move(error), self_.server)); }
  const Self& self() const { return self_; }
  const Epoch& epoch() const { return state_.mark().epoch; }

 private:
  Status Fence(const OrderTokens& tokens);

  Env& env_;
  const Self& self_;
  ServerState& state_;
  RefusalLog& refusals_;
};

}  // namespace picket::cs
