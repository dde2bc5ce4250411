#include "client/cli/dev/etcd.h"

#include <fmt/format.h>

#include <map>

namespace picket::cli::dev {

std::vector<std::string> EtcdArguments(const Layout& layout, const State& state, const Member& member) {
  const std::string scheme = state.etcd_client_tls() ? "https://" : "http://";
  const std::string peer_scheme = state.etcd_peer_tls ? "https://" : "http://";
  std::string peers;
  for (const Member& peer : state.WithRole("etcd")) {
    peers += fmt::format("{}{}={}{}", peers.empty() ? "" : ",", peer.name, peer_scheme, peer.data_address());
  }
  std::map<std::string, std::string> flags = {
      {"name", member.name},
      {"data-dir", layout.data(member.name)},
      {"listen-client-urls", scheme + member.address()},
      {"advertise-client-urls", scheme + member.address()},
      {"listen-peer-urls", peer_scheme + member.data_address()},
      {"initial-advertise-peer-urls", peer_scheme + member.data_address()},
      {"initial-cluster", peers},
      {"pre-vote", "true"},        // a member that wakes from a pause does not depose the leader
      {"snapshot-count", "1000"},  // bounds the Raft log that etcd keeps in memory
  };
  if (member.plain_peer_port != 0) flags["listen-peer-urls"] += "," + member.plain_peer_url();
  for (const std::string prefix : {"", "peer-"}) {
    if (!(prefix.empty() ? state.etcd_client_tls() : state.etcd_peer_tls)) continue;
    flags[prefix + "client-cert-auth"] = "true";
    flags[prefix + "trusted-ca-file"] = layout.etcd_ca();
    flags[prefix + "cert-file"] = flags[prefix + "key-file"] = layout.etcd_server_identity();
  }
  if (const auto settings = state.settings.find("etcd"); settings != state.settings.end()) {
    for (const auto& [flag, value] : settings->second) flags[flag] = value;
  }
  std::vector<std::string> args;
  args.reserve(flags.size());
  for (const auto& [flag, value] : flags) args.push_back(fmt::format("--{}={}", flag, value));
  return args;
}

}  // namespace picket::cli::dev
