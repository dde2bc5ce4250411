#include "client/cli/shell/uri.h"

#include <fmt/format.h>
#include <netdb.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <set>

#include "client/blocking/error_map.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/hadoop_site.h"
#include "common/base/ascii.h"
#include "common/base/error.h"
#include "common/base/number.h"

namespace picket::cli {
namespace {

struct HostAndPort {
  std::string host;  // without the brackets of an IPv6 address
  std::string port;
};

HostAndPort SplitAuthority(std::string_view authority, std::string_view default_port) {
  const size_t colon = authority.ends_with(']') ? std::string_view::npos : authority.rfind(':');
  std::string_view host = authority.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return {std::string(host), std::string(colon == std::string_view::npos ? default_port : authority.substr(colon + 1))};
}

// The numeric addresses of a host; none if it cannot be resolved.
std::set<std::string> AddressesOf(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  std::set<std::string> addresses;
  if (getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return addresses;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) == 0) {
      addresses.emplace(text.data());
    }
  }
  freeaddrinfo(found);
  return addresses;
}

// Names are resolved only if the ports are equal.
bool IsSameAddress(const HostAndPort& a, const HostAndPort& b) {
  if (a.port != b.port) return false;
  if (a.host == b.host) return true;
  const std::set<std::string> of_a = AddressesOf(a.host);
  return std::ranges::any_of(AddressesOf(b.host),
                             [&of_a](const std::string& address) { return of_a.contains(address); });
}

// The addresses that $HADOOP_CONF_DIR/hdfs-site.xml gives to a nameservice; none if it does not define that name.
client::Result<std::vector<std::string>> NameserviceAddresses(std::string_view name, bool http) {
  std::vector<std::string> addresses;
  if (name.contains(':')) return addresses;
  PICKET_ASSIGN(site, ReadHadoopSite("hdfs-site.xml"));
  const std::string key = fmt::format("dfs.namenode.{}-address.{}", http ? "http" : "rpc", name);
  for (const auto& [property, value] : site) {
    if (property == key || property.starts_with(key + ".")) addresses.push_back(value);
  }
  return addresses;
}

}  // namespace

std::optional<Uri> ParseUri(std::string_view text) {
  const size_t colon = text.find(":/");
  if (colon == std::string_view::npos || std::isalpha(static_cast<unsigned char>(text.front())) == 0) {
    return std::nullopt;
  }
  Uri uri;
  uri.scheme = Lowered(text.substr(0, colon));
  for (const unsigned char c : uri.scheme) {
    if (std::isalnum(c) == 0 && c != '+' && c != '-' && c != '.') return std::nullopt;
  }
  text.remove_prefix(colon + 1);
  if (text.starts_with("//")) {
    const size_t slash = std::min(text.find('/', 2), text.size());
    uri.authority = text.substr(2, slash - 2);
    text.remove_prefix(slash);
  }
  uri.has_path = !text.empty();
  uri.path = text.empty() ? "/" : text;
  return uri;
}

std::optional<std::string> LocalPathOfUri(std::string_view text) {
  const auto uri = ParseUri(text);
  if (!uri || !uri->is_file() || !(uri->authority.empty() || uri->authority == "localhost")) return std::nullopt;
  std::string path;
  for (std::string_view rest = uri->path; !rest.empty(); rest.remove_prefix(1)) {
    auto byte = static_cast<unsigned char>(rest.front());
    if (byte == '%') {
      if (rest.size() < 3) return std::nullopt;
      byte = ParseNumber<unsigned char>(rest.substr(1, 2), 16).value_or(0);
      if (byte == 0) return std::nullopt;
      rest.remove_prefix(2);
    }
    path += static_cast<char>(byte);
  }
  return path;
}

client::Result<> CheckOwnGateway(client::Client& client, const Uri& uri) {
  PICKET_ASSIGN(gateways, client.Gateways());
  const bool http = uri.scheme == "webhdfs";
  PICKET_ASSIGN(named, NameserviceAddresses(uri.authority, http));
  if (named.empty()) named.emplace_back(uri.authority);
  for (const client::GatewayInfo& gateway : gateways) {
    const HostAndPort own = SplitAuthority(http ? gateway.http_address : gateway.rpc_address, "");
    for (const std::string& address : named) {
      if (IsSameAddress(SplitAuthority(address, http ? "9870" : "8020"), own)) return {};
    }
  }
  return client::PublicFailure(
      Code::kInvalidArgument,
      fmt::format("a path of the cluster at {} is expected, not a {}: URI that names none of its running "
                  "gateways",
                  client.master(), uri.scheme),
      "picket gateway ls lists them, $HADOOP_CONF_DIR/hdfs-site.xml defines nameservices, and --master "
      "chooses another cluster");
}

namespace {

// A cluster restored from a backup has the id of the original, but never its epoch nonce.
bool AreOfOneCluster(const client::ClusterInfo& one, const client::ClusterInfo& other) {
  return one.cluster_id == other.cluster_id && one.epoch_nonce == other.epoch_nonce;
}

}  // namespace

client::Result<bool> AreSameCluster(client::Client& one, client::Client& other) {
  if (one.master() == other.master()) return true;
  PICKET_ASSIGN(ours, one.ReportServers());
  PICKET_ASSIGN(theirs, other.ReportServers());
  return AreOfOneCluster(ours, theirs);
}

client::Result<> CheckSameMaster(client::Client& client, const std::string& authority, client::Options options) {
  if (authority == client.master()) return {};
  const auto refusal = [&](std::string_view why) {
    return client::PublicFailure(
        Code::kInvalidArgument,
        fmt::format("the URI does not name the configured master, {}: {}", client.master(), why),
        fmt::format("a command works on one cluster; choose it with --master {}", ShellQuoted(authority)));
  };
  options.master = authority;
  const auto named = client::Client::Connect(options);
  if (!named) return refusal(named.error().message);
  const auto theirs = (*named)->ReportServers();
  if (!theirs) return refusal(theirs.error().message);
  PICKET_ASSIGN(ours, client.ReportServers());
  if (AreOfOneCluster(ours, *theirs)) return {};
  return refusal(fmt::format("another master answers there, of cluster {}", theirs->cluster_id));
}

}  // namespace picket::cli
