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

// One overload for each request whose row says kToken.
struct TokenCheck {
  const PeerIdentity& peer;
  TokenVerifier& verifier;
  Mono now;

  Status operator()(const proto::WritePacketRequest& r) const {
    return CheckWriteAccess(peer, r.token(), r.forwarded());
  }
  Status operator()(const proto::SealRequest& r) const {
    // The master issues the tokens, and seals for snapshots.
    return peer.role == Role::kMaster ? Status() : CheckWriteAccess(peer, r.token(), r.from_primary());
  }
  Status operator()(const proto::AppendRecordRequest& r) const { return CheckWriteAccess(peer, r.token(), false); }
  Status operator()(const proto::PutChunkRequest& r) const { return CheckWriteAccess(peer, r.token(), Forwarded(r)); }
  Status operator()(const proto::PutChunksRequest& r) const {
    for (const auto& chunk : r.chunks()) PICKET_TRY(CheckWriteAccess(peer, chunk.token(), Forwarded(r)));
    return {};
  }
  Status operator()(const proto::ReadRequest& r) const { return Read(r); }
  Status operator()(const proto::VerifyReplicaRequest& r) const { return Read(r); }
  Status operator()(const proto::LookupRecordRequest& r) const { return CheckLookupAccess(peer, r, verifier, now); }

  bool Forwarded(const auto& put) const { return peer.role == Role::kChunkserver && put.others().empty(); }
  Status Read(const auto& r) const { return CheckReadAccess(peer, r.chunk(), r.token(), verifier, now); }
};

}  // namespace

Status CheckTokenAccess(const RpcRequest& request, TokenVerifier& verifier, Mono now) {
  Status allowed;
  VisitMethod(request.method, [&]<proto::Method M> {
    if constexpr (MethodRule::Of(M).proof == MethodRule::kToken) {
      allowed = TokenCheck{*request.identity, verifier, now}(request.As<typename proto::Messages<M>::Request>());
    }
  });
  return allowed;
}

}  // namespace picket::cs
