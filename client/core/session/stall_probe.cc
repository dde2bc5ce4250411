#include "client/core/session/stall_probe.h"

#include <algorithm>
#include <utility>

#include "common/env/sync.h"
#include "common/rpc/client.h"

namespace picket {
namespace {

// The first connection has no TLS, because a handshake that times out looks like a host that is unreachable.
Task<Status> ProbeListener(Env* env, Endpoint master, Nanos timeout) {
  PICKET_CO_TRY(co_await env->net().ConnectForBytes(master, timeout));
  Channel channel(*env, std::move(master), Channel::Peer::kMaster);
  const auto reply = co_await channel.Call(proto::HELLO, "", Payload(), timeout);
  if (!reply && reply.error().code != Code::kDeadlineExceeded) co_return Fail(reply.error());
  co_return Status();
}

}  // namespace

Task<bool> AnyMasterListens(Env* env, std::vector<Endpoint> masters, Nanos timeout) {
  std::vector<Task<Status>> probes;
  probes.reserve(masters.size());
  for (Endpoint& master : masters) probes.push_back(ProbeListener(env, std::move(master), timeout));
  const std::vector<Status> outcomes = co_await WhenAll(env, std::move(probes));
  co_return std::ranges::any_of(outcomes, [](const Status& outcome) { return outcome.has_value(); });
}

}  // namespace picket
