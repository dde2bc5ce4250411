// What a sealed chunk has in common with its copies, which have other IDs and versions.
#pragma once

#include <cstdint>
#include <tuple>

#include "proto/records.pb.h"

namespace picket {

// Generation, length and digest. The digest alone has too few bits for the chunks of a whole cluster.
using ChunkContent = std::tuple<uint64_t, uint64_t, uint32_t>;

inline ChunkContent ContentOf(const record::Chunk& record) {
  return {record.generation(), record.length(), record.digest()};
}

}  // namespace picket
