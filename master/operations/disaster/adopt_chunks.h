// The part of ADOPT that puts whole replicas into files.
//
// 1. A snapshot never gets newer bytes. It is given a chunk of its own with the old length and digest, which is missing
//    until a copy is found (I457).
// 2. A chunk that became shorter was truncated, so its file ends there.
// 3. Open replicas leave the file in lease recovery, which finds their common content.
// Each change is staged without a wait. A long tail goes first, from its end, so a crash leaves a prefix of the old
// content and the adoption can be repeated.
// In all parts of ADOPT, a null `actor` means a dry run; what only changes something requires one.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "master/chunks/servers/lease_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/actor.h"
#include "master/operations/disaster/adopt_plan.h"
#include "master/writing/files/session_table.h"
#include "proto/quarantine.pb.h"

namespace picket {

class ChunkAdopter {
 public:
  struct Tables {
    MetaStore& store;
    Namespace& names;
    SessionTable& sessions;
    ChunkTable& chunks;
    LocationMap& locations;
    LeaseTable& leases;
    const ChunkView& view;
  };
  static constexpr size_t kItemsPerChunk = 4;  // what Adopt or Place costs a StepPacer
  static constexpr size_t kMaxNotes = 50;

  ChunkAdopter(Env& env, Tables tables) : env_(env), t_(tables) {}

  std::vector<Replica> AheadOf(ChunkId chunk, const record::Chunk* record) const;
  // One line of a response for each replica, without the action.
  Result<std::vector<proto::AdoptResponse::Item>> Describe(ChunkId chunk, const record::Chunk* record,
                                                           const std::vector<Replica>& replicas) const;
  // Adopts the chunk's replicas that are ahead of its record, and adds their lines. True if there were any to adopt.
  Task<Result<bool>> Adopt(ChunkId chunk, const Actor* actor, proto::AdoptResponse* response);
  // Puts the chunk at the place that its record names, in place of the one that is there.
  Status Place(const Actor* actor, ChunkId chunk, const record::Chunk& record);
  // For a chunk that was deleted after the restored metadata. If the one before it in its file was written since, the
  // file was truncated, and it ends there now, so that it is no mix of old and new content. Returns whether it does.
  Result<bool> EndBefore(const ChunkRow& deleted, const ChunkRow& previous, const Actor* actor);
  // To be awaited just before Place or EndBefore: removes most of the chunks that those would remove in one step.
  // `last` gives the chunk that is to end its file, if any. It is asked before each batch, and after the last wait.
  Task<Status> ShortenTail(const Actor* actor, std::function<std::optional<record::Chunk>()> last);
  // The planned record, if it is shorter than the one at the chunk's place.
  std::optional<record::Chunk> IfShorter(ChunkId chunk, record::Chunk planned) const;
  // For replicas without a record whose content exists elsewhere, or that have none.
  Status Release(const Actor* actor, ChunkId chunk, record::Chunk record);
  // One sentence for each file that has got newer content since the last call, up to kMaxNotes.
  std::vector<std::string> TakeNotes() { return std::exchange(notes_, {}); }

 private:
  Result<bool> AdoptNow(ChunkId chunk, const Actor* actor, proto::AdoptResponse* response);
  Status PlaceIn(Batch* batch, ChunkId chunk, const record::Chunk& record);
  // The file's rights may have been narrowed before the content was written, so it is left to its owner (I457).
  Status NoteNewerContent(Batch* batch, Entry* file);
  // Whether a restore is under way that has brought back every change of which a chunkserver has heard.
  Result<bool> HasAllMetadata() const;
  Status KeepForSnapshots(Batch* batch, const record::Chunk& before);
  Status CutAfter(Batch* batch, const record::Chunk& last, Entry* file);
  void Reopen(Batch* batch, ChunkId chunk, Entry* file);

  Env& env_;
  const Tables t_;
  std::vector<std::string> notes_;
};

}  // namespace picket
