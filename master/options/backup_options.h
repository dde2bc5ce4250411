// The settings of scheduled metadata backups.
#pragma once

#include <cstdint>
#include <string>

#include "common/env/env.h"

namespace picket {

struct BackupOptions {
  std::string dir = {};  // empty: no backups are scheduled
  Nanos interval = 6h;
  int64_t keep = 8;
};

}  // namespace picket
