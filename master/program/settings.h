// The configuration file and the flags of a running master.
#pragma once

#include <string>
#include <vector>

#include "common/env/posix/process/os_user.h"
#include "master/options/master_options.h"
#include "master/program/etcd_settings.h"

namespace picket {

// What the file and the flags set, where MasterOptions has another type.
struct MasterSettings {
  MasterOptions options;
  int64_t default_replication = 3;
  int64_t min_write_replicas = 2;
  int64_t repair_max_clones = 10'000;
  int64_t repair_max_clones_per_server = 64;
  int64_t coding_max_conversions = 16;
  int64_t coding_max_conversions_per_server = 2;
  Endpoint http;
  std::string encryption = "optional";
  EtcdSettings etcd;

  MasterOptions ToOptions() const {
    MasterOptions out = options;
    out.superuser = OsUser();
    out.requires_encryption = encryption == "required";
    out.group = etcd.Into(out.group);
    out.default_replication = static_cast<uint32_t>(default_replication);
    out.min_write_replicas = static_cast<uint32_t>(min_write_replicas);
    out.repair_max_clones = static_cast<uint64_t>(repair_max_clones);
    out.repair_max_clones_per_server = static_cast<uint64_t>(repair_max_clones_per_server);
    out.coding_max_conversions = static_cast<uint64_t>(coding_max_conversions);
    out.coding_max_conversions_per_server = static_cast<uint64_t>(coding_max_conversions_per_server);
    return out;
  }
};

void Bind(Config* config, MasterSettings* s);
// The errors are the combinations that Master::Start would refuse, reported here with their values.
Status CheckSettings(const Config& config, const MasterSettings& s, std::vector<std::string>* warnings);

}  // namespace picket
