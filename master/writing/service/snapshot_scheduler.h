// Takes and removes the snapshots of directories that have a schedule.
//
// 1. A snapshot is due when the newest one of the schedule is an interval of running time old (I1079), so there
//    is no other state.
// 2. An old one is removed only after a new one exists, and only if the schedule has made it.
// 3. They count towards the limit of the directory's owner (snapshot_limits.h).
// 4. Changing a schedule removes no snapshot unless that is asked for: they leave the schedule instead (I803).
// Runs on the master's executor.
#pragma once

#include <map>

#include "master/metadata/tasks/task_runner.h"
#include "master/writing/service/snapshot_service.h"

namespace picket {

class SnapshotScheduler {
 public:
  static constexpr Nanos kShortestInterval = 1s;
  static constexpr Nanos kLongestInterval = 24h * 3650;
  static constexpr uint32_t kMaxKept = 400;
  static constexpr size_t kMaxSchedulesOfOwner = 256;  // unless a superuser sets them
  static constexpr Nanos kRetryAfter = 1min;

  // It serves the actions SCHEDULE, NAMED_SCHEDULE and LIST_SCHEDULES of `snapshots`.
  SnapshotScheduler(Env& env, MetaStore& store, Changes changes, Namespace& names, SnapshotService& snapshots);

  void AddTasks(TaskRunner* tasks);
  // The schedules whose last attempt has failed.
  size_t failing() const { return failures_.size(); }

 private:
  using Key = ScheduleTable::Key;
  struct Failure {
    Error error;
    Mono retry_at;
  };
  ScheduleTable& table() const { return names_.snapshots().schedules(); }
  // The revisions of the snapshots that the schedule has made.
  const SnapshotIndex::Revisions& SnapshotsOf(const Key& key) const;
  proto::SnapshotSchedule Describe(const Key& key, const record::SnapshotSchedule& schedule, const Path& path) const;
  bool IsDue(const Key& key, const record::SnapshotSchedule& schedule) const;
  Task<Result<proto::SnapshotResponse>> Serve(proto::SnapshotRequest request);
  Result<proto::SnapshotResponse> Set(const proto::SnapshotRequest& request, Batch* batch);
  // `released` of its snapshots leave the schedule.
  Status CheckRoom(const Key& key, const record::SnapshotSchedule& wanted, size_t released,
                   const proto::Caller& caller) const;
  Task<Result<proto::SnapshotResponse>> List(proto::SnapshotRequest request) const;
  Task<Status> Pass(const TaskContext& task);
  Task<Status> Follow(const TaskContext& task, Key key, bool due);
  StepResult Step(const TaskContext& task);

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  SnapshotService& snapshots_;
  std::map<Key, Failure> failures_;
  Signal changed_;
};

}  // namespace picket
