// The part of ADOPT that concerns copies. Decoding gives a file a chunk with a new ID, and the old chunk is then
// deleted. A write gives a snapshot such a copy. A backup from before that names only the old chunk.
//
// 1. A chunk without a record is taken for a copy of a missing chunk if generation, length and digest are equal.
// 2. The missing chunk gets replicas from that copy, under its own ID, so no metadata changes. Repair rebuilds its
//    fragments if it is coded.
// 3. If several missing chunks match, only those that the operator names are restored.
// 4. The copy is not discarded while a chunk that matches is missing (I380). Afterwards it is garbage.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/store/chunk_content.h"
#include "master/operations/disaster/adopt_chunks.h"
#include "master/writing/write/chunk_copier.h"
#include "proto/fragments.pb.h"

namespace picket {

class CopyAdopter {
 public:
  struct Match {
    ChunkRow copy;  // with the record that it would have
    std::vector<ChunkRow> missing;
  };

  CopyAdopter(Env& env, const ChunkTable& chunks, const LocationMap& locations, const ChunkView& view,
              ChunkCopier& copier, ChunkAdopter& adopter)
      : env_(env), chunks_(chunks), locations_(locations), view_(view), copier_(copier), adopter_(adopter) {}

  // Before Find. Scans all chunk records if there are `ids`, unless it is not the `first_page` and an
  // earlier page did so.
  Task<Status> Prepare(std::vector<ChunkId> ids, bool first_page);
  // Frees what Prepare has found. REQUIRES: nobody is between Prepare and Find, which would then miss a copy (I380).
  Task<> Clear();
  // For a replica that is ahead. `header`: null unless it is a fragment.
  Result<std::optional<Match>> Find(ChunkId id, const Result<proto::CodedChunk>* header) const;
  // Returns the action for the operator; the error says why nothing was restored. `named`: the request's chunks.
  Task<Result<std::string>> Restore(Match match, std::set<uint64_t> named, const Actor* actor);

  static constexpr size_t kStep = 256;

 private:
  bool IsMissing(const ChunkRow& chunk) const;
  std::optional<ChunkRow> CopyIn(ChunkId id, const Result<proto::CodedChunk>* header) const;

  Env& env_;
  const ChunkTable& chunks_;
  const LocationMap& locations_;
  const ChunkView& view_;
  ChunkCopier& copier_;
  ChunkAdopter& adopter_;
  std::multimap<ChunkContent, ChunkId> missing_;  // as of the last scan; smaller than the locations that they lack
  bool scanned_ = false;                          // since the last first page
};

}  // namespace picket
