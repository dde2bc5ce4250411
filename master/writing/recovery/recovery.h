// Lease recovery (design §4): a file whose writer stalled is agreed on, sealed and closed, or handed to a
// claimant. One job per file; who asks while it runs waits for its end.
//
//   fence: G', v' minted, the master is the holder, one synced batch
//     → BEGIN_RECOVERY to the members → plan (recovery_plan.h) → FINISH_RECOVERY
//     → one batch: chunk sealed, file closed, and the claimant's session where there is one
//        ▲                                                          │ something failed
//        └────────────── a fresh G' and v' at each repeat ──────────┘
//
// 1. From the first batch on the old writer is refused: by the master at once, by each replica as the
//    order reaches it.
// 2. Only the attempt whose number is the newest does anything (attempt.h, F8).
// 3. All or nothing per chunk: what is in memory changes only after the journal has it (HDFS-17861).
// 4. A crash anywhere and a restart lead to the same end: the session says that it is being recovered.
// 5. Dropped is an empty chunk only, and only on the word of a clean member (F20); with nobody to say it
//    the file stays open, and Describe tells what it waits for.
// 6. A pending overwrite is abandoned: whoever asked for the new content was never told that it is there, and
//    the old content stays. A lock ends with its lock-delay.
// 7. Several open chunks are fenced in the one batch and agreed on side by side: none stays open to the old writer
//    because another waits for a server. Each is committed by itself; the batch of the last one closes the file.
// 8. A long truncation first removes chunks from the end, in many batches. Each leaves the file as a truncation to a
//    greater length would, so a reader sees a prefix of the old content and never a hole. Snapshots wait for the end.
// 9. Damage alone does not keep a file open, because its mount's volume and its lock wait for that (recovery_round.h).
//    A truncation that finds its chunk lost is given up.
// Runs on the master's executor.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/duty_handle.h"
#include "master/writing/files/open_files.h"
#include "master/writing/files/session_table.h"
#include "master/writing/leases/attempt.h"
#include "master/writing/recovery/recovery_round.h"
#include "proto/client_master.pb.h"

namespace picket {

class Recoverer {
 public:
  static constexpr const char* kTaskName = "lease recovery";

  struct Options {
    Nanos scan_interval = 2s;   // for sessions past their limits, and those left by a crash
    Nanos retry = 2s;           // after an attempt that could not be brought to its end; doubled up to the next
    Nanos retry_most = 60s;
    size_t scanned_jobs = 64;   // so many under way and more are not begun unasked; those that wait do not count
    RecoveryRounds::Options rounds;
    MakeWritableFn make_writable;  // without: there are no snapshots or shared chunks
    std::function<bool(InodeId)> copy_progresses;  // of make_writable, for that file
    // A reason to recover a session whose holders may no longer use it; else empty.
    std::function<std::string(const SessionTable::Session&)> barred;
  };
  Recoverer(Env& env, MetaStore& store, DutyHandle duty, Namespace& names, SessionTable& sessions, OpenFiles& files,
            ChunkTable& chunks, ServerTable& servers, LocationMap& locations, LeaseTable& leases, Orders& orders,
            Attempts& attempts, const ChunkView& view, const Serving& serving, Options options);

  // Goes into the batch that closes the file, after the session is dropped: a claimant opens its own there, of
  // a new generation. Runs at most once with effect; may be called again if the store refused the batch. When
  // it fails it has put nothing into the batch; the file is closed all the same, and Recover answers its error.
  using Then = std::function<Status(Batch*, Entry* closed)>;
  // Goes into the first batch that fences the writer.
  using Fenced = std::function<void(Batch*, const Entry&)>;
  struct Ask {
    InodeId inode;
    std::string reason;                    // "claimed by client …", "hard limit", "asked by …"
    // Of the file, whose chunks are all sealed; the session is the truncation's own. Durable in the inode from
    // the fencing batch on, if it is not already (inode.truncate_to).
    std::optional<uint64_t> truncate_to;
    Then then;
    Mono deadline;                         // the job goes on after it, this call does not
    Fenced fenced;
    // Of the request that asks (Mutation::ForJob). The writer is not fenced if that has lost its own right by then.
    std::shared_ptr<Mutation> mutation;
    bool by_holder = false;  // as for SessionTable::BeginRecovery
  };
  // Returns the closed file when it is closed (and `then` is committed, if this call began the job); a file
  // without a session is success. kWaitingFor at the deadline, naming servers and reasons; kNotFound: the file
  // was deleted.
  Task<Result<Entry>> Recover(Ask ask);
  // Returns when the old writer is fenced, durably: the job goes on by itself. The generation that fences it.
  Task<Result<Generation>> Begin(Ask ask);

  // Makes sure that a takeover in progress does not hand the file back to its writer. The change is staged, and the
  // caller goes on to Begin or Recover without a wait.
  Task<Status> CancelTakeOver(Ask ask);

  // An operator's decision about one chunk that was stopped (INTEGRITY): its recovery, which begins or goes on,
  // ends at the most that is left, although it is not all that was acknowledged. Forgotten by a crash of the master: the
  // chunk is stopped again then.
  // With `take_damaged`, replicas that are marked corrupt take part, and a salvage combines their blocks afterwards.
  // If there is no replica at all, the chunk is sealed as a lost one.
  void AcceptLoss(InodeId inode, ChunkId chunk, bool take_damaged = false);
  // Its recovery cannot end without that decision: see RecoveryRounds::HasNoIntactReplica.
  bool LacksReplicas(InodeId inode, ChunkId chunk) const;

  // From the moment that it is asked for, which is before the session says so.
  bool Runs(InodeId inode) const { return jobs_.contains(inode); }
  // The files whose recovery waits for a server, or has failed and will be tried again.
  size_t waiting_count() const {
    return static_cast<size_t>(std::ranges::count_if(jobs_, [](const auto& job) { return job.second->waits(); }));
  }
  // What a job is doing, into the fields of LeaseInfo from `recovering` on. False: none runs.
  bool Describe(InodeId inode, proto::LeaseInfo* out) const;

  // Recovers, as long as the master serves, what is past its hard limit, past its soft limit with an open chunk
  // that nobody can read and a living member knows (its readers wait for nothing else), and what a crash left in
  // recovery;
  // drops holders of shared sessions that stopped renewing, and locks that ran out.
  void AddTasks(TaskRunner* tasks);

 private:
  struct Job {
    explicit Job(Env& env, Ask a) : ask(std::move(a)), changed(env) {}
    const Ask ask;
    std::shared_ptr<Mutation> depends_on = ask.mutation;  // null once the master itself wants the recovery
    bool refused = false;                                 // by that mutation, before anything was changed
    Generation generation;   // that fences the writer; 0: not fenced yet
    uint32_t attempts = 0;
    bool accepted = false;   // a loss, since this attempt looked which chunks are stopped
    bool uncut = false;      // its truncation was given up
    bool handed_back = false;  // the batch that ends it gives the session to its successor
    std::string phase = "fencing";
    std::string failure;     // of the last attempt
    std::vector<ServerId> slow;  // sources that did not finish
    std::vector<std::shared_ptr<RecoveryRound>> rounds;  // of this attempt, one for each chunk
    // The one that says most of why the file is not closed; null: there is none.
    const RecoveryRound* round() const;
    void WantNewAttempt(Mono at) {
      for (const auto& r : rounds) r->give_way = at;
    }
    bool waits() const { return !failure.empty() || (round() != nullptr && !round()->waiting_for.empty()); }

    Entry closed;            // as the closing batch leaves it
    std::optional<Result<Entry>> result;
    Status then;
    Signal changed;
  };
  // What there is to agree on in a file: an open chunk, or the one that a truncation cuts.
  struct Target {
    ChunkRow chunk;
    std::optional<uint64_t> limit;
    std::optional<Attempt> attempt;  // once it is fenced; a stopped one is not
  };
  struct Begun {
    Entry entry;
    std::vector<Target> targets;
  };

  std::shared_ptr<Job> Start(Ask ask, bool* mine);
  // Starts or joins the file's job, and waits for its end or, with `only_fence`, until the writer is fenced.
  Task<Result<std::shared_ptr<Job>>> Await(Ask ask, bool only_fence, bool* mine);
  static Task<> RunJob(Recoverer* self, std::shared_ptr<Job> job);
  // One attempt: fence, agree, finish, commit.
  Task<Result<Entry>> Attend(std::shared_ptr<Job> job);
  Task<Result<Begun>> Fence(std::shared_ptr<Job> job);
  // Removes chunks until one batch can finish the truncation, if there is one.
  Task<Status> Shorten(std::shared_ptr<Job> job);
  // One batch of that; empty if none is needed. Changes nothing in memory.
  Status RemoveLastChunks(Batch* batch, InodeId inode);
  // What snapshots show of a sealed chunk that is to be cut is copied first.
  Task<Status> CopyCutChunk(std::shared_ptr<Job> job);
  Result<std::vector<Target>> FindTargets(const SessionTable::Session& session, const record::Inode& file) const;
  bool LossIsAccepted(InodeId inode, ChunkId chunk) const;
  void TraceBegun(const Begun& begun);
  Task<Status> AgreeOnAll(std::shared_ptr<Job> job, std::vector<Target> targets);
  Task<Status> Agree(std::shared_ptr<Job> job, Target target, DamagedReplicas damaged);
  // The file keeps the length that it has by now. Ends the attempt, with kSuperseded if that is durable.
  Task<Status> GiveUpTruncation(std::shared_ptr<Job> job);
  // Without a round there is only the file to close.
  Task<Status> Commit(std::shared_ptr<Job> job, std::shared_ptr<RecoveryRound> round, RecoveryPlan plan);
  // The parts of the closing batch. `entry` as the batch leaves it so far.
  Status SealChunk(Batch* batch, Entry* entry, const RecoveryRound& round, const RecoveryPlan& plan);
  Status Truncate(Batch* batch, Entry* entry);
  Status Close(Batch* batch, Entry* entry, Job* job, bool sealed_one, EventKind event);
  Task<Result<Entry>> Abandon(std::shared_ptr<Job> job);
  void NoteSealed(const RecoveryRound& round, const RecoveryPlan& plan);
  Task<Status> Stop(const RecoveryRound& round, std::string why);
  Error Waiting(const Job& job) const;
  Task<> Scan(const TaskContext& task);
  // `busy`: the jobs that count against scanned_jobs.
  void Examine(const SessionTable::Session& session, Mono now, size_t* busy);
  Task<> RemoveEndedDelays(const TaskContext& task);
  // Why the master recovers the session by itself; "": it does not.
  std::string ReasonToRecover(const SessionTable::Session& session) const;
  bool HelpsReaders(ChunkId chunk) const;
  Task<> DropHolder(InodeId inode, ClientId holder, bool delayed);
  StepResult Step(const TaskContext& task);

  Env& env_;
  MetaStore& store_;
  const DutyHandle duty_;
  Namespace& names_;
  SessionTable& sessions_;
  OpenFiles& files_;
  ChunkTable& chunks_;
  ServerTable& servers_;
  LocationMap& locations_;
  LeaseTable& leases_;
  Attempts& attempts_;
  const ChunkView& view_;
  const Serving& serving_;
  const Options options_;
  RecoveryRounds rounds_;
  std::map<InodeId, std::shared_ptr<Job>> jobs_;
  std::map<InodeId, std::map<ChunkId, bool>> accepted_;  // losses, each with take_damaged, until the file is closed
};

}  // namespace picket
