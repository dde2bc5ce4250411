// COMMIT_SEAL: the writer has sealed every member of a chunk; its length and digest become durable, the
// members are dropped, and with `close` the file is closed in the same batch.
//
// 1. Accepted only at minted == current == the writer's version, from a holder of the file's session, naming
//    exactly the members (D9, D10); all of it checked inside the batch (F8).
// 2. Of several appenders each may commit the seal of the chunk that is full: the same content again, at the
//    same version, is success and changes nothing.
// 3. Never below the length of an earlier seal.
// 4. Of a chunk that was reserved and put whole there is no record yet: it is made here, as the first of its file, if
//    the reservation stands and every member may still be one.
// Runs on the master's executor.
#pragma once

#include "common/env/env.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/open_files.h"
#include "master/writing/files/session_table.h"
#include "master/writing/leases/attempt.h"
#include "master/writing/write/reserved_chunks.h"
#include "proto/client_master.pb.h"

namespace picket {

class CommitSeal {
 public:
  CommitSeal(Env& env, Changes changes, Namespace& names, SessionTable& sessions, OpenFiles& files, ChunkTable& chunks,
             Attempts& attempts, ReservedChunks& reserved, ServerTable& servers, LocationMap& locations,
             LeaseTable& leases)
      : env_(env),
        changes_(changes),
        names_(names),
        sessions_(sessions),
        files_(files),
        chunks_(chunks),
        attempts_(attempts),
        reserved_(reserved),
        servers_(servers),
        locations_(locations),
        leases_(leases) {}

  // kStaleVersion, kSuperseded (an attempt is newer than what was committed; a reservation does not stand), kConflict
  // (not the members, sealed with other content, a close while others hold the file), kIntegrity (below an earlier
  // seal), kInvalidArgument (length), kQuotaExceeded (of a reserved chunk).
  Task<Result<proto::CommitSealResponse>> Run(proto::CommitSealRequest request);
  // The same for a seal by the master: the chunk becomes suspended (chunk_suspender.h). Durable on return.
  Task<Status> Suspend(DutyHandle duty, proto::CommitSealRequest request);

  // ---- its steps, for a chunk that gets its file with them (whole_files.h)
  // Of a chunk that was put whole: every member has it, and may still be one.
  Status CheckPut(const proto::CommitSealRequest& request, const record::Chunk& reserved) const;
  // The sealed record into `batch`; the caller puts `file`.
  void Seal(Batch* batch, const proto::CommitSealRequest& request, const record::Chunk& before, record::Inode* file) const;
  // In the turn that stages it. Otherwise fsck and the status would find a sealed chunk without replicas.
  void NoteSealed(const proto::CommitSealRequest& request, const record::Chunk& before);
  // When that batch is durable.
  void Committed(const proto::CommitSealRequest& request, record::Chunk before, bool put);

 private:
  struct Before {
    record::Chunk record;
    bool sealed = false;  // with this very content, by another holder
    bool made = false;    // by this request: it was put whole
  };
  Result<Before> Check(const proto::CommitSealRequest& request) const;
  Result<Before> CheckReserved(const proto::CommitSealRequest& request, const ChunkWriter& writer) const;
  Status CheckMembersAndLength(const proto::CommitSealRequest& request, const record::Chunk& record) const;
  Result<proto::CommitSealResponse> Change(const proto::CommitSealRequest& request, const Before& before, Batch* batch);

  Env& env_;
  const Changes changes_;
  Namespace& names_;
  SessionTable& sessions_;
  OpenFiles& files_;
  ChunkTable& chunks_;
  Attempts& attempts_;
  ReservedChunks& reserved_;
  ServerTable& servers_;
  LocationMap& locations_;
  LeaseTable& leases_;
};

}  // namespace picket
