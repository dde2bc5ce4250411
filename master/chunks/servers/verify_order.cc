#include "master/chunks/servers/verify_order.h"

#include <utility>

#include "proto/scrub.pb.h"

namespace picket {

Task<Status> VerifyReplica(Orders* orders, const ServerTable* servers, SealedReplica replica) {
  const Server* server = servers->Find(replica.server);
  if (server == nullptr) co_return Fail(Code::kUnavailable, "chunkserver " + ToString(replica.server) + " is gone");
  proto::ScrubReplicasRequest order;
  proto::VerifyReplicaRequest& range = *order.mutable_verify();
  range.set_chunk(replica.chunk.value);
  range.set_fragment(replica.chunk.value);
  range.set_version(replica.version.value);
  range.set_length(static_cast<uint32_t>(replica.length));
  PICKET_CO_ASSIGN(answer, co_await orders->Send<proto::ScrubReplicasResponse>(
                               proto::SCRUB_REPLICAS, replica.server, server->incarnation, orders->NewAttempt(),
                               std::move(order), Orders::TimeFor(replica.length, 0)));
  if (!answer.corrupt()) co_return Status();
  co_return Fail(Code::kCorrupt, "the replica on chunkserver " + ToString(replica.server) + " is corrupt");
}

}  // namespace picket
