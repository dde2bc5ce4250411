// What a local cluster consists of, kept in its marker file.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/engine/copy/local_file.h"
#include "client/cli/launch/result.h"
#include "client/cli/shell/layout.h"

namespace picket::cli::dev {

// The values of --admit.
inline constexpr std::string_view kAdmitOwner = "owner";
inline constexpr std::string_view kAdmitAll = "all";

struct Member {
  std::string name;  // "master", "master-2", "etcd-1", "chunkserver-1", "gateway-1", …
  std::string role;  // "master", "etcd", "chunkserver", "gateway"
  uint16_t port = 0;
  uint16_t http_port = 0;  // of /metrics and /healthz; 0: it was started without
  uint16_t data_port = 0;  // of a gateway's data transfer protocol, or the peer port of etcd
  uint16_t s3_port = 0;    // of a gateway; 0 while one that an earlier release started is running
  uint16_t plain_peer_port = 0;  // of etcd, while its members move to TLS

  bool is_gateway() const { return role == "gateway"; }
  bool is_etcd() const { return role == "etcd"; }
  bool has_data_port() const { return is_gateway() || is_etcd(); }
  std::string address() const { return "127.0.0.1:" + std::to_string(port); }
  std::string http_address() const { return "127.0.0.1:" + std::to_string(http_port); }
  std::string data_address() const { return "127.0.0.1:" + std::to_string(data_port); }
  std::string s3_address() const { return "127.0.0.1:" + std::to_string(s3_port); }
  std::string plain_peer_url() const { return "http://127.0.0.1:" + std::to_string(plain_peer_port); }
};

struct State {
  std::vector<Member> members;  // the masters, etcd, the chunkservers, the gateways
  // role → key → value: settings given with --set, on top of what the cluster needs itself.
  std::map<std::string, std::map<std::string, std::string>> settings;
  bool group_created = false;  // `picket-master group create` has succeeded
  bool secure = false;
  std::string admit = {};      // the last value of --admit; empty: the owner, unless the cluster is secure
  bool owner_only = false;     // as the servers are configured now
  bool etcd_peer_tls = false;  // it stays once it is set, because the members store each other's URLs

  const Member& master() const { return members.front(); }
  size_t count(std::string_view role) const;
  size_t chunkservers() const { return count("chunkserver"); }
  size_t gateways() const { return count("gateway"); }
  bool is_group() const { return count("etcd") > 0; }
  // etcd cannot tell who owns a connection, so it demands a certificate that only the cluster's owner can read.
  bool etcd_client_tls() const { return secure || owner_only; }
  std::vector<Member> WithRole(std::string_view role) const;
  // Separated by commas.
  std::string Addresses(std::string_view role) const;
  // Adds members, without ports, until there are so many.
  void Grow(size_t chunkservers);
  void GrowRole(const std::string& role, size_t wanted);
  // Adds gateways without ports, or removes the last ones and returns them.
  std::vector<Member> ResizeGateways(size_t count);
};

// kExitNotFound: no such directory, or no local cluster in it. kExitConflict: a directory of something else.
DevResult<State> LoadState(const Layout& layout);
DevResult<> SaveState(const Layout& layout, const State& state);

// Held while a command changes the cluster. kExitConflict: another one does.
DevResult<LocalFd> LockState(const Layout& layout);

// Replaces a file's content in one step.
DevResult<> WriteFile(const std::string& path, const std::string& content);
// Creates a file that only its owner can read.
DevResult<> WriteSecretFile(const std::string& path, const std::string& content);

}  // namespace picket::cli::dev
