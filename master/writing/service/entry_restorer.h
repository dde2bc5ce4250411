// RESTORE_ENTRY (snapshot.proto): creates a file or a directory with what a snapshot shows of another one.
//
// 1. It removes and replaces nothing. The client moves what is in the way to the trash.
// 2. The caller must be allowed to read the source. Only a superuser creates entries for other users (I800).
// 3. A chunk that a write session may reopen is not shared: its snapshots get a copy of their own first (I801).
// 4. A copy joins the family of its source, so that quotas count them once (I1040).
// 5. A request with `check` changes nothing. It lets the client find out first whether a whole tree can be restored.
// Runs on the master's executor.
#pragma once

#include <utility>
#include <vector>

#include "common/rpc/server.h"
#include "master/chunks/state/chunk_reading.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/goal_changes.h"
#include "proto/snapshot.pb.h"

namespace picket {

class EntryRestorer {
 public:
  EntryRestorer(Changes changes, Namespace& names, SessionTable& sessions, const ChunkTable& chunks, GoalChanges& goals,
                MakeWritableFn make_writable)
      : changes_(changes),
        names_(names),
        sessions_(sessions),
        chunks_(chunks),
        goals_(goals),
        make_writable_(std::move(make_writable)) {}

  // Before server->Start.
  void Register(RpcServer* server);

 private:
  using Request = proto::RestoreEntryRequest;
  using Response = proto::RestoreEntryResponse;
  // The chunks that one request adds to a file.
  struct Portion {
    std::vector<CheckedChunk> chunks;
    uint64_t bytes = 0;
    bool last = true;
    std::vector<ChunkRow> in_use;  // by a write session
  };

  Task<Result<Response>> Serve(Request request, Mono deadline);
  Result<Response> Restore(const Request& request, Batch* batch, Portion* portion);
  Result<Entry> SourceOf(const Request& request, const std::string& path) const;
  Result<Response> Check(const Request& request) const;
  // Whether the client could move it to the trash.
  Status CheckRemoval(const Request& request) const;
  // Whether the member would have left its quotas before the restore needs its room.
  Result<bool> IsReplaced(InodeId member, Subtree* replaced) const;
  // Whether restoring the source would give `present` nothing that it lacks.
  Result<bool> IsUnchangedCopy(const Entry& present, const Entry& source) const;
  // Returns the directory of the new entry.
  Result<Entry> CheckCreation(const Request& request, const Entry& source) const;
  // The family that a copy of the source joins, pruned if it is full.
  Result<RestoredCopies::Family> FamilyToJoin(const RestoredCopies::Family& family) const;
  static QuotaLimits::Restoration RestorationOf(const Entry& source, const Portion& portion);
  Result<Response> Create(const Request& request, const Entry& source, const Resolved& at, Batch* batch,
                          Portion* portion);
  Result<Response> Extend(const Request& request, const Entry& source, const Resolved& at, Batch* batch,
                          Portion* portion);
  Result<Response> ResetDirectory(const Request& request, const Entry& source, const Resolved& at, Batch* batch);
  // kWaitingFor if some are in use.
  Status ReadPortion(const Entry& source, uint64_t first_index, Portion* portion) const;
  void AddPortion(const Entry& source, const Portion& portion, Batch* batch, Entry* file);

  const Changes changes_;
  Namespace& names_;
  SessionTable& sessions_;
  const ChunkTable& chunks_;
  GoalChanges& goals_;
  const MakeWritableFn make_writable_;
};

}  // namespace picket
