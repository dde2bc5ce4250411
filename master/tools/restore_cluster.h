// `picket-master restore-cluster`: makes a master's directory from the newest metadata that it can reach, after all
// masters were lost (docs/protocol/group.md). The master that starts on it does the rest (restore_finisher.h).
//
// 1. Everything is read and verified before anything is written, and nothing is changed on a chunkserver.
// 2. It refuses while a master runs, and if it finds evidence of newer metadata than it can read (I454).
// 3. The new timeline and epoch are above all that it has seen. The epoch leaps, because masters may have had epochs
//    that no chunkserver knows of (I455).
#pragma once

#include <string>
#include <vector>

#include "common/env/env.h"

namespace picket {

inline constexpr uint32_t kRestoreEpochLeap = 1000;

struct ClusterRestoreOptions {
  std::string dir;     // to be made; its parent must exist
  std::string secret;  // a file
  std::string ca;      // a copy of authority.pem; empty for a cluster without TLS
  std::vector<Endpoint> chunkservers;
  std::string from;  // a backup, or empty
  bool backup_only = false;
  bool accept_loss = false;
  bool dry_run = false;
};
// Returns what to tell the operator.
Task<Result<std::string>> RestoreCluster(Env* env, ClusterRestoreOptions options);

}  // namespace picket
