// `picket-master move`: gives a stopped master another address (docs/protocol/group.md). Both steps return what to
// tell the operator, and can be repeated after a crash. Neither changes the master's configuration file.
#pragma once

#include <string>

#include "master/options/group_options.h"

namespace picket {

struct MasterMove {
  std::string dir;
  Endpoint from;
  Endpoint to;
  std::string etcd_listen = {};  // empty: the host of `to`
};

// Refuses an address that belongs or belonged to another master of the group. If Picket manages etcd, then gives the
// member's certificate and settings the new address. REQUIRES: that member is stopped.
Task<Result<std::string>> PrepareMove(Env* env, MasterMove move, GroupOptions options);

// Tells etcd, the group and the chunkservers. Each line of the result after the first names chunkservers that could not
// be told. REQUIRES: PrepareMove, and that the etcd member has been started since.
Task<Result<std::string>> FinishMove(Env* env, MasterMove move, GroupOptions options);

}  // namespace picket
