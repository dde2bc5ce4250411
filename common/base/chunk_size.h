// The chunk sizes that a file can have. std only.
#pragma once

#include <cstdint>

namespace picket {

// Whole MiB, up to 1 GiB. Servers of releases up to 0.3.0 accept only the powers of two among them.
constexpr bool ValidChunkSize(uint64_t size) {
  constexpr uint64_t kUnit = uint64_t{1} << 20;
  return size >= kUnit && size <= 1024 * kUnit && size % kUnit == 0;
}

}  // namespace picket
