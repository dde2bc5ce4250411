#include "client/cli/admin/hadoop_config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

namespace picket::cli {
namespace {

using HadoopProperties = std::vector<std::pair<std::string, std::string>>;

constexpr size_t kMaxNameserviceBytes = 63;  // of a DNS label

std::string XmlEscaped(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    escaped += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
  }
  return escaped;
}

HadoopFile MakeHadoopFile(const std::string& name, const HadoopProperties& properties) {
  std::string xml = fmt::format(
      "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<!-- {}, written by picket gateway config -->\n<configuration>\n",
      name);
  for (const auto& [key, value] : properties) {
    xml += fmt::format("  <property>\n    <name>{}</name>\n    <value>{}</value>\n  </property>\n", XmlEscaped(key),
                       XmlEscaped(value));
  }
  return {name, xml + "</configuration>\n"};
}

// Hadoop's secure mode does not start without a default realm.
constexpr std::string_view kKrb5ConfForTokens = R"(# krb5.conf, written by picket gateway config
# Java needs -Djava.security.krb5.conf=THIS_FILE. The realm is a placeholder: no KDC is contacted.
[libdefaults]
  default_realm = PICKET.INVALID
  dns_lookup_kdc = false
  dns_lookup_realm = false
)";

// The pattern lets Java accept exactly the gateways' principals, whatever their addresses resolve to.
void AddPrincipals(const std::vector<client::GatewayInfo>& gateways, HadoopProperties* hdfs) {
  std::set<std::string> principals;
  for (const client::GatewayInfo& gateway : gateways) principals.insert(gateway.kerberos_principal);
  std::string common = *principals.begin();
  const size_t host = common.find('/') + 1;
  if (principals.size() > 1) common.replace(host, common.find('@') - host, "_HOST");
  hdfs->emplace_back("dfs.namenode.kerberos.principal", common);
  hdfs->emplace_back("dfs.namenode.kerberos.principal.pattern", fmt::format("{{{}}}", fmt::join(principals, ",")));
}

}  // namespace

std::optional<HadoopAuth> ParseHadoopAuth(std::string_view word) {
  if (word == "simple") return HadoopAuth::kSimple;
  if (word == "kerberos") return HadoopAuth::kKerberos;
  if (word == "token") return HadoopAuth::kToken;
  if (word == "certificate") return HadoopAuth::kCertificate;
  return std::nullopt;
}

bool Accepts(const client::GatewayInfo& gateway, HadoopAuth auth) {
  if (auth == HadoopAuth::kSimple) return gateway.simple;
  if (auth == HadoopAuth::kKerberos) return !gateway.kerberos_principal.empty();
  return auth == HadoopAuth::kToken ? gateway.tokens : gateway.tls;
}

HadoopAuth DefaultHadoopAuth(const std::vector<client::GatewayInfo>& gateways, bool has_token_file) {
  for (const HadoopAuth auth : {HadoopAuth::kSimple, HadoopAuth::kKerberos, HadoopAuth::kToken}) {
    if (auth == HadoopAuth::kToken && !has_token_file) continue;
    if (std::ranges::any_of(gateways, [auth](const auto& gateway) { return Accepts(gateway, auth); })) return auth;
  }
  return HadoopAuth::kCertificate;
}

std::string_view HowToEnable(HadoopAuth auth) {
  if (auth == HadoopAuth::kSimple) return "set hadoop_networks and hadoop_users at the gateways, or use --auth token";
  if (auth == HadoopAuth::kKerberos) return "set keytab at the gateways of a secure cluster, or leave out --auth";
  return "it needs a secure cluster and up-to-date gateways with credentials; otherwise leave out --auth";
}

bool IsNameservice(std::string_view name) {
  const auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-';
  };
  return !name.empty() && name.size() <= kMaxNameserviceBytes && std::ranges::all_of(name, allowed) &&
         name.front() != '-' && name.back() != '-';
}

std::vector<HadoopFile> HadoopFiles(const std::string& nameservice, const std::vector<client::GatewayInfo>& gateways,
                                    HadoopAuth auth) {
  std::vector<std::string> ids;
  HadoopProperties addresses;
  for (const client::GatewayInfo& gateway : gateways) {
    const std::string& id = ids.emplace_back(fmt::format("gateway{}", ids.size() + 1));
    addresses.emplace_back(fmt::format("dfs.namenode.rpc-address.{}.{}", nameservice, id), gateway.rpc_address);
    addresses.emplace_back(
        fmt::format("dfs.namenode.{}-address.{}.{}", gateway.tls ? "https" : "http", nameservice, id),
        gateway.http_address);
  }
  HadoopProperties hdfs = {
      {"dfs.nameservices", nameservice},
      {"dfs.ha.namenodes." + nameservice, fmt::format("{}", fmt::join(ids, ","))},
      {"dfs.client.failover.proxy.provider." + nameservice,
       "org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider"},
      // Every gateway is active; in a fixed order all clients would use the first.
      {"dfs.client.failover.random.order." + nameservice, "true"},
  };
  hdfs.insert(hdfs.end(), addresses.begin(), addresses.end());
  const bool sasl = auth == HadoopAuth::kToken || auth == HadoopAuth::kKerberos;
  HadoopProperties core = {
      {"fs.defaultFS", (auth == HadoopAuth::kCertificate ? "swebhdfs://" : "hdfs://") + nameservice}};
  if (std::ranges::any_of(gateways, &client::GatewayInfo::tls)) {
    core.emplace_back("hadoop.ssl.enabled.protocols", "TLSv1.3");
    // With this, Hadoop loads the key store that ssl-client.xml names, and fails if there is none.
    if (!sasl) core.emplace_back("hadoop.ssl.require.client.cert", "true");
  }
  // This alone lets a token work on hdfs://, and other clients ignore it.
  if (std::ranges::any_of(gateways, &client::GatewayInfo::tokens))
    core.emplace_back("hadoop.rpc.protection", "privacy");
  if (sasl) {
    // Also for tokens: otherwise Java accepts a server that skips authentication.
    core.emplace_back("hadoop.security.authentication", "kerberos");
    // Hadoop's input formats fail without the name of a renewer. A yarn-site.xml overrides this one.
    core.emplace_back("yarn.resourcemanager.principal", "yarn");
  }
  if (auth == HadoopAuth::kKerberos) AddPrincipals(gateways, &hdfs);
  std::vector files = {MakeHadoopFile("core-site.xml", core), MakeHadoopFile("hdfs-site.xml", hdfs)};
  if (auth == HadoopAuth::kToken) files.push_back({"krb5.conf", std::string(kKrb5ConfForTokens)});
  return files;
}

}  // namespace picket::cli
