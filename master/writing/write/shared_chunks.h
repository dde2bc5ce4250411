// Counts the references to chunks that copies share (docs/protocol/writes.md).
//
// 1. A chunk is shared from its first copy until it becomes garbage, and never changes in that time
//    (ChunkTable::CheckOwn). It has the same index in each of its files, except in the parts of an upload.
// 2. Its row in keys::kShares counts the places in files and the snapshot images that name it.
// 3. Whoever gives up a reference calls ChunkTable::TurnToGarbage, as for any chunk. This class sees each batch as a
//    whole, after Snapshots has, and takes that back unless it was the last reference.
// 4. Its record names the file that it was written for, or kKeptInode once that file has let go of it.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "master/chunks/state/chunk_reading.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

class SharedChunks {
 public:
  SharedChunks(Env& env, MetaStore& store, const ChunkTable& chunks);
  SharedChunks(const SharedChunks&) = delete;

  // Makes them the chunks of the new file too. At most once a batch.
  static void Share(Batch* batch, const std::vector<CheckedChunk>& chunks, InodeId file);
  // The same for the chunk of a part, which gets `index` in the new file. Its record names that file from now on.
  static void ShareAndHandOver(Batch* batch, const ChunkTable& table, const CheckedChunk& chunk, InodeId file,
                               uint64_t index);
  // Whether no write, recovery or change of the factor is unfinished, in a file with that replication factor.
  static bool IsSettled(const record::Chunk& record, uint32_t replication);
  Env& env() const { return env_; }

 private:
  void Settle(Batch* batch) const;
  // `removed`: the keys of the places that the batch removes.
  Status SettleChunk(Batch* batch, ChunkId chunk, int64_t lost, const std::set<std::string>& removed) const;

  Env& env_;
  MetaStore& store_;
  const ChunkTable& chunks_;
};

}  // namespace picket
