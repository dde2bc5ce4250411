// Which boot of its machine the process runs in, as the kernel says.
#pragma once

#include <string>

#include "common/env/fs.h"

namespace picket::cs {

inline constexpr size_t kMachineBootMax = 64;  // characters; Linux has 36

// Another one after each loss of power, and on each machine. "" when the kernel does not tell.
Task<std::string> ReadMachineBoot(Fs* fs);

}  // namespace picket::cs
