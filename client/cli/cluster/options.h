// What the operator asks of `picket cluster create`, `join` and `restore`.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "client/cli/launch/restore_source.h"

namespace picket::cli::setup {

struct SetupOptions {
  std::string root;  // empty: the real system, with systemd
  std::string address;
  std::vector<std::string> roles;
  std::vector<std::string> disks;
  std::string rack;
  std::vector<std::string> names;  // further names of a gateway
  std::string superuser;           // empty: not given
  std::string ca;
  std::string etcd;
  std::string etcd_ca;
  std::string etcd_identity;
  // etcd's own ports, 2379 and 2380, are taken by the service that Debian's package starts.
  std::map<std::string, uint16_t> ports = {{"master", 7400},    {"chunkserver", 7401},  {"etcd", 7402},
                                           {"etcd-peer", 7403}, {"master-http", 9400},  {"chunkserver-http", 9401},
                                           {"gateway", 8020},   {"gateway-data", 9866}, {"gateway-http", 9870},
                                           {"gateway-s3", 9878}};
  std::map<std::string, std::map<std::string, std::string>> settings;  // by role and key, as typed
  RestoreSource restore;
  uint32_t timeout_ms = 180'000;
  bool dry_run = false;
};

}  // namespace picket::cli::setup
