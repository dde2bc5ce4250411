// The state of the metadata archive, for `picket cluster status`.
#pragma once

#include <string>
#include <vector>

#include "common/base/ids.h"

namespace picket {

struct ArchiveStatus {
  std::string summary;
  std::string problem;                 // empty if there is none
  std::vector<ServerId> servers = {};  // whose copies are up to date
};

}  // namespace picket
