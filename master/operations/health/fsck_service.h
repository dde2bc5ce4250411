// FSCK: how the files of a tree are, page by page; and the one repair that loses something (fsck.proto).
//
// 1. An answer is bounded in bytes and in time; what is left goes on behind its cursor. Between two steps others run.
//    Files in the trash are named only when it is asked for. After a tree comes what only snapshots of it show, by the
//    paths there: first what was moved out of it, then the chunks that have no file any more. What the tree's files
//    hold as well is looked at once.
// 2. What is said of a chunk is one look at the tables; what is said of a tree is no snapshot.
// 3. A file is given up only while a chunk of it is LOST, judged in the batch that moves it to the trash: neither in
//    safe mode, nor while a server is away that may have the chunk, unless an operator has named that server as gone,
//    nor while the chunk may be among the replicas that wait for `admin adopt`.
// Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/safe_mode.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/tree_walk.h"
#include "master/metadata/txn/change.h"
#include "master/operations/health/health_view.h"
#include "master/operations/health/quarantine_search.h"
#include "master/operations/health/snapshot_finder.h"
#include "master/writing/files/session_table.h"
#include "master/writing/files/trash.h"
#include "master/writing/recovery/recovery.h"
#include "proto/fsck.pb.h"

namespace picket {

class FsckService {
 public:
  FsckService(Env& env, Changes changes, MetaStore& store, Namespace& names, SessionTable& sessions, ChunkTable& chunks,
              Trash& trash, const Recoverer& recoverer, const ChunkView& view, const HealthView& health,
              QuarantineSearch& search, const SafeMode& safe_mode)
      : env_(env),
        changes_(changes),
        store_(store),
        names_(names),
        sessions_(sessions),
        chunks_(chunks),
        trash_(trash),
        recoverer_(recoverer),
        view_(view),
        health_(health),
        search_(search),
        safe_mode_(safe_mode) {}

  // Before server->Start.
  void Register(RpcServer* server);

  static constexpr size_t kStep = 256;                // chunks of a file that are read at once
  static constexpr size_t kMaxAnswerBytes = 1 << 20;  // and one step more
  static constexpr Nanos kMaxTime = 2s;               // of one answer
  static constexpr int kMaxFound = 10'000;            // chunks that one request looks for in quarantine
  static constexpr int kMaxSetAside = 5 * kMaxFound;  // replicas in its response

 private:
  struct Page;  // one answer in the making
  Task<Result<proto::FsckResponse>> Serve(proto::FsckRequest request, Deadline deadline);
  Task<Result<proto::FsckResponse>> Look(proto::FsckRequest request, Deadline deadline);
  // These three return false if the answer is full before their end. Without `last`, the cursor is ignored.
  Task<Result<bool>> LookAtTree(Page* page, Resolved top, proto::FsckCursor cursor, std::optional<Path> last);
  Task<Result<bool>> LookAtItem(Page* page, TreeWalk* walk, TreeWalk::Item item, bool is_top);
  Task<Result<bool>> LookAtMovedOut(Page* page, Path top, proto::FsckCursor cursor);
  bool MayList(const Page& page, const Entry& directory) const;
  // Goes on with the chunks of a file (in a snapshot: as_of) from `index` on; false: the answer is full before its end.
  Task<Result<bool>> LookAtFile(Page* page, proto::FsckFile file, uint64_t as_of, uint64_t index);
  // At least one, and then until the step is full. Returns the index to go on with; nothing: that was all.
  Result<std::optional<uint64_t>> LookAtChunks(Page* page, proto::FsckFile* file, uint64_t as_of, uint64_t index) const;
  Status LookAtChunk(Page* page, proto::FsckFile* file, const ChunkRow& row, bool in_snapshot) const;
  // A file whose old content only snapshots show, by its paths there.
  using KeptFile = std::map<std::string, proto::FsckFile>;
  // Goes on behind the cursor until the answer is full, or that was all.
  Task<Status> LookAtKept(Page* page, Path top, proto::FsckCursor cursor);
  Task<Status> LookAtKeptChunk(Page* page, const SnapshotFinder::Scope* scope, SnapshotFinder::Kept kept,
                               KeptFile* file) const;
  void JudgeSession(const Entry& entry, Page* page, proto::FsckFile* file) const;
  Task<Result<proto::FsckResponse>> Find(proto::FsckRequest request, Deadline deadline);
  Result<bool> BelongsTo(ChunkId id, const record::Chunk& record, InodeId file) const;
  Result<proto::FsckResponse> GiveUp(const proto::FsckRequest& request, Batch* batch);

  Env& env_;
  Changes changes_;
  MetaStore& store_;
  Namespace& names_;
  SessionTable& sessions_;
  ChunkTable& chunks_;
  Trash& trash_;
  const Recoverer& recoverer_;
  const ChunkView& view_;
  const HealthView& health_;
  QuarantineSearch& search_;
  const SafeMode& safe_mode_;
};

}  // namespace picket
