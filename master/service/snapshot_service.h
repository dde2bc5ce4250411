// SNAPSHOT: takes snapshots of a directory or a file, lists and removes them (snapshot.proto).
//
//   every file below the path with an open chunk, or in recovery: its lease is revoked, it is closed (GFS §3.4)
//     → hold: no chunk is opened there, while those that were opened meanwhile are closed
//     → one batch: the snapshot and the answer, judged in one go with that nothing is open
//
// 1. A writer that had a chunk open is fenced before the snapshot is there: nothing that it sends later is in it, and
//    everything it was told to be written is. Sessions without an open chunk go on.
// 2. What overwrites a file, and has no name yet, is not in the tree and goes on too.
// 3. A crash before the batch leaves closed files and no snapshot.
// 4. A file that cannot be closed, because servers are away, stops the snapshot and no other writer: the hold is for
//    what is closed soon, and ends by itself.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <vector>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/files/session_table.h"
#include "master/namespace/namespace.h"
#include "master/recovery/recovery.h"
#include "master/txn/change.h"
#include "proto/snapshot.pb.h"

namespace picket {

class SnapshotService {
 public:
  using Recover = std::function<Task<Result<Entry>>(Recoverer::Ask)>;
  SnapshotService(Env& env, MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions,
                  Recover recover)
      : env_(env), store_(store), changes_(changes), names_(names), sessions_(sessions), recover_(std::move(recover)) {}

  // Before server->Start.
  void Register(RpcServer* server);

  // kWaitingFor at the deadline: a file below it cannot be closed yet; the same request waits on.
  Task<Result<proto::SnapshotResponse>> Run(proto::SnapshotRequest request, Mono deadline);

  static constexpr size_t kRecoveredAtOnce = 64;
  static constexpr Nanos kHeldAtMost = 3s;  // then writers go on, and all is closed once more without a hold

 private:
  Task<Result<proto::SnapshotResponse>> Create(proto::SnapshotRequest request, Mono deadline);
  // What is to be taken, checked.
  Result<record::Snapshot> Wanted(const proto::SnapshotRequest& request) const;
  // Files in the tree whose content may change without the master, at most kRecoveredAtOnce.
  Result<std::vector<InodeId>> Busy(const Path& top) const;
  Task<Status> Close(std::vector<InodeId> files, std::string name, proto::Caller caller, Mono until);
  Result<proto::SnapshotResponse> Remove(const proto::SnapshotRequest& request, Batch* batch);
  Result<proto::SnapshotResponse> List(const proto::SnapshotRequest& request) const;
  static proto::SnapshotInfo Describe(const Path& directory, const record::Snapshot& snapshot);

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  SessionTable& sessions_;
  const Recover recover_;
};

}  // namespace picket
