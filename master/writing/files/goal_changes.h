// Brings a file's new goal to its chunks, whose records bear it too: repair and the removal of excess go by those.
//
// 1. The batch that changes the file's goal adds a row here; each later batch takes a bounded number of chunks and
// moves
//    the row on, or removes it after the last one. A crash anywhere goes on from there.
// 2. A chunk that is open, or on its way there, may be written with the goal that it had when that began. So the row
//    stays until a look at the end of the file finds none.
// 3. The row also stays at the first chunk that copies share and want at another goal (sharing_files.h).
// 4. Steps go round all rows, so a file that waits, or a large one, holds up no other.
// Runs on the master's executor.
#pragma once

#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/state/attention.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/writing/files/session_table.h"
#include "master/writing/files/sharing_files.h"

namespace picket {

class GoalChanges {
 public:
  GoalChanges(Env& env, MetaStore& store, const Namespace& names, const SessionTable& sessions, ChunkTable& chunks,
              Attention& attention, MakeWritableFn make_writable = {})
      : env_(env),
        store_(store),
        names_(names),
        sessions_(sessions),
        chunks_(chunks),
        attention_(attention),
        sharing_(env, names, chunks, std::move(make_writable)),
        added_(env) {}

  // The file's goal becomes another one in this batch.
  void Add(Batch* batch, InodeId file);
  void AddTasks(TaskRunner* tasks);
  // One step; durable on return.
  StepResult Take(DutyHandle duty);

  static constexpr size_t kMaxChunksPerStep = 512;
  static constexpr size_t kMaxFilesPerStep = 64;
  static constexpr size_t kMaxSharersPerStep = 2048;

 private:
  struct Work {
    Batch batch;
    std::map<ChunkId, uint32_t> goals;  // that the batch sets
    size_t chunks_left = 0;
    size_t sharers_read = 0;  // see SharingFiles::Agree
  };
  StepResult Advance(const TaskContext& task);
  // Reads what the next step will (MetaStore::Preload).
  void TouchRows() const;
  Status TakeFile(const MetaRow& row, Work* work);
  // False if the chunk keeps another goal, for the other files that share it.
  Result<bool> TakeChunk(const Entry& file, ChunkRow chunk, Work* work);

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  const SessionTable& sessions_;
  ChunkTable& chunks_;
  Attention& attention_;
  SharingFiles sharing_;
  std::map<InodeId, uint64_t> resume_at_;  // the next index of files whose row stays at a shared chunk
  std::string after_;                      // the last row of this round
  bool again_ = false;                     // the next round has work to do at once
  Signal added_;
};

}  // namespace picket
