// The state of scheduled metadata backups.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/env/env.h"
#include "master/options/backup_options.h"

namespace picket {

// In the master's directory since format 7: the Unix time, in nanoseconds, of the last backup that a client took or
// that the directory was restored from, as a decimal number. Only the cluster's status depends on it.
inline constexpr std::string_view kLastBackupFile = "last_backup";

// Times are of the wall clock; 0 means never.
struct BackupStatus {
  BackupOptions options;
  int64_t last_success_ns = 0;  // when the newest complete backup in the directory was taken
  std::string failure = {};     // the cause and the next step; empty unless the last attempt failed
};

}  // namespace picket
