#include "master/tools/restore_keys.h"

#include <algorithm>
#include <set>

#include "common/env/sync.h"
#include "common/rpc/hop.h"
#include "master/operations/disaster/stored_security.h"
#include "master/operations/security/authority.h"

namespace picket {
namespace {

// A server that is down adds nothing. The survey reports it later.
Task<> AskForSealedKeys(Env* env, const ClusterSecret* secret, Endpoint server, RestoreKeys* keys,
                        std::set<Endpoint>* archive_servers) {
  constexpr Nanos kTimeout = 5s;
  const auto stored = co_await ReadStoredSecurity(env, secret, std::move(server), kTimeout);
  if (!stored) co_return;
  for (const proto::Hop& hop : stored->directory.servers()) archive_servers->insert(EndpointOf(hop));
  OpenSealedKeys(*secret, stored->state, &keys->all);
  if (stored->state.number() > keys->present.number()) keys->present = stored->state;
}

// With their present certificates, because a saved one may have expired since.
std::vector<pki::Authority> PresentAuthorities(const RestoreKeys& keys) {
  std::vector<pki::Authority> found;
  for (const auto& entry : keys.present.authorities()) {
    if (!keys.all.contains(entry.id())) continue;
    const auto parsed = pki::ParseAuthorities(keys.all.at(entry.id()) + entry.certificate() + entry.parents());
    if (parsed && parsed->front().id == entry.id()) found.push_back(parsed->front());
  }
  return found;
}

}  // namespace

Error NeedsAnotherKey(const std::string& what) {
  return Error(Code::kPermissionDenied, what + " needs the key of another CA, which --ca neither has nor opens")
      .WithNextStep(
          "give --ca with this cluster's newest copy of authority.pem, such as the one that was saved after 'rotate-ca "
          "--leaked'");
}

Task<Result<RestoreKeys>> RecoverKeys(Env* env, ClusterSecret secret, std::vector<pki::Authority> saved,
                                      std::vector<Endpoint> servers) {
  constexpr size_t kLanes = 64;
  RestoreKeys keys;
  for (const pki::Authority& authority : saved) keys.all[authority.id] = authority.key;
  std::set<Endpoint> named;
  const auto ask = [&](size_t i) { return AskForSealedKeys(env, &secret, servers[i], &keys, &named); };
  co_await InLanes(env, kLanes, servers.size(), ask);
  for (const Endpoint& asked : servers) named.erase(asked);
  servers.assign(named.begin(), named.end());
  co_await InLanes(env, kLanes, servers.size(), ask);

  keys.authorities = keys.present.authorities().empty() ? std::move(saved) : PresentAuthorities(keys);
  if (keys.authorities.empty()) co_return Fail(NeedsAnotherKey("cluster " + secret.cluster));
  // ActAsMaster uses the last one, and not every server may trust a CA that does not sign yet.
  std::vector<pki::Authority> signing_last = keys.authorities;
  if (signing_last.front().id == keys.present.signing()) std::ranges::reverse(signing_last);
  PICKET_CO_TRY(ActAsMaster(env, secret.cluster, signing_last));
  co_return keys;
}

}  // namespace picket
