#include "client/gateway/base/admission.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/core/credentials/credential_keeper.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/security/security_view.h"

namespace picket::gateway {
namespace {

constexpr Nanos kAskForStateEvery = 1s;

Status NotAdmitted(std::string why, std::string next_step) {
  return Fail(Error(Code::kPermissionDenied, std::move(why)).WithNextStep(std::move(next_step)));
}

}  // namespace

struct Admission::Secure {
  Secure(Env& env, const Options& options)
      : keeper(env, options.master, {.directory = options.credentials, .ask_every = kAskForStateEvery}) {}

  CredentialKeeper keeper;
  SecurityView view;
};

Admission::Admission(Env& env, const Options& options) : env_(env), options_(options) {}
Admission::~Admission() = default;

Task<Status> Admission::Start(std::function<void()> changed) {
  secure_ = std::make_unique<Secure>(env_, options_);
  PICKET_CO_TRY(co_await secure_->keeper.Load());
  if (const Role role = secure_->keeper.credentials().facts.identity.role; role != Role::kHost) {
    co_return NotAdmitted(
        fmt::format("{} holds the credentials of a {}, but a gateway is a host", options_.credentials, RoleName(role)),
        "make them with picket user add NAME --role host, and picket login --out DIR");
  }
  secure_->view.OnChange(std::move(changed));
  env_.Spawn(secure_->keeper.Keep([this] {
    const proto::SecurityState& state = secure_->keeper.answer().state();
    if (state.number() != secure_->view.state().number()) secure_->view.Set(state);
  }));
  co_return Status();
}

Status Admission::CheckInformed() const {
  if (!options_.secure() || (secure_ && !secure_->view.off())) return {};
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
  PICKET_TRY(secure_->view.CheckNotRevoked(peer));
  if (peer.role == role) return {};
  return NotAdmitted(fmt::format("{} may not ask this; it needs the role {}", who(), RoleName(role)),
                     "use a certificate of that role");
}

bool Admission::IsRevoked(const PeerIdentity& peer) const { return secure_ && !secure_->view.CheckNotRevoked(peer); }

Status Admission::CheckHadoopClient(const std::string& address) const {
  const auto& networks = options_.hadoop_networks;
  if (!options_.secure() || PICKET_MUTANT(gateway_hadoop_networks) ||
      std::ranges::any_of(networks, [&](const Network& one) { return one.Contains(address); })) {
    return {};
  }
  return NotAdmitted(
      "SIMPLE authentication is not enabled: " +
          (networks.empty() ? "the cluster is secure" : address + " is in none of this gateway's hadoop_networks"),
      fmt::format("configure the client with picket gateway config{}, and {}set HADOOP_TOKEN_FILE_LOCATION to a file "
                  "from picket token create",
                  options_.kerberos != nullptr ? " --auth kerberos" : " --auth token",
                  options_.kerberos != nullptr ? "run kinit or " : ""));
}

Status Admission::CheckHadoopUser(const std::string& name) const {
  const auto& users = options_.hadoop_users;
  if (!options_.secure() || std::ranges::find(users, name) != users.end()) {
    return {};
  }
  return NotAdmitted(fmt::format("user '{}' is not among this gateway's hadoop_users", Printable(Abbreviated(name))),
                     "use a token from picket token create, or have the operator add the user");
}

const proto::SecurityState* Admission::state() const { return secure_ ? &secure_->view.state() : nullptr; }

const pki::CertificateFacts* Admission::certificate() const {
  return secure_ ? &secure_->keeper.credentials().facts : nullptr;
}

}  // namespace picket::gateway
