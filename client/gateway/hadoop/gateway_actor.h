// An Actor whose request has come through a gateway. Runs on one executor.
#pragma once

#include <memory>
#include <utility>

#include "client/gateway/base/context.h"
#include "client/gateway/hadoop/rules.h"

namespace picket::gateway {

struct VerifiedClient;
using Message = google::protobuf::MessageLite;

struct GatewayActor : Actor {
  GatewayActor(Context& shared, CallContext call)
      : Actor(shared.client.As(std::move(call)), shared.options.trash), context(shared) {}

  Context& context;
  std::shared_ptr<const VerifiedClient> verified;  // set if a client of Hadoop RPC has authenticated
};

}  // namespace picket::gateway
