#include "client/csi/node/node_login.h"

#include "client/csi/base/log.h"
#include "common/env/posix/process/config_file.h"
#include "common/security/credentials.h"
#include "picket/security.h"

namespace picket::csi {
namespace {

constexpr uint32_t kLoginCheckTimeoutMs = 5000;

client::Result<client::Identity> AskMaster(const std::string& masters, const std::string& credentials) {
  return client::WhoAmI({.master = masters, .operation_timeout_ms = kLoginCheckTimeoutMs, .credentials = credentials});
}

std::string FingerprintIn(const std::string& credentials) {
  const auto facts = pki::Inspect(ReadConfigFile(credentials + "/" + std::string(kIdentityPem)).value_or(""));
  return facts ? facts->identity.fingerprint : "";
}

}  // namespace

Result<NodeLogin> LogIn(const std::string& masters, const std::string& state_directory,
                        const std::string& invitation_file) {
  PICKET_ASSIGN(text, ReadConfigFile(invitation_file));
  const auto invitation = ParseInvitation(text);
  if (!invitation) return Fail(invitation.error().code, invitation_file + ": " + invitation.error().message);
  if (invitation->role() != proto::Principal::HOST || !IsClusterId(invitation->cluster())) {
    return Fail(Error(Code::kInvalidArgument, invitation_file + " is no invitation for a host")
                    .WithNextStep("make one with: picket user add NAME --role host --mount-only --reusable"));
  }
  // The node may have served an earlier cluster.
  NodeLogin login{.credentials = state_directory + "/credentials/" + invitation->cluster()};
  login.host = FingerprintIn(login.credentials);
  if (!login.host.empty()) {
    const auto known = AskMaster(masters, login.credentials);
    if (known || known.error().kind != client::ErrorKind::kPermissionDenied) return login;
    Log("logging in again: {}", known.error().message);
  }
  const auto identity = client::Login({.invitation = text, .master = masters, .directory = login.credentials});
  if (identity) {
    login.host = identity->fingerprint;
  } else if (login.host.empty()) {
    return Fail(Code::kUnavailable, Describe(identity.error()));
  } else {
    Log("cannot log in again, so this node can only unmount: {}", Describe(identity.error()));
  }
  return login;
}

void RenewLogin(const std::string& masters, const NodeLogin& login) {
  if (login.credentials.empty()) return;
  const auto identity = AskMaster(masters, login.credentials);
  if (identity && !identity->warning.empty()) Log("{}", identity->warning);
  if (identity || identity.error().kind != client::ErrorKind::kPermissionDenied) return;
  Log("{}; restart the node plugin with a valid invitation", identity.error().message);
}

}  // namespace picket::csi
