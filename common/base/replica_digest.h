// A hash of what a chunkserver reports of one replica. The sum over many replicas lets a chunkserver and a master find
// out whether they know the same. It is part of the protocol, and must not change.
#pragma once

#include <cstdint>

#include "common/base/ids.h"
#include "common/base/rng.h"

namespace picket {

// `replica` has the members version, generation, instance, state and digest.
template <class Replica>
constexpr uint64_t ReplicaDigest(ChunkId chunk, const Replica& replica, uint64_t length) {
  uint64_t hash = 0;
  for (const uint64_t field : {chunk.value, replica.version.value, replica.generation.value, replica.instance.value,
                               length, (uint64_t{replica.digest} << 8U) | static_cast<uint8_t>(replica.state)}) {
    hash = Rng(hash ^ field).Next();
  }
  return hash;
}

}  // namespace picket
