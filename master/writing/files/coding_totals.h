// The coded part of files, for SUMMARY and the reports. Runs on the master's executor.
#pragma once

#include "common/env/env.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/namespace/namespace.h"
#include "proto/common.pb.h"

namespace picket {

// Does nothing unless the chunk is coded.
void AddCodedChunk(const record::Chunk& chunk, uint32_t replication, proto::CodingTotals* totals);
// Adds the file's coded chunks, in bounded steps. The file may be in a snapshot.
Task<Status> AddCodedChunks(Env* env, const ChunkTable* chunks, Entry file, proto::CodingTotals* totals);

}  // namespace picket
