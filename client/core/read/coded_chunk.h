// What differs when the chunk that a client reads is erasure-coded (docs/protocol/erasure-coding.md). Every holder of a
// fragment answers for the whole chunk, but only one stores a given piece; the others fetch or decode it. Pure.
#pragma once

#include <cstdint>

#include "client/core/session/location_cache.h"
#include "common/base/error.h"

namespace picket {

// Whether that server can send the byte at `offset` from its own disk. True of every whole replica.
bool StoresPiece(const ChunkPlace& chunk, const ReplicaPlace& replica, uint64_t offset);

// A server may have several fragments, or a fragment and a whole replica. Keeps the entry that is best for `offset`.
void KeepOneEntryPerServer(ChunkPlace* chunk, uint64_t offset);

// The holder could not get enough good fragments from the others, which says nothing against the holder itself.
inline bool IsAboutOtherFragments(const Error& error) {
  return error.detail == ErrorDetail::kTooFewFragments || error.detail == ErrorDetail::kDecodeMismatch;
}

}  // namespace picket
