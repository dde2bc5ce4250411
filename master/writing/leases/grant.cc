#include "master/writing/leases/grant.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/chunks/servers/cluster_full.h"
#include "master/chunks/state/replica_judge.h"
#include "master/writing/leases/grant_plan.h"

namespace picket {
namespace {

using State = MemberAnswer::State;

constexpr Nanos kReportPoll = 100ms;
// For a member whose heartbeats have stopped, when the set can be formed without it.
constexpr Nanos kSuspectWait = 200ms;
// Chunkservers register within a second of each other after a restart of the master.
constexpr Nanos kRegistrationSpread = 1500ms;
constexpr Nanos kRegistrationLimit = 4s;

bool Contains(const std::vector<ServerId>& servers, ServerId id) { return std::ranges::find(servers, id) != servers.end(); }

Error CannotBeWritten(ChunkId chunk, const std::string& why) {
  return Error(Code::kIntegrity, "chunk " + ToString(chunk) + " is damaged and cannot be changed: " + why)
      .WithNextStep("mend it with 'picket chunk mend'; see 'picket explain " + ToString(chunk) + "'");
}

Error AwaitsSalvage(ChunkId chunk) {
  Error error(Code::kWaitingFor, "chunk " + ToString(chunk) + ": its damaged replicas must be repaired first");
  error.retry_after_ms = 1000;
  return std::move(error).WithNextStep("see 'picket explain " + ToString(chunk) + "'");
}

bool MayHaveLostBytes(const Round& round, const GrantPlan& plan) {
  const auto intact = [&](size_t i) { return round.seats[i].answer.clean || round.seats[i].answer.kept_power; };
  return !plan.set.empty() && std::ranges::none_of(plan.set, intact);
}

}  // namespace

Granter::Granter(Env& env, MetaStore& store, DutyHandle duty, ChunkTable& chunks, ServerTable& servers,
                 LocationMap& locations, LeaseTable& leases, Orders& orders, Attempts& attempts, LeaseGiver& giver,
                 Options options)
    : env_(env),
      store_(store),
      duty_(duty),
      chunks_(chunks),
      servers_(servers),
      locations_(locations),
      leases_(leases),
      orders_(orders),
      attempts_(attempts),
      giver_(giver),
      options_(options),
      promises_(env, servers, orders, attempts, options.promises),
      reconciler_(env, servers, orders, attempts, options.promises.order_timeout) {}

std::vector<ServerId> Granter::Work::LeftOut() const {
  std::vector<ServerId> out = ask.failed;
  for (const auto& [server, error] : failures) {
    if (!Contains(out, server)) out.push_back(server);
  }
  return out;
}

void Granter::ReplaceSlowMember(Ask* ask) {
  const auto record = attempts_.Admit(ask->writer);
  if (!record || record->members_size() < 2 || !ask->failed.empty()) return;
  PlacementRequest spare{.count = 1, .chunk_bytes = record->chunk_size()};
  for (const record::Member& member : record->members()) spare.exclude.emplace_back(member.server());
  if (!Contains(spare.exclude, ask->slow) || Place(spare, servers_.Candidates()).empty()) return;
  servers_.NoteSlow(ask->slow);
  ask->failed.push_back(ask->slow);
  ask->wanted = spare.exclude.size();
}

void Granter::CarryOnMove(const std::shared_ptr<Work>& work) {
  std::erase_if(moves_, [](const auto& entry) { return entry.second.expired(); });
  Ask& ask = work->ask;
  if (ask.mutation == nullptr && ask.wanted > 0) {
    moves_[ask.writer.chunk] = work;
    return;
  }
  const auto move = moves_.find(ask.writer.chunk);
  // A writer that has lost a member is not kept waiting for a copy.
  if (move == moves_.end() || ask.for_snapshot || !ask.failed.empty() || PICKET_MUTANT(grant_carries_move)) return;
  const std::shared_ptr<const Work> superseded = move->second.lock();
  ask.wanted = superseded->ask.wanted;
  ask.prepared = superseded->ask.prepared;
}

Task<Result<proto::WriteGrant>> Granter::Grant(Ask ask) {
  if (ask.slow) ReplaceSlowMember(&ask);
  const auto work = std::make_shared<Work>(Work{std::move(ask), {}});
  CarryOnMove(work);
  const std::string chunk = ToString(work->ask.writer.chunk);
  PICKET_LOG(env_, kInfo, "chunk {}: a grant for {}, failed: {} ({})", chunk, ToString(work->ask.writer.holder),
             work->ask.failed.empty() ? "none" : ListOfServers(work->ask.failed), work->ask.reason);
  if (work->ask.reopen && !locations_.AnyCorrupt(work->ask.writer.chunk, Version())) {
    PICKET_CO_TRY(options_.check_not_lost(work->ask.writer.chunk));
  }
  if (work->ask.reopen) co_await AwaitReports(work);
  if (work->ask.may_reopen && !PICKET_MUTANT(quota_reopen_waited)) PICKET_CO_TRY(work->ask.may_reopen());
  for (int i = 0; i < kMaxRounds; ++i) {
    const Nanos left = work->ask.deadline - env_.Now();
    // A number is never used again: what failed is void, the next round has a new one.
    auto outcome = co_await RunRound(work);
    if (!work->revived.empty()) {
      outcome = co_await RunRound(work);
      work->revived.clear();
    }
    const bool tried_repair = std::exchange(work->repairs, false);
    if (tried_repair) reopen_repair_.OnRepairEnded(work->ask.writer.chunk, env_.Now());
    if (!outcome) co_return Fail(outcome.error());
    if (*outcome) co_return std::move(**outcome);
    if (tried_repair && !PICKET_MUTANT(reopen_repair_pauses)) {
      work->ask.deadline = env_.Now() + left;  // the write must not fail for a replica that it does not need
    } else if (env_.Now() >= work->ask.deadline) {
      break;
    }
  }
  Error error(Code::kUnavailable, "chunk " + chunk +
                                      ": cannot set up a write pipeline, because these chunkservers keep failing: " +
                                      ListOfServers(work->LeftOut()));
  error.retry_after_ms = 1000;
  co_return Fail(std::move(error));
}

Task<> Granter::AwaitReports(std::shared_ptr<Work> work) {
  const Mono limit = std::min(servers_.complete_by(), work->ask.deadline);
  while (env_.Now() < limit) {
    auto record = attempts_.AdmitReopen(work->ask.writer);
    if (!record || !record->sealed()) co_return;
    const auto known = static_cast<uint32_t>(Participants(work->ask.writer.chunk, *record).size());
    if (known >= record->replication()) co_return;
    if (known >= options_.min_write_replicas && env_.Now() >= RegisteredBy()) co_return;
    co_await env_.Sleep(std::min(limit - env_.Now(), kReportPoll));
  }
}

std::vector<record::Member> Granter::Participants(ChunkId chunk, const record::Chunk& record) const {
  std::vector<record::Member> out;
  if (!record.sealed()) {
    out.assign(record.members().begin(), record.members().end());
    if (!PICKET_MUTANT(grant_members_only)) return out;
  }
  for (const Replica& replica : locations_.Of(chunk)) {
    const Server* server = servers_.Find(replica.server);
    if (server == nullptr || std::ranges::find(out, replica.server.value, &record::Member::server) != out.end()) continue;
    const Worth worth = JudgeReplica(&record, store_.activations(), FactsOf(replica, server->incarnation));
    const bool counts = worth == Worth::kCounted || worth == Worth::kBetween || !record.sealed();
    if (!counts && !PICKET_MUTANT(reopen_counted_only)) continue;
    record::Member& member = out.emplace_back();
    member.set_server(replica.server.value);
    member.set_incarnation(server->incarnation.value);
  }
  return out;
}

std::vector<ServerId> Granter::NoJoiners(const Work& work, const record::Chunk& record) const {
  std::vector<ServerId> out = work.LeftOut();
  if (!record.sealed() || PICKET_MUTANT(joiner_spares_good)) return out;
  for (const auto& [id, server] : servers_.all()) {
    if (!server.reported) out.push_back(id);
  }
  for (const record::Member& good : Participants(work.ask.writer.chunk, record)) out.emplace_back(good.server());
  return out;
}

std::vector<ServerId> Granter::LeftOut(const Work& work, const std::vector<record::Member>& participants,
                                       const record::Chunk& record) const {
  std::vector<ServerId> out = work.LeftOut();
  if (servers_.duties().empty()) return out;
  PlacementRequest joiners;
  joiners.count = std::min(options_.min_write_replicas, record.replication());
  joiners.chunk_bytes = record.chunk_size();
  joiners.exclude = out;
  std::vector<GrantParticipant> asked;
  for (const record::Member& member : participants) {
    const ServerId id(member.server());
    joiners.exclude.push_back(id);
    const bool up = servers_.IsUp(id, Incarnation(member.incarnation())) && !Contains(out, id);
    asked.push_back(GrantParticipant{id, servers_.DutyOf(id), up});
  }
  // A writer that has lost a member is not kept waiting for a copy: OpenMover replaces the server in the background.
  const bool may_wait = work.ask.wanted > 0 || record.sealed() || work.ask.acked_length <= kMaxFramePayload;
  const size_t can_join = may_wait ? Place(joiners, servers_.Candidates()).size() : 0;
  for (ServerId id : LeaveOut(asked, can_join, joiners.count)) {
    if (!Contains(out, id)) out.push_back(id);
  }
  return out;
}

Task<Result<Granter::Outcome>> Granter::RunRound(std::shared_ptr<Work> work) {
  if (!work->ask.for_snapshot) PICKET_CO_TRY(chunks_.CheckNotHeld(work->ask.writer.inode));
  auto attempt = co_await attempts_.Begin(ActorOf(work->ask), work->ask.writer, work->ask.reopen);
  if (!attempt) co_return Fail(attempt.error());
  auto record = attempts_.Check(*attempt);
  if (!record) co_return Fail(record.error());

  struct Ender {  // late answers find nobody
    std::shared_ptr<Round> round;
    ~Ender() { round->over = true; }
  };
  const bool revived = !work->revived.empty();
  const std::vector<record::Member> participants =
      revived ? work->revived : Participants(work->ask.writer.chunk, *record);
  const Ender ender{promises_.Open(*attempt, Version(record->current()), participants,
                                   revived ? std::vector<ServerId>() : LeftOut(*work, participants, *record))};
  const std::shared_ptr<Round>& round = ender.round;
  round->prepared = work->ask.prepared;
  // The new version makes the damaged replicas stale, so the chunk must be whole without them (I367).
  const ChunkId chunk = work->ask.writer.chunk;
  round->verify = (locations_.AnyCorrupt(chunk, round->from) || HasSalvageSource(chunk, *record)) && !revived &&
                  !PICKET_MUTANT(reopen_verifies);
  if (std::exchange(work->first_round, false) && work->ask.reopen && record->sealed()) {
    work->repairs = reopen_repair_.OnReopen(chunk, participants.size() < record->replication(), env_.Now());
  }
  promises_.Ask(round, false);
  auto plan = co_await AwaitPlan(work, round);
  if (!plan) co_return Fail(plan.error());
  if (plan->step == GrantPlan::Step::kIntegrity) {
    auto stopped = co_await Stop(*attempt, *plan);
    co_return Fail(stopped.error());
  }
  // Only the writer knows how much was acknowledged, and it must not be given less.
  if (work->ask.for_snapshot && !record->sealed() && MayHaveLostBytes(*round, *plan) && !PICKET_MUTANT(suspend_power)) {
    co_return Fail(Code::kIntegrity,
                   "chunk " + ToString(work->ask.writer.chunk) + ": all its chunkservers have lost power");
  }
  if (plan->step == GrantPlan::Step::kNotEnough) {
    if (work->repairs) co_return Outcome();  // the next round asks only for what a write needs
    locations_.attention().Add(work->ask.writer.chunk, true);
    if (plan->set.empty() && !revived) {
      PICKET_CO_TRY(co_await ReviveDamaged(work, round, *record));
      if (!work->revived.empty()) co_return Outcome();
    }
    co_return Fail(NotEnough(*work, *round, *plan));
  }

  // The first member is the primary. If it has answered, raising its mark has ended its lease.
  if (!record->sealed() && !round->seats.empty() && round->seats[0].answer.state != State::kAnswered) {
    env_.Reached("primary_left_out");
    env_.Spawn(Revoke(work->ask.writer.chunk, Version(record->current()), participants[0]));
  }

  Formed formed;
  formed.attempt = *attempt;
  formed.length = plan->length;
  if (plan->step == GrantPlan::Step::kCommit) {
    for (size_t i : plan->set) {
      const Seat& seat = round->seats[i];
      formed.set.push_back(Agreed{seat.answer.server, seat.incarnation, seat.instance, seat.received, true});
    }
  } else {
    env_.Reached("grant_makes_equal");
    const Mono begun = env_.Now();
    auto reconciled = co_await reconciler_.MakeEqual(round, std::move(*plan), NoJoiners(*work, *record), &work->failures);
    if (!reconciled) co_return Fail(reconciled.error());
    formed = std::move(*reconciled);
    if (formed.set.empty() && revived) co_return Fail(CannotBeWritten(chunk, "its replicas cannot be made equal"));
    if (formed.set.empty()) co_return Outcome();
    // The writer has waited for a long fill. The primary's lease may have run out meanwhile, which takes another round.
    if (env_.Now() >= work->ask.deadline) work->ask.deadline += env_.Now() - begun;
  }

  if (env_.Buggify("grant_lingers")) co_await env_.Sleep(1s);
  // From here to the commit's batch without a wait: an operator may have decided about one of them meanwhile.
  for (const Agreed& a : formed.set) {
    const bool joins = std::ranges::find(participants, a.server.value, &record::Member::server) == participants.end();
    if (MayBeMember(servers_.DutyOf(a.server), joins)) continue;
    env_.Reached("member_out_of_service");
    co_return Outcome();
  }
  const Attempt committed = formed.attempt;
  const std::vector<Agreed> set = formed.set;
  auto grant = co_await Commit(work, std::move(formed));
  if (!grant) co_return Fail(grant.error());
  const ServerId primary(grant->chain(0).server());
  const Mono answered = std::ranges::find(set, primary, &Agreed::server)->received;
  if (env_.Now() >= answered + leases_.period()) co_return Outcome();  // a long fill has outlasted the lease
  auto given = co_await giver_.Give(committed, *grant, answered);
  if (!given) {
    auto still = attempts_.Check(committed);
    if (!still) co_return Fail(still.error());
    PICKET_LOG(env_, kWarning, "chunk {}: primary {} did not take its lease: {}", ToString(work->ask.writer.chunk),
               ToString(primary), given.error().ToString());
    co_return Outcome();  // asked again under a new number, the same server too
  }
  co_return Outcome(std::move(*grant));
}

Task<Result<GrantPlan>> Granter::AwaitPlan(std::shared_ptr<Work> work, std::shared_ptr<Round> round) {
  const Mono begin = env_.Now();
  const Mono limit = work->ask.deadline;
  for (;;) {
    auto record = attempts_.Check(round->attempt);
    if (!record) co_return Fail(record.error());
    GrantSituation situation;
    situation.min_replicas = std::min(options_.min_write_replicas, record->replication());
    situation.writer_acked = work->ask.acked_length;
    situation.sealed_length = record->length();
    if (record->sealed()) situation.sealed_digest = record->digest();
    size_t answered = 0;
    bool any_clean = false;
    bool any_waiting = false;
    for (const Seat& seat : round->seats) {
      situation.members.push_back(seat.answer);
      any_waiting = any_waiting || seat.answer.state == State::kWaiting;
      if (seat.answer.state != State::kAnswered) continue;
      ++answered;
      any_clean = any_clean || seat.answer.clean;
    }
    const size_t asked_for = work->repairs ? record->replication() : std::max(situation.min_replicas, work->ask.wanted);
    situation.joiner_candidates =
        reconciler_.JoinerCandidates(*round, NoJoiners(*work, *record), asked_for, record->chunk_size()).size();
    const bool can_go_on = any_clean && answered + situation.joiner_candidates >= situation.min_replicas;
    const Mono patient_until = PatientUntil(*round, begin, answered >= situation.min_replicas, can_go_on);
    situation.patient = env_.Now() < std::min(patient_until, limit);
    situation.min_replicas =
        std::max(situation.min_replicas, std::min(asked_for, answered + situation.joiner_candidates));
    if (!work->revived.empty()) {
      situation.min_replicas = work->revived.size();
      situation.joiner_candidates = 0;
      situation.patient = env_.Now() < limit;
      for (MemberAnswer& member : situation.members) member.clean = false;
    }
    GrantPlan plan = PlanGrant(situation);
    if (plan.step != GrantPlan::Step::kWait) co_return plan;
    if (!any_clean && (!any_waiting || env_.Now() >= begin + options_.linger)) {
      // Whoever the writer could not reach may be the one that still has everything (F4).
      promises_.Ask(round, true);
    }
    if (env_.Now() >= limit) {
      co_return Fail(WaitingFor(round->attempt, plan.waiting_for, plan.why, 2s));
    }
    Mono next = any_clean ? std::min(patient_until, limit) : std::min(limit, env_.Now() + options_.linger);
    // A server that registers may be able to join, and does not wake this round.
    if (env_.Now() < servers_.complete_by()) next = std::min(next, env_.Now() + kReportPoll);
    co_await round->changed.WaitFor(std::max(next - env_.Now(), Nanos(1ms)));
  }
}

Mono Granter::RegisteredBy() {
  if (!registered_by_) registered_by_ = std::min(env_.Now() + kRegistrationSpread, started_ + kRegistrationLimit);
  return *registered_by_;
}

Mono Granter::PatientUntil(const Round& round, Mono begin, bool enough_answered, bool can_go_on) {
  const Mono usual = begin + (enough_answered ? options_.linger : options_.patience);
  if (!can_go_on) return usual;
  Mono until = begin;
  for (const Seat& seat : round.seats) {
    if (seat.answer.state != State::kWaiting) continue;
    const Server* server = servers_.Find(seat.answer.server);
    if (server != nullptr && servers_.LivenessOf(*server) == Liveness::kLive) return usual + servers_.CongestionOf(*server);
    until = std::max(until, server == nullptr ? RegisteredBy() : begin + kSuspectWait);
  }
  return until;
}

Task<> Granter::Revoke(ChunkId chunk, Version version, record::Member primary) {
  proto::RevokeLeaseRequest request;
  request.set_chunk(chunk.value);
  request.set_version(version.value);
  (void)co_await orders_.Send<proto::RevokeLeaseResponse>(proto::REVOKE_LEASE, ServerId(primary.server()),
                                                          Incarnation(primary.incarnation()), orders_.NewAttempt(),
                                                          std::move(request), 2s);
}

Task<Result<proto::WriteGrant>> Granter::Commit(std::shared_ptr<Work> work, Formed formed) {
  const ChunkWriter& writer = work->ask.writer;
  // From the check to Stage without a wait: this is "inside the batch" (F8).
  auto record = attempts_.Check(formed.attempt);
  if (!record) co_return Fail(record.error());
  // The primary first: the present one where it can stay, else one that kept running.
  const ServerId before(record->members().empty() ? 0 : record->members(0).server());
  const auto rank = [&](const Agreed& a) { return std::tuple(!a.clean, a.server != before, a.server); };
  std::ranges::sort(formed.set, {}, rank);
  record->set_current(formed.attempt.to.value);
  record->set_sealed(false);  // its length stays: never less than what was sealed
  record->clear_digest();
  record->clear_members();
  for (const Agreed& a : formed.set) {
    record::Member* member = record->add_members();
    member->set_server(a.server.value);
    member->set_incarnation(a.incarnation.value);
  }
  proto::WriteGrant grant = giver_.ToGrant(writer, *record, formed.length);
  grant.set_revision(store_.next_revision());
  const auto commit = [&](Batch* batch) {
    chunks_.Put(batch, writer.chunk, *record);
    if (work->ask.mutation != nullptr) work->ask.mutation->Remember(batch, &grant);
    return Status();
  };
  PICKET_CO_TRY(ActorOf(work->ask).Apply(commit));
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  TraceChunk(env_, ProtocolEvent::Kind::kVersionCommitted, writer.chunk, *record, formed.set.size());
  leases_.Void(writer.chunk);  // of the version before, which is fenced
  servers_.writes().Ended(writer.chunk);
  for (const Agreed& a : formed.set) servers_.writes().Began(writer.chunk, a.server, env_.Now());

  for (const Agreed& a : formed.set) {
    const Server* server = servers_.Find(a.server);
    if (server == nullptr || server->incarnation != a.incarnation) continue;
    const bool damaged = locations_.IsReportedCorrupt(writer.chunk, a.server, formed.attempt.to);
    if (damaged && !PICKET_MUTANT(grant_keeps_damage)) continue;
    Replica replica;
    replica.server = a.server;
    replica.session = server->session;
    replica.version = formed.attempt.to;
    replica.generation = writer.generation;
    replica.state = proto::OPEN;
    replica.length = formed.length;
    replica.instance = a.instance;
    locations_.Update(writer.chunk, replica);
  }
  co_return grant;
}

Task<Result<uint64_t>> Granter::DiscardNew(ChunkId chunk, record::Chunk record) {
  Batch batch;
  chunks_.TurnToGarbage(&batch, chunk, std::move(record));
  return duty_.Commit(std::move(batch));
}

Task<Status> Granter::Stop(Attempt attempt, GrantPlan plan) {
  const std::string name = "chunk " + ToString(attempt.writer.chunk);
  if (plan.contradiction) {
    auto record = attempts_.Check(attempt);
    if (!record) co_return Fail(record.error());
    record->set_integrity(true);
    Batch batch;
    chunks_.Put(&batch, attempt.writer.chunk, *record);
    auto committed = co_await duty_.Commit(std::move(batch));
    if (!committed) co_return Fail(committed.error());
    PICKET_LOG(env_, kError, "INTEGRITY: {} is frozen: {}", name, plan.why);
  }
  Error error = plan.contradiction ? IsStopped(attempt.writer.chunk) : Error(Code::kIntegrity, "");
  if (!plan.contradiction)
    error.next_step = "write the file again, or close it with the remaining data: picket lease recover";
  error.message = name + ": " + plan.why;
  co_return Fail(std::move(error));
}

Error Granter::WaitingFor(const Attempt& attempt, const std::vector<ServerId>& servers, const std::string& why,
                          Nanos retry_after) const {
  Error error(Code::kWaitingFor,
              "chunk " + ToString(attempt.writer.chunk) + " is waiting for chunkserver " + ListOfServers(servers) + ": " + why);
  if (!servers.empty()) error.server = servers[0].value;
  error.retry_after_ms = static_cast<uint32_t>(retry_after / 1ms);
  return error;
}

bool Granter::HasSalvageSource(ChunkId chunk, const record::Chunk& record) const {
  return std::ranges::any_of(locations_.Of(chunk), [&](const Replica& replica) {
    return servers_.LivenessOf(replica.server) != Liveness::kDead &&
           IsSalvageSource(&record, FactsOf(replica, Incarnation()), Worth::kStale);
  });
}

Result<std::vector<record::Member>> Granter::FindDamaged(const Round& round, const record::Chunk& record) const {
  const ChunkId chunk = round.attempt.writer.chunk;
  std::vector<record::Member> damaged;
  const auto add = [&](ServerId id) {
    const Server* server = servers_.Find(id);
    if (server == nullptr) return;
    record::Member& member = damaged.emplace_back();
    member.set_server(id.value);
    member.set_incarnation(server->incarnation.value);
  };
  if (!record.sealed()) {
    std::vector<Error> refusals;
    for (const Seat& seat : round.seats) {
      refusals.push_back(seat.error);
      if (seat.error.code == Code::kCorrupt) add(seat.answer.server);
    }
    if (!AreAllDamaged(refusals)) damaged.clear();
    return damaged;
  }
  const Status not_lost = options_.check_not_lost(chunk);
  if (not_lost && !HasSalvageSource(chunk, record)) return damaged;
  const Error refusal = not_lost ? AwaitsSalvage(chunk) : not_lost.error();
  const std::vector<Replica> replicas = locations_.Of(chunk);
  // A salvage has nothing to combine the only replica with.
  if (not_lost && (record.replication() > 1 || replicas.size() > 1)) return Fail(refusal);
  for (const Replica& replica : replicas) {
    if (!IsSalvageSource(&record, FactsOf(replica, Incarnation()), Worth::kStale)) continue;
    // One that has lost its seal is a source of intact blocks only as long as its mark stays.
    if (replica.state != proto::CORRUPT) return Fail(refusal);
    if (servers_.LivenessOf(replica.server) != Liveness::kDead) add(replica.server);
  }
  if (damaged.empty()) return Fail(refusal);
  return damaged;
}

Task<Status> Granter::ReviveDamaged(std::shared_ptr<Work> work, std::shared_ptr<Round> round, record::Chunk record) {
  const ChunkId chunk = round->attempt.writer.chunk;
  auto damaged = FindDamaged(*round, record);
  if (!damaged) co_return Fail(std::move(damaged).error());
  // A move gains nothing: no other server can copy a bad block.
  const bool moves = work->ask.mutation == nullptr && work->ask.wanted > 0;
  if (damaged->empty() || moves || PICKET_MUTANT(grant_revives)) co_return Status();
  if (damaged->size() < std::min(options_.min_write_replicas, record.replication())) {
    co_return Fail(CannotBeWritten(chunk, "fewer than min_write_replicas replicas are left"));
  }
  for (const record::Member& member : *damaged) {
    const Status revived = co_await promises_.Revive(round, member);
    if (revived) continue;
    PICKET_CO_TRY(attempts_.Check(round->attempt));
    if (record.sealed()) PICKET_CO_TRY(options_.check_not_lost(chunk));
    if (record.sealed()) co_return Fail(AwaitsSalvage(chunk));
    // The failure of a disk or of the network may pass.
    if (revived.error().code != Code::kIntegrity) co_return Status();
    co_return Fail(CannotBeWritten(chunk, "a replica may lack acknowledged writes"));
  }
  PICKET_LOG(env_, kWarning, "chunk {}: every replica has bad blocks, and the writer goes on with them", ToString(chunk));
  work->revived = std::move(*damaged);
  work->repairs = false;
  co_return Status();
}

Error Granter::NotEnough(const Work& work, const Round& round, const GrantPlan& plan) const {
  std::string missing;
  const auto name = [&missing](ServerId server, const std::string& reason) {
    missing += (missing.empty() ? "" : ", ") + ToString(server) + " (" + reason + ")";
  };
  const auto text = [](const Error& error) { return std::string(CodeName(error.code)) + ": " + error.message; };
  Failures failures = work.failures;
  for (size_t i = 0; i < round.seats.size(); ++i) {
    const Seat& seat = round.seats[i];
    const auto before = failures.extract(seat.answer.server);
    if (std::ranges::find(plan.set, i) != plan.set.end()) continue;
    name(seat.answer.server, seat.answer.state == State::kAnswered ? "its replica differs from the sealed chunk"
                             : !seat.error.message.empty()         ? text(seat.error)
                             : !before.empty()                     ? text(before.mapped())
                                                                   : "reported as failed by the writer");
  }
  for (const auto& [server, error] : failures) name(server, text(error));
  auto record = chunks_.Get(round.attempt.writer.chunk);
  if (record && *record) {
    const size_t needed = std::min(options_.min_write_replicas, (*record)->replication());
    const bool all_live = std::ranges::all_of(
        round.seats, [this](const Seat& seat) { return servers_.LivenessOf(seat.answer.server) == Liveness::kLive; });
    if (auto error = ClusterFull(servers_, needed, (*record)->chunk_size()); error && all_live) {
      if (!missing.empty()) error->message += "; failed: " + missing;
      error->retry_after_ms = 2000;
      return servers_.room_demand().Refuse({needed, (*record)->chunk_size()}, std::move(*error));
    }
  }
  const std::string full = record && *record ? DescribeUnfit((*record)->chunk_size(), servers_.Candidates()) : "";
  Error error(Code::kNotEnoughReplicas, "chunk " + ToString(round.attempt.writer.chunk) + ": " + plan.why +
                                            (missing.empty() ? "" : "; failed: " + missing) +
                                            (full.empty() ? "" : "; no free space: " + full));
  error.retry_after_ms = 2000;
  return std::move(error).WithNextStep(
      "start more chunkservers ('picket admin report' shows which are down), then try again");
}

}  // namespace picket
