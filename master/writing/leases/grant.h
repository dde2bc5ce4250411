// Grants the primary lease of an open chunk: a new version on the members that answer, made equal where
// they differ, committed, then the lease (design §2). The decisions are grant_plan's; this asks, waits,
// sends and commits.
//
//   Begin (mint) → promises → {commit | reconcile (mint) → commit} → lease → answer
//        ▲                                   │ a member failed │
//        └─────────── a new number ──────────┴─────────────────┘
//
// 1. Only the attempt whose number is the newest does anything (attempt.h, F8).
// 2. `current` and `members` move in one durable batch, and only then is the lease given (F1).
// 3. A sealed chunk that its session opens again (`reopen`) is granted to the replicas that count; the record
//    stays sealed, and its bytes readable, until the batch of 2. An attempt that dies leaves marks between
//    the two sets: the next one, or a recovery, starts from those.
// 4. Servers that an operator has taken out of service are left out of the next set as soon as others can stand in
//    (departure_plan.h), and none of them joins one.
// 5. The old primary's lease is not waited for. An acknowledgement needs every member of the old set, and at least one
//    of them has raised its mark before the new set is committed (F19).
// 6. If every replica has bad blocks, and no salvage can help, all of them are revived and form the next set, so that a
//    lost block does not stop the writes to the others, and can be overwritten (I1300).
// Runs on the master's executor.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/txn/duty_handle.h"
#include "master/writing/leases/attempt.h"
#include "master/writing/leases/grant_plan.h"
#include "master/writing/leases/lease_giver.h"
#include "master/writing/leases/promises.h"
#include "master/writing/leases/reconciler.h"
#include "master/writing/leases/reopen_repair.h"
#include "proto/client_master.pb.h"

namespace picket {

class Granter {
 public:
  struct Options {
    uint32_t min_write_replicas = 2;
    Nanos patience = 15s;  // for members, while too few have answered
    Nanos linger = 5s;     // for the others, once enough have
    Promises::Options promises;
    std::function<Status(ChunkId)> check_not_lost;  // HealthView::CheckNotLost
  };
  Granter(Env& env, MetaStore& store, DutyHandle duty, ChunkTable& chunks, ServerTable& servers, LocationMap& locations,
          LeaseTable& leases, Orders& orders, Attempts& attempts, LeaseGiver& giver, Options options);

  struct Ask {
    ChunkWriter writer;
    uint64_t acked_length = 0;
    std::vector<ServerId> failed;  // named by the writer
    ServerId slow;                 // named by the writer: replaced if another server can join
    size_t wanted = 0;             // replicas, as far as servers can join; what a write needs in any case
    std::vector<ServerId> prepared;  // have prefetched the chunk, and join first
    std::string reason;            // for the log
    Mono deadline;                 // when the caller must have its answer
    bool reopen = false;           // a sealed chunk too
    Mutation* mutation = nullptr;  // of the request, whose answer the grant becomes; null: the master asks
    std::function<Status()> may_reopen;  // asked in the turn that opens the chunk, after any wait
    bool for_snapshot = false;           // all other grants wait while a snapshot of the file is being taken
  };
  // kSuperseded, kWaitingFor (with retry_after_ms), kNotEnoughReplicas, kIntegrity, kCorrupt, and the refusals of
  // Attempts::Admit. On success `current`, `members` and the answer are durable and the primary has its lease.
  Task<Result<proto::WriteGrant>> Grant(Ask ask);
  const Reconciler& reconciler() const { return reconciler_; }
  // Makes garbage of a new chunk that got into no file. Durable on return.
  Task<Result<uint64_t>> DiscardNew(ChunkId chunk, record::Chunk record);

  // After the master's start: until when a write that has enough replicas waits for further chunkservers to register.
  // The first call fixes the time, so that a writer waits only once.
  Mono RegisteredBy();

 private:
  // One grant in progress.
  struct Work {
    Ask ask;
    Failures failures;  // of all rounds so far
    bool first_round = true;
    bool repairs = false;  // this round adds the missing replicas of a sealed chunk, as far as servers can join
    std::vector<record::Member> revived = {};  // by the round before: this round's set is all of them, or none

    std::vector<ServerId> LeftOut() const;  // they, and those named by the writer
  };
  // What one round came to: a grant, or none and a reason to go on with another one.
  using Outcome = std::optional<proto::WriteGrant>;

  Actor ActorOf(const Ask& ask) const { return ask.mutation != nullptr ? Actor(*ask.mutation) : Actor(duty_); }
  Task<Result<Outcome>> RunRound(std::shared_ptr<Work> work);
  // Before a sealed chunk is opened again: soon after the start, its replicas may not all be reported.
  Task<> AwaitReports(std::shared_ptr<Work> work);
  // Of the participants, those that are not asked first: they failed, or their servers are not in service.
  std::vector<ServerId> LeftOut(const Work& work, const std::vector<record::Member>& participants,
                                const record::Chunk& record) const;
  // Counts the slow member as failed, unless the chunk would then have fewer replicas.
  void ReplaceSlowMember(Ask* ask);
  // The master's move of an open chunk fences a busy writer, whose own grant then supersedes it. So that grant takes
  // over the move's wishes, or the chunk would never be moved.
  void CarryOnMove(const std::shared_ptr<Work>& work);
  // Who is asked: the members; of a sealed chunk the replicas that count or are between two sets.
  std::vector<record::Member> Participants(ChunkId chunk, const record::Chunk& record) const;
  // Who must not be given a joiner: who is left out, and of a sealed chunk whoever has a good replica or has not
  // reported yet. A joiner begins anew, and would put that replica aside.
  std::vector<ServerId> NoJoiners(const Work& work, const record::Chunk& record) const;
  Task<Result<GrantPlan>> AwaitPlan(std::shared_ptr<Work> work, std::shared_ptr<Round> round);
  // Until when the members that have not answered are waited for. `can_go_on`: the set can be formed without them.
  Mono PatientUntil(const Round& round, Mono begin, bool enough_answered, bool can_go_on);
  // Tells a primary that was left out to stop accepting packets. Nothing depends on its answer.
  Task<> Revoke(ChunkId chunk, Version version, record::Member primary);
  Task<Result<proto::WriteGrant>> Commit(std::shared_ptr<Work> work, Formed formed);
  Task<Status> Stop(Attempt attempt, GrantPlan plan);
  Error WaitingFor(const Attempt& attempt, const std::vector<ServerId>& servers, const std::string& why,
                   Nanos retry_after) const;
  // After a round in which no replica was usable: the damaged ones, if the chunk may go on with them. Of a sealed chunk,
  // kWaitingFor while repair may still put it together, and kCorrupt if it is lost and has none to go on with.
  Result<std::vector<record::Member>> FindDamaged(const Round& round, const record::Chunk& record) const;
  // Fills Work::revived if FindDamaged has found some, and all of them are revived. kIntegrity if they never can be.
  Task<Status> ReviveDamaged(std::shared_ptr<Work> work, std::shared_ptr<Round> round, record::Chunk record);
  bool HasSalvageSource(ChunkId chunk, const record::Chunk& record) const;
  Error NotEnough(const Work& work, const Round& round, const GrantPlan& plan) const;

  static constexpr int kMaxRounds = 6;

  Env& env_;
  MetaStore& store_;
  const DutyHandle duty_;
  ChunkTable& chunks_;
  ServerTable& servers_;
  LocationMap& locations_;
  LeaseTable& leases_;
  Orders& orders_;
  Attempts& attempts_;
  LeaseGiver& giver_;
  const Options options_;
  const Mono started_ = env_.Now();
  std::optional<Mono> registered_by_;
  Promises promises_;
  Reconciler reconciler_;
  ReopenRepair reopen_repair_;
  std::map<ChunkId, std::weak_ptr<const Work>> moves_;  // the master's grants that add replicas, while they run
};

}  // namespace picket
