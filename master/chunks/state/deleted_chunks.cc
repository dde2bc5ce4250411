#include "master/chunks/state/deleted_chunks.h"

#include "common/base/mutation.h"
#include "master/chunks/state/replica_judge.h"
#include "master/metadata/store/keys.h"

namespace picket {

void NoteDeletion(const MetaStore& store, Batch* batch, ChunkId id, const record::Chunk& garbage) {
  const Version first(static_cast<uint32_t>(id.value >> 32), 1);  // a stale replica may be as old as the ID
  if (!IsAheadWithoutRecord(store.activations(), first) || PICKET_MUTANT(deleted_after_restore)) return;
  record::Chunk versions;
  versions.set_minted(garbage.minted());
  versions.set_current(garbage.current());
  batch->Put(keys::DeletedChunk(id), versions);
}

std::optional<record::Chunk> DeletedRecordOf(MetaStore& store, ChunkId id) {
  return store.GetAs<record::Chunk>(keys::DeletedChunk(id)).value_or(std::nullopt);
}

}  // namespace picket
