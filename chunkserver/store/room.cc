#include "chunkserver/store/room.h"

namespace picket::cs {

std::optional<size_t> PickDisk(const std::vector<uint64_t>& free, uint64_t needed, uint64_t random) {
  // In MiB, so that no sum overflows; one that fits weighs something.
  const auto weight = [needed](uint64_t bytes) { return bytes < needed ? 0 : (bytes >> 20) + 1; };
  uint64_t sum = 0;
  for (uint64_t bytes : free) sum += weight(bytes);
  if (sum == 0) return std::nullopt;
  uint64_t at = random % sum;
  for (size_t i = 0;; ++i) {
    if (at < weight(free[i])) return i;
    at -= weight(free[i]);
  }
}

}  // namespace picket::cs
