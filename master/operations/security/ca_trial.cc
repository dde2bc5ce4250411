#include "master/operations/security/ca_trial.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/env/net.h"
#include "common/security/security_view.h"

namespace picket {

proto::Principal MasterPrincipal(const std::string& address) {
  proto::Principal master;
  master.set_role(proto::Principal::MASTER);
  master.set_name(address);
  if (const auto at = ParseEndpoint(address); at && pki::IsAddress(at->host)) master.add_addresses(at->host);
  return master;
}

pki::Subject SubjectFor(const std::string& cluster, const proto::Principal& principal) {
  return {.common_name = principal.name(),
          .uri = PeerIdentity{RoleOf(principal.role()), cluster, principal.name()}.Uri(),
          .addresses = {principal.addresses().begin(), principal.addresses().end()}};
}

CaTrial::CaTrial(std::string cluster, int64_t now_ns)
    : cluster_(std::move(cluster)), now_ns_(now_ns), public_key_(pki::PublicKeyOf(pki::NewKey()).value()) {}

Status CaTrial::Check(const pki::Authority& issuer, const proto::Principal& principal) const {
  const std::string chain = issuer.certificate + issuer.parents;
  return Check(issuer, principal, pki::LastCertificate(chain), chain);
}

Status CaTrial::Check(const pki::Authority& issuer, const proto::Principal& principal, const std::string& trusted,
                      const std::string& intermediates) const {
  pki::Subject subject = SubjectFor(cluster_, principal);
  subject.public_key = public_key_;
  subject.serial = 1;
  subject.now_ns = now_ns_;
  subject.lifetime = 1min;
  const auto leaf = pki::Issue(issuer, subject);
  const Status verified = leaf ? pki::Verify(*leaf + intermediates, trusted, now_ns_) : Fail(leaf.error());
  if (verified || PICKET_MUTANT(ca_trial)) return {};
  subject.addresses.push_back(subject.uri);
  return Fail(Code::kInvalidArgument, fmt::format("{} (found with a trial certificate for {})",
                                                  verified.error().message, fmt::join(subject.addresses, ", ")));
}

Error UnusableAuthority(const std::string& path, const std::string& cause) {
  return Error(Code::kInvalidArgument, fmt::format("the CA in {} cannot be used: {}", Printable(path), cause))
      .WithNextStep("nothing was changed; correct that file, or use another CA");
}

}  // namespace picket
