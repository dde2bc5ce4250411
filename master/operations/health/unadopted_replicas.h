// The replicas without a record that wait for `admin adopt` or `admin discard` after a restore. A fragment or a decoded
// copy among them may be all that is left of a missing chunk, which is therefore not lost (I380).
//
// 1. Only `admin adopt` finds out which chunk such a replica belongs to. Here, each may belong to any chunk that can be
//    large enough to be coded.
// 2. They are found by a walk over all locations, which advances while somebody asks. Its result holds until a server
//    completes a report that the walk has not seen. Without a result, any chunk may be among them.
// 3. A master whose metadata was never restored or adopted, and that has not lost history, has none, and makes no walk.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "common/env/env.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/txn/serving.h"

namespace picket {

class UnadoptedReplicas {
 public:
  UnadoptedReplicas(Env& env, MetaStore& store, const Serving& serving, const ChunkTable& chunks,
                    const LocationMap& locations, const ServerTable& servers, const ChunkView& view)
      : env_(env),
        store_(store),
        serving_(serving),
        chunks_(chunks),
        locations_(locations),
        servers_(servers),
        view_(view) {}

  // Takes one step of the walk if one is due. True: the result is up to date.
  Result<bool> Advance();
  // Advances until then, but for at most kPatience.
  Task<Status> Refresh();

  // Replicas on the servers in `gone` do not count.
  bool MayInclude(const record::Chunk& chunk, const std::set<ServerId>& gone) const;
  // Of the last walk, on servers that were not dead.
  uint64_t count() const { return last_ ? last_->count : 0; }

  static constexpr size_t kStep = 256;  // chunks between two turns
  static constexpr Nanos kPatience = 1s;
  static constexpr int kRests = 4;  // the pause between walks, in multiples of the work that one took

 private:
  struct Survey {
    std::map<ServerId, uint64_t> sessions;  // of the servers that had reported when it began
    std::set<ServerId> holders;             // of fragments, or of replicas that may be decoded copies
    uint64_t count = 0;
    ChunkId after;
    Nanos work{};
  };
  bool WasRestored() const;
  bool HasSeenAllReports(const Survey& survey) const;
  Status Add(ChunkId chunk, Survey* survey) const;

  Env& env_;
  MetaStore& store_;
  const Serving& serving_;
  const ChunkTable& chunks_;
  const LocationMap& locations_;
  const ServerTable& servers_;
  const ChunkView& view_;
  std::optional<Survey> running_;
  std::optional<Survey> last_;
  Mono next_;  // no walk begins before, while `last_` holds
};

}  // namespace picket
