#include "client/gateway/base/admission.h"

#include <fmt/format.h>

#include "client/core/credentials/credential_keeper.h"
#include "common/base/printable.h"
#include "common/obs/log.h"
#include "common/security/security_view.h"

namespace picket::gateway {
namespace {

constexpr Nanos kAskForStateEvery = 1s;

Status NotAdmitted(std::string why, std::string next_step) {
  return Fail(Error(Code::kPermissionDenied, std::move(why)).WithNextStep(std::move(next_step)));
}

}  // namespace

Admission::Admission(Env& env, const Options& options) : env_(env), options_(options) {}
Admission::~Admission() = default;

void Admission::OnChange(std::function<void()> changed) {
  view_ = std::make_unique<SecurityView>();
  view_->OnChange(std::move(changed));
}

Task<Status> Admission::Start(std::vector<Admission*> followers) {
  CredentialOptions keeping{.directory = options_.credentials, .ask_every = kAskForStateEvery};
  keeping.applied = [followers](const TlsCredentials& tls, TlsPolicy policy) {
    for (Admission* follower : followers) {
      follower->env_.Post([env = &follower->env_, tls, policy] {
        const Status set = env->net().SetCredentials(tls, policy);
        if (!set) PICKET_LOG(*env, kError, "a loop keeps its old certificate: {}", set.error().ToString());
      });
    }
  };
  keeper_ = std::make_unique<CredentialKeeper>(env_, options_.master, std::move(keeping));
  PICKET_CO_TRY(co_await keeper_->Load());
  if (const Role role = keeper_->credentials().facts.identity.role; role != Role::kHost) {
    co_return NotAdmitted(
        fmt::format("{} holds the credentials of a {}, but a gateway is a host", options_.credentials, RoleName(role)),
        "make them with picket user add NAME --role host, and picket login --out DIR");
  }
  env_.Spawn(keeper_->Keep([this, followers = std::move(followers)] {
    const proto::SecurityState& state = keeper_->answer().state();
    if (state.number() == view_->state().number()) return;
    for (Admission* follower : followers) follower->env_.Post([follower, state] { follower->view_->Set(state); });
    view_->Set(state);
  }));
  co_return Status();
}

Status Admission::CheckInformed() const {
  if (!options_.secure() || (view_ && !view_->off())) return {};
  return Fail(Code::kUnavailable, "the gateway has not yet learned from the master which certificates are revoked");
}

Status Admission::CheckCertificate(const PeerIdentity& peer, Role role) const {
  if (!options_.secure()) return {};
  const char* const how = "use https, with the identity.pem and ca.pem of a credentials directory";
  if (peer.role == Role::kPlaintext) return NotAdmitted("this gateway requires TLS and a client certificate", how);
  if (peer.role == Role::kUnverified) return NotAdmitted("the client is not authenticated: " + peer.problem, how);
  const auto who = [&peer] { return fmt::format("{} '{}'", RoleName(peer.role), Printable(peer.name)); };
  if (peer.expired || peer.expires_ns <= env_.WallNanos()) {
    return NotAdmitted("the certificate of " + who() + " has expired", "ask an administrator for a new invitation");
  }
  PICKET_TRY(CheckInformed());
  PICKET_TRY(view_->CheckNotRevoked(peer));
  if (peer.role == role) return {};
  return NotAdmitted(fmt::format("{} may not ask this; it needs the role {}", who(), RoleName(role)),
                     "use a certificate of that role");
}

bool Admission::IsRevoked(const PeerIdentity& peer) const { return view_ && !view_->CheckNotRevoked(peer); }

const proto::SecurityState* Admission::state() const { return view_ ? &view_->state() : nullptr; }

const pki::CertificateFacts* Admission::certificate() const {
  return keeper_ ? &keeper_->credentials().facts : nullptr;
}

std::vector<std::string> Admission::CertifiedNames() const {
  return keeper_ ? pki::AddressesIn(keeper_->credentials().tls.identity) : std::vector<std::string>();
}

}  // namespace picket::gateway
