#include "chunkserver/fence/access_gate.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "proto/data.pb.h"
#include "proto/put.pb.h"

namespace picket::cs {
namespace {

std::unexpected<Error> RefuseAccess(const PeerIdentity& peer, uint64_t chunk, std::string_view why) {
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("chunk {}: {} '{}' {}", ToHex(chunk), RoleName(peer.role), Printable(peer.name), why))
                  .WithNextStep("open the file at the master, which checks its permissions and issues tokens"));
}

Status CheckBearer(const PeerIdentity& peer, uint64_t chunk, const std::string& user) {
  const bool own = peer.role == Role::kHost ? !user.empty() : user == peer.name;
  if (own || PICKET_MUTANT(token_user)) return {};
  return RefuseAccess(peer, chunk, "presents a token that was not issued to it");
}

Status CheckWriteAccess(const PeerIdentity& peer, const proto::WriteToken& token, bool forwarded) {
  const bool server = peer.role == Role::kChunkserver;
  if (server != forwarded && !PICKET_MUTANT(forwarder_role)) {
    return RefuseAccess(peer, token.chunk(), server ? "may only forward what a client wrote" : "may not forward");
  }
  return forwarded ? Status() : CheckBearer(peer, token.chunk(), token.user());
}

Status CheckReadAccess(const PeerIdentity& peer, uint64_t chunk, const proto::ReadToken& token, TokenVerifier& verifier,
                       Mono now) {
  if (PICKET_MUTANT(read_token)) return {};
  if (token.signature().empty() || token.chunk() != chunk) return RefuseAccess(peer, chunk, "has no read token for it");
  PICKET_TRY(CheckBearer(peer, chunk, token.user()));
  return verifier.Verify(token, now);
}

Status CheckLookupAccess(const PeerIdentity& peer, const proto::LookupRecordRequest& request, TokenVerifier& verifier,
                         Mono now) {
  if (!request.has_write_token()) return CheckReadAccess(peer, request.chunk(), request.token(), verifier, now);
  const proto::WriteToken& token = request.write_token();
  if (token.chunk() != request.chunk() || token.holder() != request.client()) {
    return RefuseAccess(peer, request.chunk(), "presents a write token of another chunk or appender");
  }
  PICKET_TRY(CheckBearer(peer, request.chunk(), token.user()));
  return verifier.Verify(token);
}

}  // namespace

Status CheckTokenAccess(const RpcRequest& request, TokenVerifier& verifier, Mono now) {
  const PeerIdentity& peer = *request.identity;
  switch (request.method) {
    case proto::WRITE_PACKET:
      if (proto::WritePacketRequest r; r.ParseFromString(request.body)) {
        return CheckWriteAccess(peer, r.token(), r.forwarded());
      }
      break;
    case proto::SEAL:
      if (proto::SealRequest r; r.ParseFromString(request.body)) {
        return CheckWriteAccess(peer, r.token(), r.from_primary());
      }
      break;
    case proto::PUT_CHUNK:
      if (proto::PutChunkRequest r; r.ParseFromString(request.body)) {
        return CheckWriteAccess(peer, r.token(), peer.role == Role::kChunkserver && r.others().empty());
      }
      break;
    case proto::PUT_CHUNKS:
      if (proto::PutChunksRequest r; r.ParseFromString(request.body)) {
        const bool forwarded = peer.role == Role::kChunkserver && r.others().empty();
        for (const auto& chunk : r.chunks()) PICKET_TRY(CheckWriteAccess(peer, chunk.token(), forwarded));
        return {};
      }
      break;
    case proto::APPEND_RECORD:
    case proto::APPEND_RECORDS:
      if (proto::AppendRecordRequest r; r.ParseFromString(request.body))
        return CheckWriteAccess(peer, r.token(), false);
      break;
    case proto::READ:
      if (proto::ReadRequest r; r.ParseFromString(request.body)) {
        return CheckReadAccess(peer, r.chunk(), r.token(), verifier, now);
      }
      break;
    case proto::VERIFY_REPLICA:
      if (proto::VerifyReplicaRequest r; r.ParseFromString(request.body)) {
        return CheckReadAccess(peer, r.chunk(), r.token(), verifier, now);
      }
      break;
    case proto::LOOKUP_RECORD:
      if (proto::LookupRecordRequest r; r.ParseFromString(request.body))
        return CheckLookupAccess(peer, r, verifier, now);
      break;
    default:
      return {};
  }
  return Fail(Code::kInvalidArgument, "the request does not parse as its method's message");
}

}  // namespace picket::cs
