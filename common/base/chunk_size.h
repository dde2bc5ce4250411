// The chunk sizes that a file can have. std only.
#pragma once

#include <cstdint>

namespace picket {

// Whole MiB, up to 1 GiB.
constexpr bool ValidChunkSize(uint64_t size) {
  constexpr uint64_t kUnit = uint64_t{1} << 20;
  return size >= kUnit && size <= 1024 * kUnit && size % kUnit == 0;
}

}  // namespace picket
