// OPEN_FILE and RELEASE: write sessions on files that exist (client_master.proto). Who may have one is
// session_claim.h's to say.
//
// 1. A session is opened in one batch with its answer: a file that nobody holds; one more holder; in place of
//    a session under which nothing is unsealed. Where a chunk is open, the file is recovered first, and the
//    claimant's session opens in the batch that closes it (design §4.5).
// 2. Opening changes nothing that users see of a file's content: its mod_revision stays.
// 3. The pending content of an overwrite has no name: opening the path opens the old file.
// 4. A lock that was not released keeps others from the lock for its lock-delay; its own writer comes back at
//    once. Sessions that write wait for no lock-delay: their bytes are fenced.
// 5. A lock is granted only when every session that was opened under its last holders has ended (I391).
// 6. A lock goes to the highest outside token (lock_marks.h), or else in the order of arrival (lock_turns.h).
// Runs on the master's executor.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/open_files.h"
#include "master/writing/files/session_claim.h"
#include "master/writing/files/session_table.h"
#include "master/writing/recovery/recovery.h"
#include "master/writing/service/lock_turns.h"
#include "proto/client_master.pb.h"

namespace picket {

class OpenService {
 public:
  struct Options {
    // Recoverer::Recover.
    std::function<Task<Result<Entry>>(Recoverer::Ask)> recover;
    std::function<bool(InodeId)> recovery_runs = [](InodeId) { return false; };
    MakeWritableFn make_writable;  // without: no file shares a chunk
    // A chunk as clients see it; without: not told.
    std::function<proto::ChunkLocation(const ChunkRow&)> describe;
    // The signed proof of holding a lock; without: not told.
    std::function<proto::Sequencer(const std::string& path, const SessionTable::Session&, ClientId holder)> sequencer;
    std::function<uint32_t()> live_servers;
    uint32_t min_write_replicas = 2;
    uint32_t default_replication = 3;
    uint64_t default_chunk_size = 64 << 20;
    // AttachmentReaper::EndHoldings.
    std::function<bool(Batch*, InodeId lock)> end_holdings = [](Batch*, InodeId) { return false; };
    // FlockExclusion::FlockAgainst.
    std::function<std::optional<Error>(Batch*, const Path&, InodeId, const SessionTable::Spec&)> flock_against = {};
  };
  OpenService(Env& env, MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions, OpenFiles& files,
              ChunkTable& chunks, Options options);

  // Before server->Start.
  void Register(RpcServer* server);

  // kLeaseConflict, kLockDelayed (both with retry_after_ms), kConflict, kWaitingFor (a recovery that is not at
  // its end by the deadline: the same request waits on), and what the path is not.
  Task<Result<proto::OpenResponse>> Open(proto::OpenRequest request, Mono deadline);
  // Returns when the session is over, of the last record appender when the file is closed. What CheckWriter
  // refuses; kInvalidArgument: the session of a single writer, which closes.
  Task<Result<proto::ReleaseResponse>> Release(proto::ReleaseRequest request, Mono deadline);
  // See LockMarks::DescribeSuspension.
  std::string DescribeSuspendedLocks() const;

 private:
  // What one look at the file comes to.
  struct Step {
    std::optional<SessionTable::Session> opened;
    std::optional<Entry> entry;
    std::string recover;            // not empty: the file is recovered first, for this reason
    bool await = false;             // it is being recovered
    std::vector<ChunkRow> shared;   // it first needs its own copies of these
    bool searches_on = false;       // it has more chunks than one look may search for those
    // Sessions under the last lock, with their first generations. They are recovered after the batch.
    std::vector<std::pair<InodeId, Generation>> streams;
    bool orders = false;            // orders that were sent under the last lock may still take effect
    bool awaits_turn = false;       // earlier waiters may have gone
    bool holdings = false;  // the last holder's mounts or file locks are being released
    bool own_writer = false;
    std::optional<Error> refusal;   // after the batch
    std::optional<proto::OpenResponse> answer;

    bool awaits_last_holder() const { return orders || !streams.empty(); }
  };
  // How far the file of that generation has been searched for shared chunks. A chunk that is coded behind this cursor
  // is refused to the writer by ChunkTable::CheckOwn.
  struct Searched {
    uint64_t generation = 0;
    uint64_t below = 0;
  };
  // One OPEN_FILE request, and what it keeps from one look to the next.
  struct Call {
    proto::OpenRequest request;
    Mono deadline;
    SessionTable::Spec spec = {};
    Path path = {};
    Searched searched = {};
    LockQueue::Place place = {};
  };
  Result<SessionTable::Spec> SpecOf(const proto::OpenRequest& request) const;
  Task<Result<proto::OpenResponse>> Serve(Call* call);
  Result<Step> Look(Batch* batch, Call* call);
  Result<Step> LookAtLock(Batch* batch, Call* call, Resolved* at);
  Result<Step> LookAtWrite(Batch* batch, Call* call, Resolved* at);
  Result<Claim> ClaimOf(const SessionTable::Spec& spec, const Resolved& at, bool outranks) const;
  // Carries out the claim of a file that exists. `outranks`: see LockMarks::Judge.
  Step Take(Batch* batch, const Call& call, Entry entry, const Claim& claim, bool outranks);
  Result<Step> Make(Batch* batch, const proto::OpenRequest& request, Resolved* at, const SessionTable::Spec& spec);
  SessionTable::Session OpenIn(Batch* batch, const Call& call, Entry* entry);
  std::vector<std::pair<InodeId, Generation>> StreamsBefore(const SessionTable::Spec& spec, InodeId lock) const;
  // What the lock's last holder has left unfinished.
  Step LeftBehind(const SessionTable::Spec& spec, InodeId lock) const;
  std::optional<Error> FlockAgainst(Batch* batch, const Call& call, InodeId file) const;
  Task<Status> AwaitLastHolder(Step step, std::string path, Mono deadline);
  Task<> EndStream(InodeId file, Generation first_generation, std::string path, Mono deadline, Status* outcome) const;
  // Issues the sequencer of a session that `batch` opens, and stores the answer.
  proto::OpenResponse Grant(Batch* batch, const Mutation& mutation, const Call& call, const Entry& entry,
                            const SessionTable::Session& session);
  // Recovers for a claimant, or awaits a recovery: the answer, if its session was opened in the closing batch.
  Task<Result<std::optional<proto::OpenResponse>>> Claimed(std::shared_ptr<Mutation> job, Call call, Step step);
  // If not, the claimant looks again.
  bool MayLockRecovered(Batch* batch, const Call& call, const Entry& closed, bool own_writer) const;
  proto::OpenResponse Answer(const Entry& entry, const SessionTable::Session& session) const;
  // Adds what is true now.
  Task<Result<proto::OpenResponse>> Complete(proto::OpenRequest request, proto::OpenResponse response) const;
  Result<Step> LookAtRelease(Batch* batch, const proto::ReleaseRequest& request);
  Task<Status> Ended(proto::ReleaseRequest request, Mono deadline) const;
  std::optional<Error> Delayed(const Path& path, InodeId inode) const;

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  SessionTable& sessions_;
  OpenFiles& files_;
  ChunkTable& chunks_;
  const Options options_;
  LockTurns turns_{env_, names_, sessions_};
  bool met_suspension_ = false;
};

}  // namespace picket
