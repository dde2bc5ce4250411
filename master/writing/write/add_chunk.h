// ADD_CHUNK: a new chunk of a file that is being written, open, with a primary lease.
//
//   place → CREATE_REPLICA on each, in parallel → one synced batch {record, members, place in the file,
//   answer} → lease → answer
//
// 1. Replicas are created durably first; a crash before the batch leaves orphans, never ambiguity. What a
//    refusal leaves behind becomes garbage.
// 2. The writer, the place and that no other chunk is open are checked inside the batch too: a chunk may not
//    hang on a file that was closed or taken over in the meantime (F8).
// 3. The answer is part of the batch: a retry gets the same chunk.
// 4. A place may be anywhere: what lies between chunks, and behind a short one, is a hole and reads as zeros.
//    Appenders of records make no holes.
// 5. A place whose chunk is open already is answered with that chunk: the present grant to the appenders of a
//    shared session, who ask one after the other; a new one to an exclusive writer that lost its answer.
// 6. Making a replica syncs files and directories, on all servers at once: who is much slower at it than the others has
//    its replica, and new chunks avoid it for a while (HDFS-16348). Slowness takes nobody out of a set.
// Runs on the master's executor.
#pragma once

#include <memory>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/rpc/deadline.h"
#include "master/chunks/servers/known_servers.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/metadata/txn/serving.h"
#include "master/writing/files/session_table.h"
#include "master/writing/leases/attempt.h"
#include "master/writing/leases/grant.h"
#include "master/writing/leases/lease_giver.h"
#include "master/writing/leases/standing_grant.h"
#include "proto/client_master.pb.h"

namespace picket {

class ChunkSuspender;

class AddChunk {
 public:
  struct Options {
    uint32_t min_write_replicas = 2;
    Nanos order_timeout = 5s;
    std::function<void()> on_full = [] {};  // a chunk was refused because the cluster is full
    ChunkSuspender* suspender = nullptr;
  };
  AddChunk(Env& env, MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions, ChunkTable& chunks,
           ServerTable& servers, LocationMap& locations, Orders& orders, LeaseGiver& giver, Granter& granter,
           StandingGrants& standing, const Serving& serving, const KnownServers& known, Options options);

  // kConflict (another chunk is open, the place is taken by a sealed one, a hole between records),
  // kInvalidArgument (beyond kMaxFileBytes), kQuotaExceeded, kNotEnoughReplicas naming the live servers, and the refusals of
  // SessionTable::CheckWriter, Serving and Granter.
  Task<Result<proto::WriteGrant>> Run(proto::AddChunkRequest request, Deadline deadline);
  // The error has retry_after_ms while space is being freed, and until each server has sent one more heartbeat.
  Status CheckNotFull(const Entry& file);

  static constexpr uint64_t kMaxFileBytes = uint64_t{1} << 60;
  static constexpr Nanos kFelt = 200ms;   // a slow server takes at least so much longer than the median
  // Deleted files or snapshots have not given their space back yet.
  bool IsFreeingSpace() const;
  // What that is judged by.
  const ChunkTable& chunks() const { return chunks_; }
  const LocationMap& locations() const { return locations_; }

 private:
  struct Created {
    ServerId server;
    Incarnation incarnation;
    InstanceId instance;
    Mono received;
  };
  struct Replicas {
    std::vector<Created> created;
    std::vector<ServerId> tried;
    size_t ordered = 0;  // so many orders may have left
    std::string failures;  // for the message
  };

  struct Spot {
    Entry file;
    ChunkId present;  // is open there; none: free
  };
  // Where the chunk goes, if this writer may add it now.
  Result<Spot> Check(const proto::AddChunkRequest& request) const;
  // A record appender that has seen a chunk sealed never returns to it, and one that has reopened it since may never
  // seal it. So the master does. REQUIRES: the file's turn.
  Task<> SealReopened(proto::AddChunkRequest request, Mono deadline);
  Task<Result<proto::WriteGrant>> Make(Mutation* mutation, proto::AddChunkRequest request, Entry file, Deadline deadline);
  // Of a chunk that exists; remembered as the answer.
  Task<Result<proto::WriteGrant>> GrantAgain(Mutation* mutation, proto::AddChunkRequest request, ChunkId chunk,
                                             std::string reason, Mono deadline);
  std::vector<ServerId> Choose(const Entry& file, const std::vector<ServerId>& exclude, size_t count,
                               const std::vector<Created>& present, const std::string& preferred_host) const;
  // Soon after the start: for those still to register, before fewer replicas are made than asked.
  Task<> AwaitServers(Entry file, Mono deadline);
  Task<Replicas> CreateReplicas(Attempt attempt, Entry file, std::vector<ServerId> exclude, std::string preferred_host,
                                ProgressReport progress);
  Task<Result<Created>> CreateOne(Attempt attempt, Entry file, ServerId server, ProgressReport progress);
  // Of servers that were asked at `begun`, whoever took much longer than most.
  void NoteSlow(const std::vector<ServerId>& targets, const std::vector<Result<Created>>& results, Mono begun);
  Result<proto::WriteGrant> AddToFile(const proto::AddChunkRequest& request, const Attempt& attempt,
                                      const std::vector<Created>& created, Batch* batch);
  // What was or may yet be created without getting into a file is garbage.
  Task<> Discard(Attempt attempt, record::Chunk record, size_t ordered);
  void NoteReplicas(const Attempt& attempt, const std::vector<Created>& created);
  Error NotEnough(const Entry& file, const Replicas& replicas) const;
  // ClusterFull, once the known servers have had the time to register.
  std::optional<Error> Full(const Entry& file) const;

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  SessionTable& sessions_;
  ChunkTable& chunks_;
  ServerTable& servers_;
  LocationMap& locations_;
  Orders& orders_;
  LeaseGiver& giver_;
  Granter& granter_;
  StandingGrants& standing_;
  const Serving& serving_;
  const KnownServers& known_;
  const Options options_;
  std::map<InodeId, Mono> full_since_;  // the files that were refused in the last few seconds
};

}  // namespace picket
