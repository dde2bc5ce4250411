// A copy of the master's metadata in a directory on this side (docs/formats/master.md).
//
// It is there when its manifest is, which is written last, when all else is durable; an interrupted one leaves files that
// mean nothing and are removed by the next. One that is there is replaced in the same way: old or new, never neither.
// Runs on one executor.
#pragma once

#include <cstdint>
#include <string>

#include "client/core/file_system.h"
#include "common/base/error.h"
#include "common/env/env.h"

namespace picket {

struct MetadataBackup {
  std::string cluster;
  uint32_t epoch = 0;     // of the master that made it
  uint64_t revision = 0;  // of the newest change in it
  uint64_t bytes = 0;
};

// `dir` is made if it is missing; its parent must exist. replace: a backup that is there goes, if it is an older one of the
// same cluster (else kConflict). kAlreadyExists, kNotEmpty for a directory that holds anything else, kPermissionDenied for
// who is no superuser, kNotFound when the master was started again meanwhile.
Task<Result<MetadataBackup>> BackupMetadata(Env* env, FileSystemOptions options, std::string dir, bool replace);

}  // namespace picket
