// SNAPSHOT: takes, lists, compares, renames and removes snapshots of a directory or a file (snapshot.proto).
//
//   files in recovery, and open chunks of sessions past their soft limit: recovered, while other writers go on
//     → hold: writers in the tree get no grant, while their open chunks are suspended (chunk_suspender.h)
//     → one batch: the snapshot and the answer, judged in one go with that no chunk in the tree can change
//
// 1. Everything that was acknowledged to a writer before that batch is in the snapshot, and nothing that it sends later.
// 2. What overwrites a file, and has no name yet, is not in the tree.
// 3. The hold lasts at most kHeldAtMost. After that, or a crash, there is no snapshot and the writers go on.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/snapshots/changed_names.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/session_table.h"
#include "master/writing/recovery/recovery.h"
#include "master/writing/service/writer_search.h"
#include "master/writing/write/chunk_suspender.h"
#include "proto/snapshot.pb.h"

namespace picket {

class SnapshotService {
 public:
  using Recover = std::function<Task<Result<Entry>>(Recoverer::Ask)>;
  // Without a suspender, every file with an open chunk is recovered.
  SnapshotService(Env& env, MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions,
                  Recover recover, size_t limit, ChunkSuspender* suspender = nullptr);

  // Before server->Start.
  void Register(RpcServer* server);

  // kWaitingFor at the deadline: a file below it cannot be closed yet; the same request waits on.
  // kNotEnoughReplicas: an open chunk was not sealed within kHeldAtMost.
  Task<Result<proto::SnapshotResponse>> Run(proto::SnapshotRequest request, Mono deadline);

  // Of the snapshots in the cluster.
  size_t limit() const { return limit_; }

  // For snapshot_scheduler.h.
  using ScheduleHandler = std::function<Task<Result<proto::SnapshotResponse>>(proto::SnapshotRequest)>;
  void ServeSchedulesWith(ScheduleHandler handler) { schedules_ = std::move(handler); }
  Task<Status> TakeScheduled(DutyHandle duty, ScheduleTable::Key schedule);
  Task<Status> RemoveScheduled(DutyHandle duty, std::vector<uint64_t> revisions);

  static constexpr size_t kSettledAtOnce = 64;  // files
  static constexpr Nanos kHeldAtMost = 10s;

 private:
  // The files in a tree whose content may change without the master.
  struct Writers {
    std::vector<InodeId> to_recover;
    std::vector<InodeId> to_suspend;
    std::vector<std::pair<InodeId, uint64_t>> empty_chunks;  // by index; these need nothing more
    bool resuming = false;  // one has not got over the previous snapshot yet
    bool searching = false;  // the search needs further steps, and nothing is known yet
  };
  // The rounds of taking one snapshot.
  struct Taking {
    proto::Caller caller;
    Mono begun;
    Mono until;
    std::shared_ptr<void> hold = {};
    bool ran_out_of_time = false;
    std::shared_ptr<WriterSearch> search = {};
    std::shared_ptr<Mutation> mutation = {};  // null for a schedule
  };
  Task<Result<proto::SnapshotResponse>> Create(proto::SnapshotRequest request, Mono deadline);
  bool MayTakeNow(const Writers& writers, const Taking& taking) const;
  // Lets the search go on or a writer resume, or recovers or suspends the files.
  Task<Status> SettleWriters(record::Snapshot wanted, Writers writers, Taking* taking);
  bool YieldsToWriter(const Writers& writers, const Taking& taking) const;
  Result<record::Snapshot> WantedBySchedule(const ScheduleTable::Key& key) const;
  // What is to be taken, checked.
  Result<record::Snapshot> Wanted(const proto::SnapshotRequest& request) const;
  bool MustRecover(const SessionTable::Session& session) const;
  bool IsResuming(InodeId file) const { return suspender_ != nullptr && suspender_->IsResuming(file); }
  std::shared_ptr<WriterSearch> BeginSearch();
  // Takes one step of the search.
  Result<Writers> WritersIn(const record::Snapshot& wanted, Taking* taking);
  void AddWriter(InodeId file, Writers* writers) const;
  // Recovers or suspends the file, unless `*all` is an error already. Stores its failure there.
  Task<> Settle(InodeId file, std::string name, const Taking* taking, Status* all);
  Result<proto::SnapshotResponse> Add(record::Snapshot wanted, const Writers& writers, Batch* batch);
  // The revision of the snapshot that the request names, if its caller may remove or rename it.
  Result<uint64_t> FindOwned(const proto::SnapshotRequest& request) const;
  Result<proto::SnapshotResponse> Change(const proto::SnapshotRequest& request, Batch* batch);
  Result<proto::SnapshotResponse> Read(const proto::SnapshotRequest& request) const;
  Task<Result<proto::SnapshotResponse>> List(proto::SnapshotRequest request) const;
  // The path of the snapshot's directory, if a list of `top` includes the snapshot.
  Result<std::optional<Path>> ListedAt(const record::Snapshot& snapshot, const proto::Caller& caller,
                                       const Path& top) const;

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  SessionTable& sessions_;
  const Recover recover_;
  const size_t limit_;
  ChunkSuspender* const suspender_;
  ChangeFinder changed_names_;
  ScheduleHandler schedules_;
  std::vector<std::weak_ptr<WriterSearch>> searches_;
};

}  // namespace picket
