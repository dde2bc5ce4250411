// CONCAT: the chunks of the sources move to the end of the target, in one batch; no byte is copied, and the
// sources cease to exist. What a reader of the target sees is its old end and all of theirs, or neither.
//
// 1. All are closed files, named once, of one chunk size and replication; the target and every source but the
//    last end at a chunk boundary. A refusal names the file that breaks a rule, and the rule.
// 2. A chunk keeps its id, versions and replicas; its record names the target from then on.
// Runs on the master's executor.
#pragma once

#include <map>
#include <vector>

#include "common/rpc/server.h"
#include "master/chunks/state/chunk_reading.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/open_files.h"
#include "master/writing/files/purge_queue.h"
#include "master/writing/files/session_table.h"
#include "proto/client_master.pb.h"

namespace picket {

class Concat {
 public:
  Concat(Env& env, Changes changes, Namespace& names, SessionTable& sessions, OpenFiles& files, PurgeQueue& purge,
         ChunkTable& chunks, MakeWritableFn make_writable = {})
      : env_(env),
        changes_(changes),
        names_(names),
        sessions_(sessions),
        files_(files),
        purge_(purge),
        chunks_(chunks),
        make_writable_(std::move(make_writable)),
        watch_(chunks) {}

  // Before server->Start.
  void Register(RpcServer* server);

  static constexpr size_t kMaxChunks = 10'000;   // that move in one batch
  static constexpr size_t kMaxSources = 1'000;

 private:
  struct Source {
    Path path;
    Entry entry;
    std::vector<ChunkRow> chunks;
  };
  using Sharing = std::map<InodeId, std::vector<ChunkRow>>;  // the chunks that sources share with copies
  // A request that has passed all checks.
  struct Plan {
    Path target_path;
    Entry target;
    std::vector<Source> sources;
    std::vector<Entry> directories;  // of the sources
    Sharing sharing;
    Status unshared;                 // the refusal while there are any
  };
  // A source that shares chunks with copies gets its own first, unless the request is refused for another reason.
  Task<Result<proto::ConcatResponse>> Run(proto::ConcatRequest request, Mono deadline);
  // The request must outlive the call.
  Task<> ReadSources(const proto::ConcatRequest& request, ChunkReading* reading) const;
  Result<Plan> Check(const proto::ConcatRequest& request, ChunkReading* reading) const;
  // Fills `sharing` if only that is in the way.
  Result<proto::ConcatResponse> Change(const proto::ConcatRequest& request, ChunkReading* reading, Batch* batch,
                                       Sharing* sharing);
  // A closed file outside the trash.
  Result<Entry> File(const Resolved& at) const;
  Status CheckSource(const Path& path, const Entry& source, const Path& target_path, const Entry& target) const;

  Env& env_;
  const Changes changes_;
  Namespace& names_;
  SessionTable& sessions_;
  OpenFiles& files_;
  PurgeQueue& purge_;
  ChunkTable& chunks_;
  const MakeWritableFn make_writable_;  // without: no file shares a chunk
  ChunkWatch watch_;
};

}  // namespace picket
