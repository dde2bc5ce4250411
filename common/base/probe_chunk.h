// The chunks of test writes. They belong to no file, and their IDs are of an epoch that no master reaches. A
// chunkserver stores one like any other, but never reports, counts or indexes it, and removes it without a tombstone
// (I830). std only.
#pragma once

#include <chrono>
#include <cstdint>

#include "common/base/ids.h"

namespace picket {

inline constexpr uint64_t kProbeEpoch = 0xffff'fffe;
// A chunkserver may discard an older one unasked.
inline constexpr std::chrono::minutes kProbeChunkLifetime{2};
// Its share of a disk.
inline constexpr char kProbeAccount[] = "(probe)";

constexpr ChunkId ProbeChunk(uint32_t number) { return ChunkId(kProbeEpoch << 32U | number); }
constexpr bool IsProbeChunk(ChunkId chunk) { return chunk.value >> 32U == kProbeEpoch; }

}  // namespace picket
