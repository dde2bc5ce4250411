// Decides which chunks of a file a mirror has to send, given an earlier file that both clusters have. Pure.
//
// A chunk is kept only if it is the very chunk that the source's earlier file had. Equal digests would not prove equal
// bytes: they are CRC32Cs, and all pages that end with their own CRC32C have the same one.
#pragma once

#include <cstdint>
#include <vector>

#include "client/cli/engine/copy/local_file.h"
#include "picket/client.h"

namespace picket::cli {

using ChunkList = std::vector<client::ChunkInfo>;  // in the order of indices

struct PatchPlan {
  uint64_t keep_bytes = 0;      // the earlier copy is first cut to this length; 0: it is of no use
  std::vector<ByteRange> send;  // in order
};

// `earlier` is in the source's cluster, and `copy` is its copy. REQUIRES: all three files have that chunk size.
PatchPlan PlanPatch(const ChunkList& wanted, const ChunkList& earlier, const ChunkList& copy, uint64_t chunk_size);

}  // namespace picket::cli
