// Zeros written ahead of a file's end leave a sync no new length to write. They double what the disk writes: they pay
// for a writer that keeps syncing a few bytes.
#pragma once

#include <cstdint>

namespace picket::cs {

inline constexpr uint64_t kSmallSync = 32 << 10;
inline constexpr uint64_t kZerosAhead = 256 << 10;

}  // namespace picket::cs
