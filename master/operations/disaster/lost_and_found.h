// Makes files in /lost+found of chunks that belong to no file (I458).
//
// Replicas do not know their place in a file. The chunks of one file are therefore joined in the order in which they
// were made, which is right for a file that was written from its beginning to its end. A chunk that is not full ends a
// file. Runs on the master's executor.
#pragma once

#include <string>
#include <vector>

#include "common/env/step_pacer.h"
#include "master/operations/disaster/recordless_chunks.h"

namespace picket {

class LostAndFound {
 public:
  struct Tables {
    MetaStore& store;
    Namespace& names;
    ChunkAdopter& adopter;
    FragmentAdopter& fragments;
    uint32_t replication;
  };
  explicit LostAndFound(Tables tables) : t_(tables) {}

  // The chunks of each file to be made.
  static Task<std::vector<std::vector<ChunkId>>> GroupIntoFiles(const RecordlessChunks* chunks, StepPacer* pacer);
  // Returns the file's path. `ids` is one of those groups. A long file is visible before it is complete.
  Task<Result<Path>> MakeFile(const Actor* actor, std::vector<ChunkId> ids, const RecordlessChunks* chunks,
                              StepPacer* pacer);
  // The record of a chunk at that place; not `possible` if its replicas cannot be used.
  Adoption Plan(ChunkId id, const RecordlessChunk& chunk, InodeId file, uint64_t index) const;

 private:
  Result<Entry> Directory(const Actor* actor);
  Status CheckNotDeleted(InodeId file) const;
  Result<Entry> NewFile(const Actor* actor, std::string name, uint64_t chunk_size);

  const Tables t_;
};

}  // namespace picket
