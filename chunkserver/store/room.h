// Which disk gets one more replica.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace picket::cs {

// By chance, in proportion to what is free: disks fill evenly, and a new one does not get every writer. `free`: of
// each disk without its reserve. nullopt: none has `needed` left. `random` counts only when there is a choice.
std::optional<size_t> PickDisk(const std::vector<uint64_t>& free, uint64_t needed, uint64_t random);

}  // namespace picket::cs
