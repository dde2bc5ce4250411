// The settings and flags that say how etcd is reached.
#pragma once

#include <fmt/format.h>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "common/base/shell_word.h"
#include "common/daemon/daemon.h"
#include "common/env/posix/process/config_file.h"
#include "common/env/posix/tls/tls_files.h"
#include "common/obs/config.h"
#include "master/operations/etcd/etcd_addresses.h"
#include "master/operations/etcd/etcd_admin.h"
#include "master/operations/etcd/etcd_kv.h"
#include "master/operations/group/etcd_files.h"
#include "master/options/group_options.h"

namespace picket {

inline constexpr char kEtcdDoc[] = "The client addresses or URLs of etcd's members, separated by commas.";

struct EtcdSettings {
  void BindTls(Config* config) {
    config->Text("etcd_ca", &ca, "A PEM file with the CA of etcd's certificates. Empty: etcd is reached without TLS.");
    config->Text("etcd_identity", &identity,
                 "A PEM file, of mode 0600, with the key and the client certificate for etcd.\n"
                 "A group that uses TLS needs this and `etcd_ca`. Both files are read at the start.");
  }

  // Unless an etcd is named, chooses the one that Picket manages for the master in `dir`, if there is one.
  void FindManaged(const std::string& dir) {
    const EtcdFiles files(dir);
    std::error_code ignored;
    if (!(addresses + ca + identity).empty() || !std::filesystem::exists(files.endpoints, ignored)) return;
    managed = true;
    ca = files.trusted;
    identity = files.identity;
  }

  // Reads the files. `dir` is the master's.
  Status Load(const std::string& dir) {
    if (managed) {
      PICKET_ASSIGN(listed, ReadConfigFile(EtcdFiles(dir).endpoints));
      addresses = listed;
    }
    PICKET_ASSIGN(parsed, ParseEtcdAddresses(addresses, /*tls=*/!ca.empty()));
    endpoints = std::move(parsed);
    if (!ca.empty() && addresses.empty()) return Fail(Code::kInvalidArgument, "`etcd_ca` is set without `etcd`");
    if (!identity.empty() && ca.empty())
      return Fail(Code::kInvalidArgument, "`etcd_identity` is set without `etcd_ca`");
    if (!ca.empty()) {
      PICKET_ASSIGN(credentials, posix::LoadTlsFiles(ca, identity));
      tls = std::make_shared<TlsCredentials>(credentials);
      connect = EtcdOverTls(tls);
      trusted = credentials.trusted;
    }
    if (addresses.empty() || Into({}).etcd_tls || !HasSecurityState(dir)) return {};
    return Fail(Code::kInvalidArgument,
                "this cluster uses TLS, so its journal in etcd needs TLS too; set `etcd_ca` and "
                "`etcd_identity`, and start etcd with --client-cert-auth");
  }

  GroupOptions Into(GroupOptions group) const {
    group.etcd = endpoints;
    group.connect = connect;
    group.etcd_tls = !identity.empty();
    group.etcd_ca = trusted;
    group.etcd_admin = [credentials = tls](Env& env) { return NewEtcdAdmin(env, credentials); };
    group.etcd_credentials = tls;
    group.etcd_managed = managed;
    for (const auto& [flag, value] : {std::pair("etcd", &addresses), {"etcd-ca", &ca}, {"etcd-identity", &identity}}) {
      if (!managed && !value->empty()) group.etcd_flags += fmt::format(" --{} {}", flag, ShellWord(*value));
    }
    return group;
  }

  // A command does not know the masters' settings, so it allows for a slow etcd.
  GroupOptions ForTool() const { return Into({.renew_deadline = 10s}); }

  std::string addresses;
  std::vector<Endpoint> endpoints;
  std::string ca;
  std::string trusted;  // the content of `ca`
  std::string identity;
  KvFactory connect = ConnectEtcd;
  std::shared_ptr<TlsCredentials> tls;
  bool managed = false;
};

}  // namespace picket
