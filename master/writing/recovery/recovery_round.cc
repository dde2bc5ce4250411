#include "master/writing/recovery/recovery_round.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/chunks/servers/verify_order.h"
#include "master/chunks/state/replica_judge.h"
#include "master/writing/leases/promises.h"

namespace picket {
namespace {

using State = MemberAnswer::State;

bool HasNoReplica(const RecoverySeat& seat) {
  return seat.error.code == Code::kNotFound || seat.error.code == Code::kReplicaBehind;
}

bool IsAwaited(const RecoverySeat& seat) { return seat.answer.state == State::kWaiting; }

// In a round of damaged members: the block to cut is bad, or the replica has other damage than bad blocks.
bool CannotBeCut(const RecoverySeat& seat) {
  return seat.error.code == Code::kCorrupt || seat.error.code == Code::kIntegrity;
}

// In a round of damaged members: it has refused or is dead, and may have blocks that the others lack.
bool StaysOut(const RecoverySeat& seat) {
  const bool out = seat.answer.state == State::kGone || seat.answer.state == State::kFailed;
  return out && !HasNoReplica(seat);
}

}  // namespace

size_t RecoveryRound::finished() const {
  return static_cast<size_t>(std::ranges::count_if(seats, [](const RecoverySeat& s) { return s.finished; }));
}

RecoveryRounds::RecoveryRounds(Env& env, ChunkTable& chunks, ServerTable& servers, LocationMap& locations,
                               MetaStore& store, Orders& orders, Attempts& attempts, Options options)
    : env_(env),
      chunks_(chunks),
      servers_(servers),
      locations_(locations),
      store_(store),
      orders_(orders),
      attempts_(attempts),
      options_(options) {}

std::shared_ptr<RecoveryRound> RecoveryRounds::Open(const Attempt& attempt, const record::Chunk& record,
                                                    std::optional<uint64_t> limit, const std::vector<ServerId>& slow,
                                                    DamagedReplicas damaged) {
  auto round = std::make_shared<RecoveryRound>(env_);
  round->attempt = attempt;
  round->record = record;
  round->limit = limit;
  round->damaged = damaged;
  // Of equal members the first one is the source.
  for (bool last : {false, true}) {
    for (const record::Member& member : record.members()) {
      const ServerId id(member.server());
      const bool is_slow = std::ranges::find(slow, id) != slow.end();
      if (is_slow == last) AddSeat(round, id, Incarnation(member.incarnation()));
    }
  }
  return round;
}

void RecoveryRounds::AddSeat(const std::shared_ptr<RecoveryRound>& round, ServerId server,
                             std::optional<Incarnation> committed) {
  const auto same = [&](const RecoverySeat& s) { return s.answer.server == server; };
  if (std::ranges::any_of(round->seats, same)) return;
  RecoverySeat& seat = round->seats.emplace_back();
  seat.answer.server = server;
  seat.committed = committed;
  env_.Spawn(RunSeat(this, round, round->seats.size() - 1));
}

void RecoveryRounds::AddReportedSeats(const std::shared_ptr<RecoveryRound>& round) {
  const bool all = PICKET_MUTANT(recovery_members_only);
  if (!round->record.sealed() && !all) return;
  for (const Replica& replica : locations_.Of(round->attempt.writer.chunk)) {
    if (replica.leaving != Leaving::kNo) continue;
    const bool counted =
        JudgeReplica(&round->record, store_.activations(), FactsOf(replica, Incarnation())) == Worth::kCounted;
    // Above `current` the only marks are those of attempts after the seal, which ask such replicas alone.
    const bool between = replica.version.value > round->record.current() && replica.version <= round->attempt.to &&
                         (replica.state == proto::OPEN || replica.state == proto::RECOVERING ||
                          replica.state == proto::SEALED);
    const bool revived = round->damaged == DamagedReplicas::kComplete &&
                         IsSalvageSource(&round->record, FactsOf(replica, Incarnation()), Worth::kStale) &&
                         servers_.LivenessOf(replica.server) != Liveness::kDead;
    if (counted || between || revived || all) AddSeat(round, replica.server, std::nullopt);
  }
}

bool RecoveryRounds::StillValid(const RecoveryRound& round) const {
  if (!round.committed) return attempts_.Check(round.attempt).has_value();
  const auto record = chunks_.Get(round.attempt.writer.chunk);
  return record && *record && (*record)->sealed() && (*record)->minted() == round.attempt.to.value;
}

Task<> RecoveryRounds::RunSeat(RecoveryRounds* self, std::shared_ptr<RecoveryRound> round, size_t i) {
  for (;;) {
    RecoverySeat& seat = round->seats[i];
    if (round->over || seat.finished || !self->StillValid(*round)) break;
    if (round->committed && self->env_.Now() - *round->committed >= self->options_.straggle) break;
    const Server* server = self->servers_.Find(seat.answer.server);
    const bool dead = server != nullptr ? self->servers_.LivenessOf(*server) == Liveness::kDead
                                        : self->servers_.AbsentAreDead();
    if (server == nullptr || dead) {
      seat.error = Error(Code::kUnavailable, dead ? "dead" : "not registered");
      if (seat.answer.state != State::kAnswered) seat.answer.state = dead ? State::kGone : State::kWaiting;
      round->changed.NotifyAll();
      co_await self->servers_.changed().WaitFor(1s);
      continue;
    }
    const Incarnation incarnation = server->incarnation;
    if (seat.answer.state != State::kAnswered) {
      const bool more = co_await self->Begin(round, i, incarnation);
      if (!more) break;
      continue;
    }
    const bool planned = round->plan && std::ranges::find(round->plan->set, i) != round->plan->set.end();
    // After the commit, whoever has answered late is finished too.
    if ((planned && (i == round->plan->source || round->seats[round->plan->source].finished)) || round->committed) {
      const bool more = co_await self->FinishSeat(round, i, incarnation);
      if (!more) break;
      continue;
    }
    co_await round->changed.WaitFor(1s);
  }
  round->changed.NotifyAll();
}

Task<bool> RecoveryRounds::Begin(std::shared_ptr<RecoveryRound> round, size_t i, Incarnation incarnation) {
  const ServerId id = round->seats[i].answer.server;
  proto::BeginRecoveryRequest request;
  request.set_chunk(round->attempt.writer.chunk.value);
  request.set_from(round->record.current());
  request.set_to(round->attempt.to.value);
  request.set_generation(round->attempt.writer.generation.value);
  if (round->limit) request.set_limit(*round->limit);
  request.set_take_damaged(round->damaged != DamagedReplicas::kNone);
  // The new version makes the damaged replicas stale, so the chunk must be whole without them (I367).
  const bool outdates = round->damaged == DamagedReplicas::kNone && !PICKET_MUTANT(recovery_verifies) &&
                        locations_.AnyCorrupt(round->attempt.writer.chunk, Version(round->record.current()));
  request.set_verify(outdates || round->damaged == DamagedReplicas::kComplete);
  if (PICKET_MUTANT(recovery_members_only)) request.set_from(0);
  auto response = co_await orders_.Send<proto::BeginRecoveryResponse>(
      proto::BEGIN_RECOVERY, id, incarnation, round->attempt.id, std::move(request), options_.order_timeout);
  if (round->over) co_return false;
  RecoverySeat& seat = round->seats[i];
  if (response) {
    Take(&seat, *round, incarnation, *response);
    round->changed.NotifyAll();
    if (seat.answer.state != State::kAnswered) co_await env_.Sleep(kRefusedPause);
    co_return true;
  }
  seat.error = response.error();
  const bool unreached = IsUnreached(seat.error.code);
  seat.answer.state = unreached ? State::kWaiting : LacksUsableReplica(seat.error.code) ? State::kGone : State::kFailed;
  if (!unreached) {
    PICKET_LOG(env_, kWarning, "chunk {}: {} refuses the recovery under version {}: {}",
               ToString(round->attempt.writer.chunk), ToString(id), round->attempt.to.ToString(), seat.error.ToString());
  }
  round->changed.NotifyAll();
  // Who refuses may have a reason that passes.
  co_await env_.Sleep(unreached ? kRetryPause : kRefusedPause);
  co_return true;
}

void RecoveryRounds::Take(RecoverySeat* seat, const RecoveryRound& round, Incarnation asked,
                          const proto::BeginRecoveryResponse& response) const {
  const proto::AdvanceVersionResponse& promise = response.promise();
  const auto blocks = static_cast<uint64_t>(promise.block_crcs_size());
  if (promise.version() != round.attempt.to.value || promise.generation() != round.attempt.writer.generation.value ||
      promise.incarnation() != asked.value || blocks != BlocksIn(promise.length()) ||
      (round.limit && promise.length() > *round.limit)) {
    seat->answer.state = State::kFailed;
    seat->error = Error(Code::kInternal, "its response does not match the request");
    return;
  }
  if (round.damaged == DamagedReplicas::kComplete && promise.partial()) {
    seat->answer.state = State::kFailed;
    seat->error = Error(Code::kIntegrity, "its replica may lack acknowledged writes");
    return;
  }
  seat->answer.state = promise.state() == proto::CORRUPT ? State::kGone : State::kAnswered;
  seat->answer.clean = (!seat->committed || *seat->committed == asked) && !promise.partial() &&
                       round.damaged != DamagedReplicas::kComplete;
  seat->answer.kept_power = HasKeptPower(promise, seat->committed.value_or(asked));
  seat->answer.length = promise.length();
  seat->answer.block_crcs.assign(promise.block_crcs().begin(), promise.block_crcs().end());
  seat->answer.known_acked = promise.known_acked();
  seat->answer.overwritten = promise.overwritten();
  seat->answer.sealed_generation = Generation(response.sealed_generation());
  seat->incarnation = asked;
  seat->instance = InstanceId(promise.instance());
  seat->mark = Version(promise.mark_before());
  seat->error = Error();
}

bool RecoveryRounds::MoreMayReport() const { return !servers_.AbsentAreDead() || AnyIsReporting(); }

bool RecoveryRounds::AnyIsReporting() const {
  return std::ranges::any_of(servers_.all(), [&](const auto& s) {
    return !s.second.reported && servers_.LivenessOf(s.second) != Liveness::kDead;
  });
}

bool RecoveryRounds::HasNoIntactReplica(const RecoveryRound& round) const {
  const auto has_none = [&](const RecoverySeat& seat) {
    if (seat.answer.state == State::kAnswered) return round.damaged == DamagedReplicas::kComplete;
    if (LacksUsableReplica(seat.error.code) || seat.error.code == Code::kIntegrity) return true;
    const Duty duty = servers_.DutyOf(seat.answer.server);
    return seat.answer.state == State::kGone && (duty == Duty::kLeaving || duty == Duty::kLetGo);
  };
  return std::ranges::all_of(round.seats, has_none);
}

// All damaged replicas get the new version or none does, so that a salvage still finds every intact block (I1300).
std::optional<RecoveryPlan> RecoveryRounds::PlanForDamagedSeal(const RecoveryRound& round) const {
  const auto take = [](bool due, RecoveryPlan::Step step) -> std::optional<RecoveryPlan> {
    if (!due || PICKET_MUTANT(recovery_leaves_sealed)) return std::nullopt;
    RecoveryPlan plan;
    plan.step = step;
    return plan;
  };
  if (round.damaged == DamagedReplicas::kComplete) {
    // No writer has a token for it, so there is nothing to fence. Only a truncation waits for a server.
    const bool fails = !round.limit || std::ranges::any_of(round.seats, CannotBeCut) ||
                       std::ranges::all_of(round.seats, HasNoReplica);
    return take(fails && std::ranges::none_of(round.seats, IsAwaited), RecoveryPlan::Step::kLost);
  }
  if (!HasNoIntactReplica(round)) return std::nullopt;
  if (round.damaged == DamagedReplicas::kAny) return take(true, RecoveryPlan::Step::kLost);
  const ChunkId chunk = round.attempt.writer.chunk;
  // A truncation waits while a salvage may help. That cannot rewrite a replica whose version an attempt has raised.
  const Version at_least(round.record.current() + (round.limit ? 1 : 0));
  const bool all_reported = env_.Now() >= servers_.complete_by() && !AnyIsReporting();
  const bool is_lost = options_.is_lost(chunk);
  const bool due = is_lost || (all_reported && locations_.AnyCorrupt(chunk, at_least));
  const bool all_take_part = std::ranges::all_of(locations_.Of(chunk), [&](const Replica& replica) {
    return !IsSalvageSource(&round.record, FactsOf(replica, Incarnation()), Worth::kStale) ||
           (replica.state == proto::CORRUPT && (is_lost || servers_.LivenessOf(replica.server) != Liveness::kDead));
  });
  const bool revives = all_take_part && !round.accept_loss && !PICKET_MUTANT(truncation_takes_damaged);
  return take(due && (revives || is_lost || !round.limit),
              revives ? RecoveryPlan::Step::kAllDamaged : RecoveryPlan::Step::kLost);
}

std::optional<RecoveryPlan> RecoveryRounds::PlanWithoutIntactReplica(const RecoveryRound& round) const {
  const ChunkId chunk = round.attempt.writer.chunk;
  RecoveryPlan plan;
  if (!round.record.sealed() && round.damaged == DamagedReplicas::kNone) {
    std::vector<Error> refusals;
    for (const RecoverySeat& seat : round.seats) refusals.push_back(seat.error);
    if (round.accept_loss || !AreAllDamaged(refusals) || PICKET_MUTANT(recovery_takes_damaged)) return std::nullopt;
    plan.step = RecoveryPlan::Step::kAllDamaged;
    return plan;
  }
  if (round.record.sealed()) return PlanForDamagedSeal(round);
  if (round.damaged == DamagedReplicas::kComplete || !HasNoIntactReplica(round)) return std::nullopt;
  plan.step = RecoveryPlan::Step::kLost;
  // An earlier attempt has sealed a replica that then proved damaged. It takes part again only in such a round.
  if (locations_.AnyCorrupt(chunk, Version(round.record.current() + 1))) {
    plan.step = RecoveryPlan::Step::kAllDamaged;
    return plan;
  }
  // As much of it as is known reads as an error, and not as a hole.
  plan.length = round.record.length();
  for (const Replica& replica : locations_.Of(chunk)) {
    if (replica.version.value >= round.record.current()) plan.length = std::max(plan.length, replica.length);
  }
  if (plan.length == 0) plan.step = RecoveryPlan::Step::kDrop;
  return plan;
}

RecoverySituation RecoveryRounds::SituationOf(const RecoveryRound& round, Mono begun, Mono* patient_until) const {
  RecoverySituation s;
  s.min_replicas = std::min(options_.min_write_replicas, std::max(round.record.replication(), 1u));
  s.floor = round.record.length();
  s.limit = round.limit;
  s.accept_loss = round.accept_loss;
  if (round.record.sealed()) {
    s.sealed_digest = round.record.digest();
    s.more_may_report = round.damaged != DamagedReplicas::kComplete && MoreMayReport();
  }
  for (const RecoverySeat& seat : round.seats) {
    s.members.push_back(seat.answer);
    if (round.damaged == DamagedReplicas::kComplete && StaysOut(seat)) s.members.back().state = State::kFailed;
    if (seat.answer.state == State::kFailed && IsDiskFailure(seat.error.code)) s.disk_errors.push_back(seat.answer.server);
  }
  *patient_until = begun + options_.linger;
  s.patient = env_.Now() < *patient_until;
  s.refusals_may_pass = env_.Now() < begun + options_.refusal_patience;
  return s;
}

Task<Result<RecoveryPlan>> RecoveryRounds::Gather(std::shared_ptr<RecoveryRound> round) {
  const Mono begun = env_.Now();
  for (;;) {
    PICKET_CO_TRY(attempts_.Check(round->attempt));
    AddReportedSeats(round);
    Mono patient_until;
    RecoveryPlan plan = PlanRecovery(SituationOf(*round, begun, &patient_until));
    if (plan.step != RecoveryPlan::Step::kWait) {
      round->waiting_for.clear();
      co_return plan;
    }
    if (auto instead = PlanWithoutIntactReplica(*round)) {
      round->waiting_for.clear();
      round->over = true;  // nobody is asked any more
      co_return std::move(*instead);
    }
    if (round->damaged == DamagedReplicas::kComplete && std::ranges::any_of(round->seats, StaysOut) &&
        std::ranges::none_of(round->seats, IsAwaited)) {
      plan.why = "all replicas are damaged, and not all can be trusted; 'picket chunk mend' closes the file anyway";
      round->give_way = env_.Now();
    } else if (!round->record.sealed() && !round->seats.empty() && std::ranges::all_of(round->seats, HasNoReplica)) {
      plan.why += "; no replica is left, and 'picket chunk mend' closes the file without it";
    }
    round->waiting_for = WaitingFor(*round, plan);
    env_.Reached("recovery_waits");
    if (round->give_way && env_.Now() >= *round->give_way) co_return Fail(Code::kUnavailable, round->waiting_for);
    const Nanos left = patient_until - env_.Now();
    const Nanos wait = left > Nanos(0) ? left : Nanos(1s);
    co_await round->changed.WaitFor(wait);
  }
}

std::string RecoveryRounds::WaitingFor(const RecoveryRound& round, const RecoveryPlan& plan) const {
  std::string out;
  for (const RecoverySeat& seat : round.seats) {
    if (std::ranges::find(plan.waiting_for, seat.answer.server) == plan.waiting_for.end()) continue;
    out += (out.empty() ? "" : ", ") + fmt::format("server {}: {}", ToString(seat.answer.server),
                                                   seat.error.message.empty() ? "asked" : seat.error.message);
  }
  if (out.empty()) out = "servers that may still report a replica";
  return out + " (" + plan.why + ")";
}

Task<bool> RecoveryRounds::FinishSeat(std::shared_ptr<RecoveryRound> round, size_t i, Incarnation incarnation) {
  const RecoveryPlan& plan = *round->plan;
  const ServerId id = round->seats[i].answer.server;
  const ServerId source = round->seats[plan.source].answer.server;
  proto::FinishRecoveryRequest request;
  request.set_chunk(round->attempt.writer.chunk.value);
  request.set_version(round->attempt.to.value);
  request.set_generation(round->attempt.writer.generation.value);
  request.set_digest(plan.digest);
  request.set_truncation(round->limit.has_value() || round->accept_loss);
  proto::ReconcileSet& set = *request.mutable_set();
  set.set_length(plan.length);
  for (uint32_t crc : plan.block_crcs) set.add_block_crcs(crc);
  set.set_source_version(round->attempt.to.value);
  set.mutable_source()->set_server(source.value);
  if (const Server* server = servers_.Find(source)) *set.mutable_source() = servers_.HopOf(*server);
  auto response = co_await orders_.Send<proto::FinishRecoveryResponse>(
      proto::FINISH_RECOVERY, id, incarnation, round->attempt.id, std::move(request), options_.fill_timeout);
  RecoverySeat& seat = round->seats[i];
  if (response) {
    seat.finished = true;
    seat.incarnation = incarnation;
    seat.instance = InstanceId(response->instance());
    co_return false;
  }
  seat.error = response.error();
  if (!IsUnreached(seat.error.code)) {
    PICKET_LOG(env_, kWarning, "chunk {}: {} does not finish the recovery under version {}: {}",
               ToString(round->attempt.writer.chunk), ToString(id), round->attempt.to.ToString(), seat.error.ToString());
    seat.given_up = ++seat.refusals >= kFinishRefusals;
  } else if (id == source && round->plan->set.size() > options_.min_write_replicas) {
    // The source is unreachable, and the others are enough for a new attempt.
    seat.given_up = seat.error.code == Code::kDeadlineExceeded || ++seat.refusals >= kFinishRefusals;
  }
  const bool given_up = seat.given_up;
  round->changed.NotifyAll();
  co_await env_.Sleep(given_up ? kRefusedPause : kRetryPause);
  co_return true;
}

Task<> RecoveryRounds::FindDamage(std::shared_ptr<RecoveryRound> round) {
  for (const size_t i : round->plan->set) {
    if (!round->seats[i].finished) continue;
    const SealedReplica replica{round->seats[i].answer.server, round->attempt.writer.chunk, round->attempt.to,
                                round->plan->length};
    const Status intact = co_await VerifyReplica(&orders_, &servers_, replica);
    round->seats[i].corrupt = !intact && intact.error().code == Code::kCorrupt;
  }
}

Task<Status> RecoveryRounds::Finish(std::shared_ptr<RecoveryRound> round, RecoveryPlan plan) {
  const size_t wanted = std::min(plan.set.size(), static_cast<size_t>(std::min(
                                     options_.min_write_replicas, std::max(round->record.replication(), 1u))));
  round->plan = std::move(plan);
  round->changed.NotifyAll();
  const Mono begun = env_.Now();
  std::optional<Mono> enough;  // since when
  bool asked_again = false;
  for (;;) {
    auto still = attempts_.Check(round->attempt);
    if (!still && !PICKET_MUTANT(recovery_commit_checks)) co_return Fail(still.error());
    const RecoverySeat& source = round->seats[round->plan->source];
    const Mono now = env_.Now();
    if (source.finished) {
      if (round->finished() >= wanted && !enough) enough = now;
      const bool settled = std::ranges::all_of(round->plan->set, [&](size_t i) {
        return round->seats[i].finished || round->seats[i].given_up;
      });
      if (settled && round->finished() == 1 && round->plan->set.size() > 1 && !asked_again) {
        // Nobody could be filled from it: it may have found out meanwhile that its bytes are bad.
        asked_again = true;
        const size_t i = round->plan->source;
        round->seats[i].finished = false;
        (void)co_await FinishSeat(round, i, round->seats[i].incarnation);
        if (!round->seats[i].finished && round->seats[i].error.code == Code::kCorrupt) {
          round->seats[i].error.server = round->seats[i].answer.server.value;
          co_return Fail(round->seats[i].error);
        }
        round->seats[i].finished = true;
        continue;
      }
      if (settled || (enough && now - *enough >= options_.linger) || now - begun >= options_.fill_timeout) co_return Status();
    } else if (source.given_up || now - begun >= options_.order_timeout) {
      Error error(Code::kUnavailable, fmt::format("chunk {}: server {} failed to finish the recovery: {}",
                                                  ToString(round->attempt.writer.chunk), ToString(source.answer.server),
                                                  source.error.message.empty() ? "no answer" : source.error.message));
      error.server = source.answer.server.value;
      co_return Fail(std::move(error));
    }
    const Nanos wait = enough ? std::max<Nanos>(*enough + options_.linger - now, 1ms) : Nanos(1s);
    co_await round->changed.WaitFor(wait);
  }
}

}  // namespace picket
