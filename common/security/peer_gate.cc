#include "common/security/peer_gate.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/base/release.h"
#include "common/base/utc_time.h"
#include "common/rpc/release_rule.h"

namespace picket {
namespace {

constexpr const char* kLogIn = "ask an administrator for an invitation, and run 'picket login'";

std::unexpected<Error> RefusePeer(std::string message, std::string next_step) {
  return Fail(Error(Code::kPermissionDenied, std::move(message)).WithNextStep(std::move(next_step)));
}

std::string NameOfMethod(proto::Method method) {
  return proto::Method_IsValid(method) ? proto::Method_Name(method)
                                       : fmt::format("method {}", static_cast<int>(method));
}

bool ExpiredSinceHandshake(const PeerIdentity& peer, int64_t now_ns) {
  return peer.role != Role::kUnverified && !peer.expired && peer.expires_ns != 0 && now_ns >= peer.expires_ns;
}

}  // namespace

PeerGate::PeerGate(Env& env, SecurityView& security, RpcServer& server, ServerKind kind)
    : env_(env), security_(security), server_(server), kind_(kind) {
  security.OnChange([this] {
    if (PICKET_MUTANT(refused_connections_close)) return;
    server_.CloseConnectionsOf([this](const PeerIdentity& peer) {
      return peer.role == Role::kPlaintext ? security_.required() : !security_.CheckNotRevoked(peer);
    });
  });
}

Status PeerGate::Admit(const RpcRequest& request) {
  PICKET_TRY(CheckRelease(request.method, request.release, kind_, kRelease));
  if (Exempts(request)) return {};
  const MethodRule rule = MethodRule::Of(request.method);
  if (request.identity == nullptr) return AdmitPlaintext(request.method);
  const PeerIdentity& peer = *request.identity;
  if (rule.Has(MethodRule::kNoCertificate) && kind_ == ServerKind::kMaster) return {};
  if (peer.role == Role::kUnverified) return RefusePeer("this client is not authenticated: " + peer.problem, kLogIn);
  PICKET_TRY(security_.CheckNotRevoked(peer));
  PICKET_TRY(CheckExpiry(peer, rule));
  if (!rule.Allows(kind_, peer.role) && !PICKET_MUTANT(method_roles)) {
    return RefusePeer(
        fmt::format("{} '{}' may not call {} at a {}", RoleName(peer.role), Printable(peer.name),
                    NameOfMethod(request.method), kind_ == ServerKind::kMaster ? "master" : "chunkserver"),
        "check the address, and which credentials are in use ('picket whoami')");
  }
  if (rule.Has(MethodRule::kNotRequired) && security_.required()) {
    return RefusePeer("the cluster secret no longer obtains a certificate, because the cluster requires TLS",
                      "ask an administrator for an invitation");
  }
  return {};
}

Status PeerGate::AdmitPlaintext(proto::Method method) const {
  if (security_.required() && !PICKET_MUTANT(plaintext_refused)) {
    // A client finds its credentials by the master's address, so it has none if it was given a chunkserver's.
    const bool misdirected = kind_ == ServerKind::kChunkserver && method == proto::HELLO;
    return RefusePeer(
        "this cluster requires TLS, and this client connected without it",
        std::string(misdirected ? "this is a chunkserver: use a master's address; without credentials, " : "") +
            kLogIn);
  }
  if (!MethodRule::Of(method).Has(MethodRule::kTlsOnly)) return {};
  return RefusePeer(NameOfMethod(method) + " requires TLS", kLogIn);
}

Status PeerGate::CheckExpiry(const PeerIdentity& peer, const MethodRule& rule) {
  if (PICKET_MUTANT(certificate_expiry)) return {};
  const int64_t now = env_.WallNanos();
  if (ExpiredSinceHandshake(peer, now)) {
    // The peer has probably renewed its certificate since, and only a new handshake can show that.
    server_.CloseConnectionsOf([now](const PeerIdentity& other) { return ExpiredSinceHandshake(other, now); });
    return Fail(Code::kConnectionLost, "the connection has outlived its certificate");
  }
  const bool renews = peer.role == Role::kChunkserver || peer.role == Role::kHost;
  if (!peer.expired || (renews && rule.Has(MethodRule::kWhenExpired))) return {};
  const char* const self = kind_ == ServerKind::kMaster ? "master" : "chunkserver";
  const bool by_itself = renews || peer.role == Role::kMaster;
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("certificate {} of {} '{}' has expired by the {}'s clock, which shows {} UTC",
                                peer.serial, RoleName(peer.role), Printable(peer.name), self, FormatUtc(now, "%F %R")))
                  .WithDetail(ErrorDetail::kCertificateExpired)
                  .WithNextStep(fmt::format("if that time is wrong, set the clock right; otherwise {}",
                                            by_itself ? "wait until the certificate has been renewed" : kLogIn)));
}

}  // namespace picket
