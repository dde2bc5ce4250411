// Gives back what was kept for snapshots that have been removed: images that no snapshot needs any more, and the chunks
// that they name, which become garbage in the same batch.
//
// 1. Bounded steps, each one durable batch. A removal leaves a mark that stays until all images have been looked at
//    after it: a crash anywhere means that they are looked at again.
// 2. Whether an image is needed is judged in the batch that removes it, by the snapshots that there are then.
// 3. The same pass recounts what the remaining images retain (retained_usage.h), after what restored copies share
//    with them (restored_usage.h).
// 4. Between its steps, and when there is no pass, it takes those of DisplacedUsage and RestoredUsage.
// 5. It also lowers the replication factors that the removed snapshots kept (snapshot_replication.h).
// Runs on the master's executor.
#pragma once

#include "common/env/env.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/writing/files/goal_changes.h"

namespace picket {

class SnapshotSweeper {
 public:
  static constexpr const char* kTaskName = "the snapshot sweep";

  SnapshotSweeper(Env& env, MetaStore& store, Namespace& names, ChunkTable& chunks, GoalChanges& goals,
                  Attention& attention)
      : env_(env),
        store_(store),
        names_(names),
        snapshots_(names.snapshots()),
        retained_(names.retained()),
        displaced_(names.quotas().displaced()),
        restored_(names.quotas().restored()),
        chunks_(chunks),
        goals_(goals),
        attention_(attention) {}

  void AddTasks(TaskRunner* tasks);
  // Looks at every image, if a snapshot has been removed or a recount is due; false otherwise. Durable on return.
  Task<Result<bool>> Sweep(const TaskContext& task);
  // The pass that is due or under way. It is behind while one pass takes long.
  Result<BackgroundTasks::Backlog> MeasureBacklog() const;

  static constexpr size_t kStep = 128;  // images looked at between two turns; fewer if there are many snapshots

 private:
  Task<Status> RecountRestored(const TaskContext& task);
  // One page of them behind `after`, which moves on; false: it was the last one. The images of one row are
  // never split between pages.
  Task<Result<bool>> Step(const TaskContext& task, std::string* after);
  // Reads what that will (MetaStore::Preload).
  void TouchRows(const std::string& after) const;
  // LinkPaths::PrepareSomeSnapshots for the file of an image.
  bool PrepareLinks(const MetaRow& image) const;
  // Has the file's chunks examined again, if this image of its inode has a higher factor than the file.
  Status ReviewFile(Batch* batch, InodeId file, const record::Row& image);
  // Lowers a chunk that only this image names to the highest factor of the snapshots that still show it.
  Status ReviewKeptChunk(Batch* batch, std::string_view image_key, ChunkId id, uint64_t from);
  StepResult Advance(const TaskContext& task);

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  Snapshots& snapshots_;
  RetainedUsage& retained_;
  DisplacedUsage& displaced_;
  RestoredUsage& restored_;
  ChunkTable& chunks_;
  GoalChanges& goals_;
  Attention& attention_;
  Mono pass_began_;     // the latest one
  uint64_t steps_ = 0;  // that have succeeded
};

}  // namespace picket
