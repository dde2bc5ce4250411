// Verified bytes of a replica or a chunk, from a block boundary on.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "common/env/buffer.h"

namespace picket::cs {

// What was read to get some bytes.
struct InputCost {
  void Add(const InputCost& other) {
    bytes += other.bytes;
    remote_bytes += other.remote_bytes;
    remote_reads += other.remote_reads;
    client_bytes_per_second = std::max(client_bytes_per_second, other.client_bytes_per_second);
  }

  uint64_t bytes = 0;
  uint64_t remote_bytes = 0;
  uint32_t remote_reads = 0;
  uint64_t client_bytes_per_second = 0;  // at the busiest source
};

struct Blocks {
  Buffer bytes;
  std::vector<uint32_t> crcs;  // of each block, the last one as far as it goes
  InputCost cost;
};

// What a replica that may be damaged has on its disk: some of its bytes, or its CRC table.
struct Unverified {
  Buffer bytes;
  std::vector<uint32_t> table;
  uint32_t digest = 0;       // that it was sealed with
  bool read_failed = false;  // and the replica is not marked corrupt, so a later read may give more
  InputCost cost;
};

}  // namespace picket::cs
