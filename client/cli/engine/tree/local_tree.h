// Local trees as the source of a copy. Symbolic links are followed or copied only on request, and other special files
// never: the rest is reported as skipped.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/engine/copy/local_file.h"
#include "client/cli/engine/copy/plan.h"

namespace picket::cli {

struct LocalRoot {
  std::string source;
  std::string target;
};

struct LocalWalkOptions {
  bool follow = false;
  bool may_follow = true;  // the command has -L
  bool owners = false;     // items get the names of their owners and groups
  uint32_t replication = 0;
  bool links = false;  // symbolic links are copied
};

Walk LocalWalk(std::vector<LocalRoot> roots, const LocalWalkOptions& options);

PlannedItem ItemOf(const LocalStatus& status, std::string source, std::string target, bool owners);

}  // namespace picket::cli
