#include "master/operations/security/impersonation.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/identity/fenced_credential.h"
#include "common/security/network.h"

namespace picket {
namespace {

constexpr int kMaxProxyNetworks = 64;

Error HostRefusal(const proto::Principal& host, const std::string& user, std::string_view why, std::string next_step) {
  return Error(Code::kPermissionDenied, fmt::format("host '{}' may not act for user '{}', {}", Printable(host.name()),
                                                    Printable(Abbreviated(user)), why))
      .WithNextStep(std::move(next_step));
}

Status CheckListedByHost(const proto::Principal& host, const std::string& user) {
  const auto matches = [&user](const std::string& entry) { return entry == "*" || entry == user; };
  if (std::ranges::any_of(host.acts_for(), matches) || PICKET_MUTANT(host_acts_for)) return {};
  return Fail(HostRefusal(host, user, "who is not among its users",
                          "an administrator can list the user in the host's --acts-for"));
}

Result<const proto::Principal*> UserOfHost(const Principals& principals, const proto::Principal& host,
                                           const std::string& name) {
  const proto::Principal* const user = principals.Find(Role::kUser, name);
  if (user == nullptr || user->revoked()) {
    PICKET_TRY(CheckListedByHost(host, name));  // a host learns nothing about other users
    return Fail(HostRefusal(host, name, user == nullptr ? "who is not known to this cluster" : "who has been revoked",
                            "an administrator can add the user with 'picket user add'"));
  }
  PICKET_TRY(CheckHostActsFor(host, *user));
  return user;
}

Status CheckProxyGrant(const proto::Principal& proxy, const proto::Principal& user, const proto::Caller& client) {
  const auto refuse = [&](std::string_view why, std::string next_step) {
    return Fail(Error(Code::kPermissionDenied, fmt::format("user '{}' is not allowed to impersonate '{}'{}",
                                                           Printable(proxy.name()), Printable(user.name()), why))
                    .WithDetail(ErrorDetail::kProxyDenied)
                    .WithNextStep(std::move(next_step)));
  };
  const auto covers_user = [&user](std::string_view entry) {
    if (entry.starts_with('@')) return std::ranges::count(user.groups(), entry.substr(1)) > 0;
    return entry == "*" || entry == user.name();
  };
  const bool granted = !proxy.proxy_from().empty() && std::ranges::any_of(proxy.acts_for(), covers_user);
  if (!granted && !PICKET_MUTANT(proxy_grant)) {
    return refuse("", "an administrator can allow it with 'picket user modify NAME --acts-for USERS --from NETWORKS'");
  }
  if (user.superuser() && !PICKET_MUTANT(proxy_superuser)) return refuse(", who is a superuser", "act as another user");

  // A job uses its tokens on every machine. The address was checked when they were issued.
  const auto method = client.authentication();
  if (method == proto::Caller::TOKEN || method == proto::Caller::BLOCK_TOKEN || method == proto::Caller::TICKET) {
    return {};
  }
  const auto covers_address = [&client](const std::string& entry) {
    if (entry == "*") return true;
    const auto network = Network::Parse(entry);
    return network && network->Contains(client.client_address());
  };
  if (std::ranges::any_of(proxy.proxy_from(), covers_address) || PICKET_MUTANT(proxy_network)) return {};
  return refuse(" from " + Printable(Abbreviated(client.client_address())),
                "an administrator can allow that address with 'picket user modify NAME --from NETWORKS'");
}

}  // namespace

bool HostLists(const proto::Principal& host, const std::string& user) {
  return CheckListedByHost(host, user).has_value();
}

Status CheckHostActsFor(const proto::Principal& host, const proto::Principal& user) {
  PICKET_TRY(CheckListedByHost(host, user.name()));
  if (!user.superuser() || host.superuser() || PICKET_MUTANT(host_superuser)) return {};
  return Fail(HostRefusal(host, user.name(), "who is a superuser",
                          "act as another user, or ask an administrator to give the host --superuser"));
}

Result<const proto::Principal*> EffectiveUser(const Principals& principals, const proto::Principal& host,
                                              const proto::Caller& client) {
  auto user = UserOfHost(principals, host, client.user());
  if (!user || client.real_user().empty() || client.real_user() == client.user()) return user;
  if (client.authentication() != proto::Caller::ACCESS_KEY && FencedNumberOf(client) != 0) return user;  // no proxy
  PICKET_ASSIGN(proxy, UserOfHost(principals, host, client.real_user()));
  PICKET_TRY(CheckProxyGrant(*proxy, **user, client));
  return user;
}

Status CheckProxyNetworks(const proto::Principal& user) {
  if (user.proxy_from_size() > kMaxProxyNetworks) {
    return Fail(Code::kInvalidArgument, fmt::format("a proxy user can have at most {} networks", kMaxProxyNetworks));
  }
  for (const std::string& entry : user.proxy_from()) {
    if (entry != "*") PICKET_TRY(Network::Parse(entry));
  }
  return {};
}

}  // namespace picket
