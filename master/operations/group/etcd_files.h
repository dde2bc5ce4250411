// The subdirectory `etcd` of a master whose etcd member Picket manages.
//
// etcd admits every certificate of its CA, so that CA is not the cluster's and certifies only masters. etcd reads the
// CA once, and its own certificate at every handshake (pkg/transport/listener.go), so a renewal needs no restart.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/security/pki.h"

namespace picket {

struct EtcdFiles {
  explicit EtcdFiles(const std::string& master_dir) : dir(master_dir + "/etcd") {}

  std::string dir;
  std::string authority = dir + "/authority.pem";  // the CA with its key
  std::string trusted = dir + "/ca.pem";
  std::string identity = dir + "/member.pem";  // of both the member and its master
  std::string endpoints = dir + "/endpoints";
  std::string environment = dir + "/etcd.env";  // etcd's settings
};

struct EtcdMemberSettings {
  std::string name;
  std::string data_dir;
  Endpoint client;
  Endpoint peer;
  std::string listen_host;
  std::string initial_cluster;
  std::string new_cluster_token;  // empty: it joins an existing cluster
  uint64_t quota = 0;
};

inline std::string EtcdUrl(const Endpoint& at) { return "https://" + at.ToString(); }

// These three are durable on return.
Task<Status> SaveEtcdAuthority(Env* env, EtcdFiles files, pki::Authority authority);
Task<Status> SaveEtcdEndpoints(Env* env, EtcdFiles files, std::vector<Endpoint> endpoints);
// Renews the member's certificate, and saves the endpoints, including its own, and its settings. In existing settings,
// replaces only the member's name, addresses, data directory and initial cluster.
Task<Status> SaveEtcdMember(Env* env, EtcdFiles files, std::vector<Endpoint> endpoints, EtcdMemberSettings settings);

// What SaveEtcdMember would replace. kInvalidArgument if an edit has left a URL that it does not understand.
Task<Result<EtcdMemberSettings>> ReadEtcdSettings(Env* env, EtcdFiles files);

// Returns the key and the certificate, after replacing one that is missing, due, or not for this host and CA.
Task<Result<std::string>> RenewEtcdIdentity(Env* env, EtcdFiles files, std::string host, Nanos lifetime);
// Keeps the file and `credentials` renewed.
Task<> KeepEtcdIdentity(Env* env, EtcdFiles files, std::string host, Nanos lifetime,
                        std::shared_ptr<TlsCredentials> credentials);

}  // namespace picket
