// Whom a gateway serves. Without credentials, everybody. With them, the same rules hold in the modes OFFERED and
// REQUIRED, because the master believes a host about its users in both. Runs on one executor.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/gateway/base/options.h"
#include "common/env/env.h"

namespace picket {
class CredentialKeeper;
class SecurityView;
}  // namespace picket
namespace picket::proto {
class SecurityState;
}
namespace picket::pki {
struct CertificateFacts;
}

namespace picket::gateway {

class Admission {
 public:
  Admission(Env& env, const Options& options);
  ~Admission();

  // Calls `changed` for each new SecurityState. Comes first, on a gateway with credentials.
  void OnChange(std::function<void()> changed);
  // Loads the credentials, and from then on renews them and follows the cluster's SecurityState. It passes both on to
  // `followers`, which are those of the other loops and are not started themselves.
  Task<Status> Start(std::vector<Admission*> followers);
  // kUnavailable until the master has said which certificates are revoked.
  Status CheckInformed() const;

  // kPermissionDenied unless the peer has an unexpired, unrevoked certificate of that role.
  Status CheckCertificate(const PeerIdentity& peer, Role role) const;
  bool IsRevoked(const PeerIdentity& peer) const;

  // Both are null without credentials, and a follower has no certificate.
  const proto::SecurityState* state() const;
  const pki::CertificateFacts* certificate() const;
  // The host names and addresses in that certificate.
  std::vector<std::string> CertifiedNames() const;

 private:
  Env& env_;
  const Options& options_;
  std::unique_ptr<SecurityView> view_;
  std::unique_ptr<CredentialKeeper> keeper_;
};

}  // namespace picket::gateway
