// Reads the rows of a backup, wherever it is kept, and checks them against its manifest.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/env/env.h"
#include "master/metadata/store/backup_format.h"

namespace picket {

class BackupSource {
 public:
  virtual ~BackupSource() = default;
  // The next bytes of the file of rows; empty at its end.
  virtual Task<Result<std::string>> Next() = 0;
  // REQUIRES: Next has reached the end.
  virtual Result<BackupManifest> manifest() const = 0;
  // For messages.
  virtual std::string name() const = 0;
};

// The manifest in a directory that `picket admin backup` has made. kNotFound, kCorrupt, kWrongCluster, kUnsupported.
Task<Result<BackupManifest>> LoadBackupManifest(Env* env, std::string dir, ClusterSecret secret);
Task<Result<std::unique_ptr<BackupSource>>> OpenBackupFile(Env* env, std::string path, BackupManifest manifest);

// Gives `take`, if it is set, the rows of each page. kCorrupt if a page is damaged or missing.
using TakeRows = std::function<Task<Status>(std::string rows)>;
Task<Result<BackupManifest>> ReadBackup(BackupSource* source, TakeRows take);

}  // namespace picket
