// Takes the trees of the purge queue apart, in the background and in bounded steps: a directory hands
// its children over, a file turns its chunks to garbage, and what is empty goes. Each step is one
// durable batch, so a crash anywhere goes on from there.
#pragma once

#include <vector>

#include "master/chunks/state/chunk_table.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/writing/files/purge_queue.h"
#include "master/writing/files/session_table.h"

namespace picket {

class Reclaimer {
 public:
  Reclaimer(Env& env, MetaStore& store, Namespace& names, SessionTable& sessions, PurgeQueue& purge, ChunkTable& chunks)
      : env_(env), store_(store), names_(names), sessions_(sessions), purge_(purge), chunks_(chunks) {}

  void AddTasks(TaskRunner* tasks);
  // One step; false when the queue is empty. Durable on return.
  Task<Result<bool>> Step(DutyHandle duty);
  // What is queued, or should be by now. It is behind when that is a whole step or more.
  Result<BackgroundTasks::Backlog> MeasureBacklog() const;

  // Children, chunks and inodes of one step.
  static constexpr size_t kMaxPartsPerStep = 256;
  // Removing one name of a file rewrites all its others, so that many of them count as one more part.
  static constexpr size_t kNamesPerPart = 8;

 private:
  // What one step takes of one inode. Read first, all of it; changed after, when nothing can fail.
  struct Part {
    Entry entry;
    std::vector<ChunkRow> chunks;
    std::vector<Entry> children;
    size_t cost = 0;    // in parts, at most the limit
    bool last = false;  // nothing is left of it
  };
  // Queues files whose grace is over. Returns the time until the next one is, if any waits.
  Result<std::optional<Nanos>> QueueExpired(const TaskContext& task);
  Result<Part> Read(Entry entry, size_t limit) const;
  // Reads what the next step will (MetaStore::Preload).
  void TouchRows() const;
  void MoveHints(const Part& part);
  void Take(Batch* batch, Part part);
  StepResult Advance(const TaskContext& task);

  Env& env_;
  MetaStore& store_;
  Namespace& names_;
  SessionTable& sessions_;
  PurgeQueue& purge_;
  ChunkTable& chunks_;
  // Where the last step ended. A look from the beginning passes every row that was removed lately; one is taken before
  // anything is called empty, so these are hints only.
  std::string queue_after_;
  std::string grace_after_;
  InodeId directory_;
  std::string child_after_;
  InodeId file_;
  uint64_t next_index_ = 0;
  bool caught_up_ = false;  // the last step took all that there was
  uint64_t steps_ = 0;      // that were committed
  bool started_ = false;
  bool idle_ = false;  // the last step found the queue empty
};

}  // namespace picket
