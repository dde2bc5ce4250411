// What the commands on a stopped master share.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/identity/cluster_secret.h"
#include "common/identity/data_dir.h"
#include "master/metadata/store/meta_store.h"
#include "master/operations/group/group_file.h"
#include "master/options/group_options.h"
#include "master/options/master_options.h"

namespace picket {

// The locked directory of a stopped master, and its database.
struct StoppedMaster {
  StoppedMaster(Env& e, GroupOptions o, DataDir d, ClusterSecret s)
      : env(e), options(std::move(o)), dir(std::move(d)), secret(std::move(s)), store(e, {dir.Path(kMetadataDir)}) {}

  Task<Status> WriteGroupFile(const GroupFile& file) {
    group = file;
    return WriteFileAtomic(&env.fs(), dir.Path(kGroupFile), FormatGroupFile(file));
  }

  // Identifies this directory in the head of a group that it has closed.
  std::string closer() const { return std::to_string(dir.identity().created_ns); }

  Env& env;
  const GroupOptions options;
  DataDir dir;
  const ClusterSecret secret;
  MetaStore store;
  std::optional<GroupFile> group;
};

// Changes nothing. kConflict while the master runs.
Task<Result<std::unique_ptr<StoppedMaster>>> OpenStopped(Env* env, std::string path, GroupOptions options);
// Recovers the database as a start would.
Task<Status> OpenStore(StoppedMaster* m);

}  // namespace picket
