// What follows from the record of a coded chunk (docs/protocol/erasure-coding.md). Pure.
#pragma once

#include <cstdint>

#include "common/base/erasure/code.h"
#include "common/base/ids.h"
#include "proto/records.pb.h"

namespace picket {

// A fragment has a record like a chunk, but belongs to no file. Whoever counts or lists chunks skips it.
inline bool IsFragment(const record::Chunk& record) { return record.fragment_of() != 0; }

// REQUIRES, here and below: record.has_coding().
inline ErasureCode CodeOf(const record::Chunk& record) { return ErasureCode::From(record.coding().code()); }

// The entry with this index, wherever it is in the list. REQUIRES: there is one.
const proto::Coding::Fragment& FragmentOf(const record::Chunk& record, uint32_t index);

// The record of that fragment of `chunk`, as it is stored.
record::Chunk FragmentRecord(ChunkId chunk, const record::Chunk& record, uint32_t index);

}  // namespace picket
