#include "master/operations/group/etcd_files.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/obs/log.h"
#include "master/operations/etcd/etcd_addresses.h"
#include "master/operations/security/authority.h"
#include "master/options/master_options.h"

namespace picket {
namespace {

// etcd would look for a peer's source address in its certificate, which fails behind NAT, with several interfaces, and
// for host names without reverse DNS. The active master compacts; the automatic compaction is for when there is none.
constexpr char kEtcdEnvironment[] = R"(# The settings of this master's etcd member. Restart etcd after a change.
ETCD_CLIENT_CERT_AUTH=true
ETCD_TRUSTED_CA_FILE={0}
ETCD_CERT_FILE={1}
ETCD_KEY_FILE={1}
ETCD_PEER_CLIENT_CERT_AUTH=true
ETCD_PEER_TRUSTED_CA_FILE={0}
ETCD_PEER_CERT_FILE={1}
ETCD_PEER_KEY_FILE={1}
ETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION=true
ETCD_ENABLE_GRPC_GATEWAY=false
ETCD_LOGGER=zap
ETCD_LOG_OUTPUTS=stderr
ETCD_PRE_VOTE=true
ETCD_SNAPSHOT_COUNT=1000
ETCD_AUTO_COMPACTION_RETENTION=1h
# Keep this equal to the masters' etcd_quota.
ETCD_QUOTA_BACKEND_BYTES={2}
# These are set whenever this machine joins a group.
)";

void SetVariable(std::string* text, std::string_view name, const std::string& value) {
  const std::string start = fmt::format("ETCD_{}=", name);
  if (!text->ends_with('\n')) *text += '\n';
  const size_t at = ("\n" + *text).find("\n" + start);
  if (at == std::string::npos) {
    *text += start + value + "\n";
  } else {
    text->replace(at, text->find('\n', at) - at, start + value);
  }
}

std::string VariableIn(const std::string& text, std::string_view name) {
  const std::string start = fmt::format("ETCD_{}=", name);
  const size_t at = ("\n" + text).find("\n" + start);
  return at == std::string::npos ? "" : text.substr(at + start.size(), text.find('\n', at) - at - start.size());
}

bool IsCurrentIdentity(const std::string& identity, const pki::Authority& authority, int64_t now_ns, Nanos lifetime) {
  const auto facts = pki::Inspect(identity);
  if (!facts || !pki::VerifyIdentity(identity, authority.certificate, now_ns)) return false;
  const Nanos left(facts->identity.expires_ns - now_ns);
  return left > lifetime / 2 && left <= lifetime;
}

}  // namespace

Task<Status> SaveEtcdAuthority(Env* env, EtcdFiles files, pki::Authority authority) {
  PICKET_CO_TRY(co_await MakeDirDurably(&env->fs(), files.dir));
  PICKET_CO_TRY(co_await WriteFileAtomic(&env->fs(), files.authority, FormatAuthorities({authority})));
  co_return co_await WriteFileAtomic(&env->fs(), files.trusted, authority.certificate);
}

Task<Status> SaveEtcdEndpoints(Env* env, EtcdFiles files, std::vector<Endpoint> endpoints) {
  std::string text;
  for (const Endpoint& at : endpoints) text += (text.empty() ? "" : ",") + EtcdUrl(at);
  co_return co_await WriteFileAtomic(&env->fs(), files.endpoints, text + "\n");
}

Task<Status> SaveEtcdMember(Env* env, EtcdFiles files, std::vector<Endpoint> endpoints, EtcdMemberSettings settings) {
  PICKET_CO_TRY(co_await RenewEtcdIdentity(env, files, settings.client.host, MasterOptions().certificate_lifetime));
  if (!std::ranges::contains(endpoints, settings.client)) endpoints.push_back(settings.client);
  PICKET_CO_TRY(co_await SaveEtcdEndpoints(env, files, std::move(endpoints)));
  // The settings come last: etcd does not start without them, and a repeated move finds the former address in them.
  const auto present = co_await ReadFile(&env->fs(), files.environment);
  if (!present && present.error().code != Code::kNotFound) co_return Fail(present.error());
  std::string text = present.value_or(fmt::format(kEtcdEnvironment, files.trusted, files.identity, settings.quota));
  const bool first = !settings.new_cluster_token.empty();
  SetVariable(&text, "NAME", settings.name);
  SetVariable(&text, "DATA_DIR", settings.data_dir);
  SetVariable(&text, "LISTEN_CLIENT_URLS", EtcdUrl({settings.listen_host, settings.client.port}));
  SetVariable(&text, "ADVERTISE_CLIENT_URLS", EtcdUrl(settings.client));
  SetVariable(&text, "LISTEN_PEER_URLS", EtcdUrl({settings.listen_host, settings.peer.port}));
  SetVariable(&text, "INITIAL_ADVERTISE_PEER_URLS", EtcdUrl(settings.peer));
  SetVariable(&text, "INITIAL_CLUSTER", settings.initial_cluster);
  SetVariable(&text, "INITIAL_CLUSTER_STATE", first ? "new" : "existing");
  if (first) SetVariable(&text, "INITIAL_CLUSTER_TOKEN", settings.new_cluster_token);
  co_return co_await WriteFileAtomic(&env->fs(), files.environment, std::move(text));
}

Task<Result<EtcdMemberSettings>> ReadEtcdSettings(Env* env, EtcdFiles files) {
  PICKET_CO_ASSIGN(text, co_await ReadFile(&env->fs(), files.environment));
  std::vector<Endpoint> found;
  for (const char* name : {"ADVERTISE_CLIENT_URLS", "INITIAL_ADVERTISE_PEER_URLS", "LISTEN_CLIENT_URLS"}) {
    const auto urls = ParseEtcdAddresses(VariableIn(text, name), /*tls=*/true);
    if (!urls || urls->empty()) {
      co_return Fail(Code::kInvalidArgument, fmt::format("{} needs an https URL in ETCD_{}", files.environment, name));
    }
    found.push_back(urls->front());
  }
  EtcdMemberSettings settings;
  settings.name = VariableIn(text, "NAME");
  settings.data_dir = VariableIn(text, "DATA_DIR");
  settings.client = found[0];
  settings.peer = found[1];
  settings.listen_host = found[2].host;
  settings.initial_cluster = VariableIn(text, "INITIAL_CLUSTER");
  co_return settings;
}

Task<Result<std::string>> RenewEtcdIdentity(Env* env, EtcdFiles files, std::string host, Nanos lifetime) {
  PICKET_CO_ASSIGN(authorities, co_await LoadAuthorities(env, files.authority));
  const std::string present = (co_await ReadPemFile(&env->fs(), files.identity)).value_or("");
  const int64_t now = env->WallNanos();
  if (pki::Names(present, host) && IsCurrentIdentity(present, authorities.back(), now, lifetime)) co_return present;
  // etcd reads the file twice, for the certificate and for the key, so the key must not change in between.
  std::string key = present.substr(0, present.find("-----BEGIN CERTIFICATE"));
  if (!pki::PublicKeyOf(key) || !pki::IsIssuedBy(present, authorities.back().certificate)) key = pki::NewKey();
  PICKET_CO_ASSIGN(certificate, pki::Issue(authorities.back(), {.public_key = pki::PublicKeyOf(key).value(),
                                                                .common_name = host,
                                                                .addresses = {host},
                                                                .serial = static_cast<uint64_t>(now),
                                                                .now_ns = now,
                                                                .lifetime = lifetime}));
  PICKET_CO_TRY(co_await WriteFileAtomic(&env->fs(), files.identity, key + certificate));
  co_return key + certificate;
}

Task<> KeepEtcdIdentity(Env* env, EtcdFiles files, std::string host, Nanos lifetime,
                        std::shared_ptr<TlsCredentials> credentials) {
  for (;; co_await env->Sleep(std::min<Nanos>(lifetime / 8, 1min))) {
    auto identity = co_await RenewEtcdIdentity(env, files, host, lifetime);
    if (identity) {
      credentials->identity = std::move(*identity);
    } else {
      PICKET_LOG(*env, kError, "{} cannot be renewed: {}", files.identity, identity.error().ToString());
    }
  }
}

}  // namespace picket
