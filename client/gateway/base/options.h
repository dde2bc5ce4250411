// The settings of a gateway.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/gateway/base/protection.h"
#include "common/env/gss.h"
#include "common/env/net.h"
#include "common/obs/audit_log.h"
#include "common/security/network.h"

namespace picket::gateway {

class NameRules;

inline constexpr uint16_t kRpcPort = 8020;
inline constexpr uint16_t kDataPort = 9866;
inline constexpr uint16_t kHttpPort = 9870;
inline constexpr uint16_t kS3Port = 9878;

struct MonitorAnswer {
  unsigned status = 200;
  std::string body;
  std::string type;
};

struct Options {
  MasterList master;
  Endpoint listen{"127.0.0.1", kRpcPort};
  Endpoint data{"127.0.0.1", kDataPort};
  Endpoint http{"127.0.0.1", kHttpPort};
  std::string host;  // by which clients and other gateways reach this one
  std::string ip;    // its address
  std::vector<std::string> allowed_hosts;
  bool behind_tls_proxy = false;
  std::string user;  // that announces the gateway to the master
  std::vector<std::string> groups;

  std::string credentials;  // a directory; empty: nobody is authenticated
  // With credentials, the only unauthenticated clients and users of Hadoop RPC and the data transfer protocol.
  std::vector<Network> hadoop_networks;
  std::vector<std::string> hadoop_users;
  Protection hadoop_protection = Protection::kPrivacy;  // the lowest that RPC accepts
  bool hadoop_clear_requests = false;                   // admits clients that never wrap their requests
  bool secure() const { return !credentials.empty(); }

  GssAcceptor* kerberos = nullptr;                 // null without a keytab; outlives the gateway
  std::shared_ptr<const NameRules> auth_to_local;  // null: no rules

  Endpoint s3 = {};            // without a host, S3 is not served
  std::string s3_root = "/";   // the directory of the buckets; only the root ends in '/'
  std::string s3_domain = {};  // in lower case; empty: no virtual hosts
  std::vector<Network> s3_proxies = {};
  bool s3_public = true;
  // Set if the network has a certificate for the S3 port: the name that clients should use, and all that it has.
  std::string s3_host = {};
  std::vector<std::string> s3_names = {};

  bool trash = true;
  bool sync_on_close = true;
  size_t max_connections = 4096;
  size_t max_streams = 4096;
  uint64_t memory_budget = uint64_t{4} << 30;
  Nanos idle_timeout = 8min;
  AuditOptions audit = {};
  std::vector<std::string> self_encrypting = {};  // see ExamineDirectory
  Nanos operation_timeout = 90s;
  Nanos drain_timeout = 20s;       // systemd and Kubernetes kill a process 30 s after SIGTERM
  Nanos client_patience = 500ms;   // see WaitingClient
  bool hashes_on_threads = false;  // see background_md5.h

  // The groups of a user, the primary one first; empty if the user is unknown. May block.
  std::function<std::vector<std::string>(const std::string& user)> groups_of;
  // Answers /metrics and /healthz.
  std::function<Task<MonitorAnswer>(std::string path)> monitor;
};

}  // namespace picket::gateway
