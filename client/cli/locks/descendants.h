// The processes below this one, as /proc shows them.
#pragma once

#include <sys/types.h>

#include <vector>

namespace picket::cli {

// Those that have not ended, parents before their children; without `spared` and what is below them.
std::vector<pid_t> Descendants(const std::vector<pid_t>& spared);

}  // namespace picket::cli
