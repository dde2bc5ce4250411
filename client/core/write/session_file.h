// The file of a write session, for every kind of writer: its credentials, its outcome, and the requests that commit
// and close it. A failure is final and the first one stands.
// Runs on one executor, and must outlive its calls.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/core/session/master_client.h"
#include "client/core/session/session_keeper.h"
#include "client/core/session/session_loss.h"
#include "client/core/write/replication_warning.h"
#include "proto/data.pb.h"

namespace picket {

// What the master opened: a new file, or one that exists, to be gone on with at its end.
struct OpenedSession {
  proto::FileStatus status;
  uint64_t generation = 0;
  uint32_t soft_limit_ms = 0;
  uint32_t live_servers = 0;
  bool created = false;
  // The last chunk of a file that exists: sealed, and gone on with while it is not full.
  std::optional<proto::ChunkLocation> last_chunk;
  // The first chunk of a new file, if it may be put whole.
  std::optional<proto::WriteGrant> reserved;
  // Chunks from this index on were sealed without a sync, by whoever wrote under this session before.
  std::optional<uint64_t> durable_chunks;
  // Set if the writer checks the room itself, and the master knows of that. Its requests then say so.
  std::optional<proto::Room> room;
  uint64_t revision = 0;                       // of `room`
  std::optional<proto::NameState> name_state;  // see CreateResponse

  static OpenedSession Of(proto::CreateResponse created);
  static OpenedSession Of(proto::OpenResponse response);
};

struct WriteSessionOptions {
  std::string path;      // for messages
  bool sync = true;      // seals are durable
  int64_t mtime_ns = 0;  // at close; 0: the master's now
  Nanos patience = 90s;  // without any progress
  ServerId failed = {};  // has failed this file before its session began
  // Set for a session that is adopted on behalf of this holder. It is not renewed, and Close seals without closing.
  ClientId adopted_for = {};
  std::string preferred_host = {};  // for the first replica of new chunks
  bool resumable = false;           // see RandomWriter
  uint64_t expected_bytes = 0;      // of a new file, if the caller knows
};

struct SessionFile {
  Env& env;
  const std::shared_ptr<MasterClient> master;
  const std::shared_ptr<SessionKeeper> keeper;
  const OpenedSession opened;
  const WriteSessionOptions options;
  const std::function<void()> on_error;  // stops the writer's streams and wakes whoever waits
  const LossText loss_text = {};
  std::vector<std::string> warnings = ReplicationWarnings(opened.live_servers, opened.status.replication());
  int64_t mtime_ns = options.mtime_ns;
  uint64_t revision = 0;  // of the last grant or seal
  uint64_t sealed_length = opened.status.length();
  WriteExclusions excluded{master->peers()};
  Mono keep_members_until;  // no slow member is replaced before
  bool finishing = false;   // the closing request is on its way: its answer decides
  std::optional<Error> error;
  std::optional<proto::FileStatus> closed;
  std::optional<proto::ContentTag> content_tag = {};  // goes with the close
  std::shared_ptr<Requester> closer = {};             // who waits for the close

  std::optional<proto::ClosingAttributes> attributes = {};
  std::optional<proto::ReplaceRules> replace = {};  // go with the close
  proto::ReplaceOutcome outcome = {};               // of those rules, once it is closed

  InodeId inode() const { return InodeId(opened.status.inode()); }
  Generation generation() const { return Generation(opened.generation); }
  uint64_t chunk_size() const { return opened.status.chunk_size(); }
  bool ended() const { return error || closed; }
  Status Usable() const;
  // Whether the writer stays usable after that error.
  bool Survives(const Error& cause) const;
  void NoteRevision(uint64_t seen) { revision = std::max(revision, seen); }
  template <class Request>
  void Sign(Request* request) const {
    request->set_inode(inode().value);
    request->set_generation(generation().value);
    request->set_holder(options.adopted_for ? options.adopted_for.value : master->client().value);
    if constexpr (requires { request->checks_room(); }) request->set_checks_room(opened.room.has_value());
  }

  // A lost lease ends the session, if `owner`, which holds this object, is still there.
  void StartRenewing(std::weak_ptr<void> owner);
  void StopRenewing() const { keeper->Remove(*master, inode(), generation()); }
  // Sets `error`, unless the session has ended.
  void GiveUp(Error cause);
  // The writer has gone: everything stops, and the session is left to its lease.
  void Detach();
  // Adds who has the file now to an error that loses the session.
  Task<Error> Explained(Error cause) const;
  // Up to `limit` of the file's chunks, from `index` on.
  Task<Result<proto::GetFileResponse>> Locate(uint64_t index, uint32_t limit, Nanos timeout) const;

  // With `close`, the file is closed in the same batch.
  Task<Status> CommitSeal(proto::CommitSealRequest request, bool close);
  // Awaits `put`, which sends `length` bytes to the members of `reserved`, and commits that chunk. Returns false if the
  // file is unchanged, and the bytes must be written as usual. `reserved` must outlive the call.
  Task<Result<bool>> PutAndCommit(Task<Result<proto::SealResponse>> put, const proto::WriteGrant* reserved,
                                  uint64_t length, bool sync, bool close);
  // REQUIRES: no chunk is open.
  Task<Status> Close();
  // The same without setting `closed`, for a writer that goes on to fail.
  Task<Result<proto::FileStatus>> SendClose(int64_t mtime, Nanos timeout);
  // For a writer that failed before it changed anything, so that the next one need not wait for its lease. Best effort.
  // It leaves a session that is lost already, and one that created its file, which the caller abandons.
  Task<> ReleaseUnused(Code failure);
  // For a writer that has failed on a damaged block, and so cannot seal its chunk. Has the master recover the file, and
  // returns whether that has closed it. Best effort, and only for such a failure.
  Task<bool> RecoverAfterDamage(Code failure) const;
};

}  // namespace picket
