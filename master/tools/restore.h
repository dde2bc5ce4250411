// A master's directory made anew from a backup of its metadata.
//
// 1. Everything is verified before anything is written: the manifest against the cluster's secret, every page, every
// row.
// 2. The directory is a master's only when all of it is durable: its identity is written last. Until then, the
//    restore can be repeated.
// 3. What was written after the backup is not in it. Chunkservers notice (HISTORY_LOST), and an operator decides (F12):
//    nothing here pretends to be newer than it is.
// 4. It begins a new timeline. That fences the earlier history at each chunkserver that the restored master admits
// (I230).
#pragma once

#include <functional>
#include <map>
#include <string>

#include "common/base/error.h"
#include "common/env/env.h"
#include "master/metadata/store/backup_format.h"
#include "proto/security.pb.h"

namespace picket {

struct RestoreOptions {
  std::string from;    // a directory that `picket admin backup` made
  std::string dir;     // to be made; its parent must exist
  std::string secret;  // the cluster's, as in the old master's directory and in that of each chunkserver
};
// Returns what to tell whoever asked. kNotFound, kCorrupt, kWrongCluster, kUnsupported; kNotEmpty and kAlreadyExists as
// for a new directory. `last_step` runs when the metadata are durable, and the directory is finished only if it
// succeeds.
Task<Result<std::string>> RestoreMaster(Env* env, RestoreOptions options, std::function<Task<Status>()> last_step = {});

// The files beside the metadata, by name. `made_ns`: the time of those metadata.
std::map<std::string, std::string> FilesOfRestoredMaster(const ClusterSecret& secret, int64_t made_ns);

// Its two steps: checking a file of rows against the manifest, and writing them into a new database in `meta`.
Task<Status> VerifyBackupRows(Env* env, std::string path, BackupManifest manifest);
Task<Status> FillFromBackup(Env* env, std::string path, std::string meta, BackupManifest manifest);

}  // namespace picket
