#include "client/gateway/auth/kerberos/own_principal.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <vector>

#include "client/gateway/auth/kerberos/name_rules.h"
#include "common/base/ascii.h"
#include "common/base/printable.h"

namespace picket::gateway {

Result<KerberosPrincipal> FindOwnPrincipal(std::string_view setting, std::string_view host,
                                           const std::set<std::string>& keytab) {
  auto wanted = ParseKerberosPrincipal(setting);
  if (!wanted || wanted->host.empty()) {
    return Fail(Code::kInvalidArgument,
                fmt::format("kerberos_principal ({}) must be service/host or service/host@REALM, such as nn/_HOST",
                            Printable(setting)));
  }
  if (wanted->host == "_HOST") wanted->host = Lowered(host);
  std::vector<KerberosPrincipal> found;
  for (const std::string& name : keytab) {
    const auto held = ParseKerberosPrincipal(name);
    if (held && (name == wanted->ToString() || name == wanted->ToString() + "@" + held->realm)) found.push_back(*held);
  }
  if (found.size() == 1) return found.front();
  const std::string held = Printable(Abbreviated(fmt::format("{}", fmt::join(keytab, ", "))));
  if (found.empty()) {
    return Fail(Error(Code::kInvalidArgument,
                      fmt::format("the keytab has no key for {}, only for {}", wanted->ToString(), held))
                    .WithNextStep("add it with kadmin's ktadd, or correct kerberos_principal or advertise"));
  }
  return Fail(
      Error(Code::kInvalidArgument, fmt::format("the keytab has {} in several realms: {}", wanted->ToString(), held))
          .WithNextStep("add the realm to kerberos_principal"));
}

}  // namespace picket::gateway
