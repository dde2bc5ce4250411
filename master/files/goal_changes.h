// Brings a file's new goal to its chunks, whose records bear it too: repair and the removal of excess go by those.
//
// 1. The batch that changes the file's goal adds a row here; each later batch takes a bounded number of chunks and moves
//    the row on, or removes it after the last one. A crash anywhere goes on from there.
// 2. A chunk that is open, or on its way there, may be written with the goal that it had when that began. So the row
//    stays until a look at the end of the file finds none.
// 3. A file that shares chunks with copies gets its own, since the others keep their goal.
// Runs on the master's executor.
#pragma once

#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/attention.h"
#include "master/chunks/chunk_table.h"
#include "master/files/session_table.h"
#include "master/namespace/namespace.h"
#include "master/txn/serving.h"

namespace picket {

class GoalChanges {
 public:
  GoalChanges(Env& env, MetaStore& store, const Serving& serving, const Namespace& names, const SessionTable& sessions,
              ChunkTable& chunks, Attention& attention, UnshareFile unshare = {})
      : env_(env),
        store_(store),
        serving_(serving),
        names_(names),
        sessions_(sessions),
        chunks_(chunks),
        attention_(attention),
        unshare_(std::move(unshare)),
        added_(env) {}

  // The file's goal becomes another one in this batch.
  void Add(Batch* batch, InodeId file);
  // Runs as long as the master may change something and its store is well.
  Task<> Run();
  // What one step came to. Durable on return.
  // kWaits: only files are left whose last chunk is open, or whose shared chunks cannot be copied now.
  enum class Step { kNothing, kWorked, kWaits };
  Task<Result<Step>> Take();

  static constexpr size_t kMaxChunksPerStep = 512;

 private:
  Env& env_;
  MetaStore& store_;
  const Serving& serving_;
  const Namespace& names_;
  const SessionTable& sessions_;
  ChunkTable& chunks_;
  Attention& attention_;
  const UnshareFile unshare_;  // without: no file shares a chunk
  Signal added_;
};

}  // namespace picket
