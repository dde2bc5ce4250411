// After a restore, an older replica without a record may hold data that the restored metadata lacks, so it is never
// collected (I57). A chunk from then therefore leaves its versions behind when it is deleted. If a server or disk that
// was away brings a replica back, they prove that it is an orphan. Newer chunks leave nothing.
#pragma once

#include <optional>

#include "master/metadata/store/meta_store.h"
#include "proto/records.pb.h"

namespace picket {

// In the batch that removes the record.
void NoteDeletion(const MetaStore& store, Batch* batch, ChunkId id, const record::Chunk& garbage);
// A garbage record with those versions. Nothing if it cannot be read.
std::optional<record::Chunk> DeletedRecordOf(MetaStore& store, ChunkId id);

}  // namespace picket
