// Fills in BUILD_FRAGMENT commands from the master's tables.
// Runs on the master's executor.
#pragma once

#include <vector>

#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_view.h"
#include "proto/fragments.pb.h"

namespace picket {

// REQUIRES, here and below: record.has_coding(). During a conversion, pass a copy of the record with the planned
// coding.
proto::CodedChunk CodedChunkOf(ChunkId chunk, const record::Chunk& record);

// A command with `of` and the inputs: every whole replica and fragment that counts and whose server is not dead. A
// fragment counts only once its digest is in the coding and its replica is in the LocationMap. The servers in
// `preferred` come first, in that order (begin with the target); then live servers, and data before parity.
proto::BuildFragmentRequest BuildRequestFor(const ChunkView& view, const ServerTable& servers, ChunkId chunk,
                                            const record::Chunk& record, const std::vector<ServerId>& preferred);

// Makes the fragment with this index the output, and takes it out of the inputs.
void SetFragmentOutput(proto::BuildFragmentRequest* request, const record::Chunk& record, uint32_t index);

}  // namespace picket
