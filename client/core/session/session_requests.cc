#include "client/core/session/session_requests.h"

#include <utility>

namespace picket {

proto::GrantRequest ReopenRequest(const proto::ChunkLocation& chunk, std::string reason) {
  proto::GrantRequest request;
  request.set_chunk(chunk.chunk());
  request.set_version(chunk.version());
  request.set_acked_length(chunk.length());
  request.set_reason(std::move(reason));
  request.set_reopen(true);
  return request;
}

proto::GrantRequest GoOnRequest(const proto::WriteGrant& old, const std::set<ServerId>& failed, const Error& cause) {
  proto::GrantRequest request;
  request.set_chunk(old.token().chunk());
  request.set_version(old.token().version());
  for (const ServerId server : failed) request.add_failed_servers(server.value);
  request.set_reason(cause.ToString());
  return request;
}

proto::CommitSealRequest SealedRequest(const proto::WriteGrant& grant, uint64_t length, const proto::SealResponse& sealed,
                                       bool durable) {
  proto::CommitSealRequest request;
  request.set_chunk(grant.token().chunk());
  request.set_version(grant.token().version());
  request.set_length(length);
  request.set_digest(sealed.digest());
  *request.mutable_sealed_servers() = sealed.sealed_servers();  // the master compares them with the members
  request.set_durable(durable);
  return request;
}

}  // namespace picket
