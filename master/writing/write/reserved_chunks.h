// Chunks that writers of new files may put whole (docs/protocol/writes.md, "Small files"): id, first version and members are promised
// with CREATE's answer, and nothing of them is on the disk before the file is closed.
//
// 1. A reservation stands as long as the write session that it was made for: whoever takes the file over, and the next
//    master, know of none. So what is put late can never get into a file. One for a whole file (whole_files.h) has no
//    session: it stands for kWholeStands for each MiB, longer while a member is congested, and until it is taken.
// 2. While it stands, the chunk's replicas are no orphans.
// 3. There are hardly more than those that stand: each new one has kLookedAt others looked at.
// Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "common/env/env.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/file_layout.h"
#include "master/writing/files/session_table.h"
#include "master/writing/leases/attempt.h"
#include "master/writing/leases/lease_giver.h"
#include "master/writing/write/put_backlog.h"
#include "proto/client_master.pb.h"

namespace picket {

class ReservedChunks {
 public:
  ReservedChunks(Env& env, SessionTable& sessions, ChunkTable& chunks, ServerTable& servers, LeaseGiver& giver,
                 uint32_t min_write_replicas)
      : env_(env), sessions_(sessions), chunks_(chunks), servers_(servers), giver_(giver),
        min_write_replicas_(min_write_replicas) {}

  // The first chunk of the new file `created`, for its writer. Nothing when the session is over, or fewer servers are
  // fit than the file's goal says: then the writer adds a chunk, which waits for them.
  std::optional<proto::WriteGrant> Reserve(const proto::CreateResponse& created, ClientId holder,
                                           const std::string& user = {}) {
    return Reserve(created.status(), Generation(created.generation()), holder, "", user);
  }
  std::optional<proto::WriteGrant> Reserve(const proto::FileStatus& file, Generation generation, ClientId holder,
                                           const std::string& preferred_host, const std::string& user = {});
  // The record that the chunk begins with when it is committed, open and with its members. Nothing: no reservation of
  // this writer stands for it.
  std::optional<record::Chunk> Find(const ChunkWriter& writer) const;
  // Where the last file of a batch went. The next one with that layout goes there too, so that one request puts both.
  struct Placed {
    FileLayout layout;
    std::vector<ServerId> members;
    uint64_t bytes = 0;  // of the files that went there
  };
  // Of files that share their members. A slow server that is chosen gets that much at once.
  static constexpr uint64_t kSharedBytes = 256 << 10;
  // The same two for a file that does not exist yet, and gets its id here. What is taken, or asked for too late, is
  // reserved no more. Only the same holder and `user` (see ChunkWriter) can take it. If the request accepts it, the
  // file gets as few as min_write_replicas members when no more servers are available.
  // One without expected_bytes is a spare, which may never be used. It is no backlog, and has only half of the room.
  std::optional<proto::WriteGrant> ReserveWhole(Namespace* names, const proto::CreateRequest& request, FileLayout layout,
                                                const std::string& user, Placed* last);
  std::optional<record::Chunk> TakeWhole(ChunkId chunk, ClientId holder, const std::string& user = {});
  bool Stands(ChunkId chunk) const;

  static constexpr Nanos kWholeStands = 60s;
  static constexpr size_t kMostForWhole = 1 << 14;  // with so many of any kind there is none for a whole file
  static constexpr int kLookedAt = 2;

 private:
  struct Reserved {
    ChunkWriter writer;
    record::Chunk record;
    std::optional<PutBacklog::Put> whole;
    mutable bool expired = false;  // somebody has relied on that, so it is final
  };
  // None when too few are fit.
  std::vector<ServerId> Members(FileLayout layout, const std::string& preferred_host = "") const;
  std::vector<ServerId> MembersOfWhole(FileLayout layout, const proto::CreateRequest& request) const;
  // The most that a writer may put on these servers (I1230).
  uint64_t PutLimit(FileLayout layout, const std::vector<ServerId>& members) const;
  proto::WriteGrant Keep(ChunkWriter writer, FileLayout layout, const std::vector<ServerId>& members,
                         std::optional<PutBacklog::Put> whole);
  std::map<ChunkId, Reserved>::iterator Forget(std::map<ChunkId, Reserved>::iterator it);
  bool Stands(const Reserved& reserved) const;
  bool Stands(const ChunkWriter& writer) const;
  void ForgetSome();

  Env& env_;
  SessionTable& sessions_;
  ChunkTable& chunks_;
  ServerTable& servers_;
  LeaseGiver& giver_;
  const uint32_t min_write_replicas_;
  std::map<ChunkId, Reserved> reserved_;
  ChunkId looked_at_;
  PutBacklog backlog_;
};

}  // namespace picket
