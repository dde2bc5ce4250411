// What has no file any more, because only snapshots show it (snapshots.h): those chunks, and where each is to be read,
// a path below ".snapshot". Pure reading, for operators: it looks through the images of files' chunks, in steps. Runs
// on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "common/env/step_pacer.h"
#include "master/metadata/namespace/namespace.h"

namespace picket {

class SnapshotFinder {
 public:
  SnapshotFinder(Env& env, MetaStore& store, const Namespace& names) : env_(env), store_(store), names_(names) {}

  // In the oldest snapshot that shows it; "": in none, or it was not found by the deadline.
  Task<Result<std::string>> Find(ChunkId chunk, Mono deadline) const;
  // The same for several chunks, in one walk. Those without a path are left out.
  Task<Result<std::map<ChunkId, std::string>>> FindAll(std::set<ChunkId> chunks, Mono deadline) const;

  // A place in a file, as snapshots of revisions from `from` to below `until` show it, if there are any.
  struct Kept {
    ChunkId chunk;  // it may have become another's by now: whoever asks looks at its record
    InodeId file;
    uint64_t index = 0;
    uint64_t from = 0;
    uint64_t until = 0;
    std::string key;  // with which Next goes on behind it
  };
  // In the order of files and places, at most kStep of them behind `after`, which moves on; it is empty at the
  // beginning, and once that was all.
  Result<std::vector<Kept>> Next(std::string* after) const;

  // Where places are looked for. A file may have to be tried in each snapshot under each name, so that is paced.
  struct Scope {
    Path top;
    std::set<uint64_t> snapshots;  // that are read within `top`, by revision; they may be removed meanwhile
    StepPacer* pacer = nullptr;
  };
  Task<Result<Scope>> ScopeOf(Path top, StepPacer* pacer) const;

  struct Place {
    Path path;
    Entry entry;
  };
  // Of its file, in the oldest such snapshot that shows it within `top`.
  Task<Result<std::optional<Place>>> PlaceOf(Kept kept, const Scope* scope) const;

  // What was moved out of a tree, or is deleted but not purged yet, still has its chunks, so Next does not give them.
  // Looks at the one removed name behind `after`, which moves on; it is BeforeMovedOut() at the beginning, and empty
  // once that was all. If the file or directory exists outside `top`, returns its path in the newest snapshot that
  // shows it within `top`.
  Task<Result<std::optional<Path>>> NextMovedOut(std::string* after, const Scope* scope) const;
  static std::string BeforeMovedOut();
  // Whether an entry of a snapshot is still in the same directory, under the same name.
  Result<bool> IsInPlace(const Entry& then) const;

  static constexpr size_t kStep = 256;  // images looked at between two turns

 private:
  Task<Result<std::optional<Place>>> PlaceIn(InodeId id, uint64_t as_of, const Scope* scope) const;

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
};

}  // namespace picket
