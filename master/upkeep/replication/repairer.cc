#include "master/upkeep/replication/repairer.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "common/env/step_pacer.h"
#include "common/obs/log.h"
#include "master/upkeep/replication/repair_room.h"
#include "master/upkeep/replication/salvage_plan.h"

namespace picket {

Repairer::Repairer(Env& env, MetaStore& store, const Serving& serving, RepairView& view, LocationMap& locations,
                   ServerTable& servers, CloneOrders& clones, ExcessRemover& excess, Options options)
    : env_(env),
      store_(store),
      serving_(serving),
      view_(view),
      locations_(locations),
      servers_(servers),
      clones_(clones),
      excess_(excess),
      options_(std::move(options)),
      started_(env.Now()),
      wake_(env) {
  clones_.OnEnd(
      [this](const Clone& clone, Result<proto::CloneReplicaResponse> answer) { OnEnd(clone, std::move(answer)); });
}

bool Repairer::MayRepair() const { return JudgeTask(store_, serving_, kEffect).runs() && StartsIn() == 0ns; }

Nanos Repairer::StartsIn() const { return std::max<Nanos>(started_ + options_.first_after - env_.Now(), Nanos(0)); }

std::string Repairer::State() const {
  if (const TaskVerdict verdict = JudgeTask(store_, serving_, kEffect); !verdict.runs())
    return std::string(verdict.reason);
  return StartsIn() > 0ns ? "starting: servers have time to register" : "running";
}

void Repairer::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = kTaskName,
              .effect = kEffect,
              .interval = options_.tick,
              .signal = &wake_,
              .step = [this](const TaskContext&) { return Step(); },
              .on_pause = [this] { return CancelCopies(); }});
}

Task<> Repairer::CancelCopies() {
  for (StepPacer pacer(env_, kStep); !clones_.under_way().empty() && !MayRepair();) {
    GiveUp(clones_.under_way().begin()->first, State());
    if (pacer.Spend()) co_await pacer.Yield();
  }
}

StepResult Repairer::Step() {
  if (StartsIn() > 0ns) co_return NextStep::Idle();
  const Mono begun = env_.Now();
  const uint64_t done = counts_.done;
  const Status ticked = co_await Tick();
  // Planning must not take most of the master's time. Copies that end meanwhile are replaced together.
  if (!fast_pass_ && !clones_.under_way().empty())
    co_await env_.Sleep(std::min(2 * (env_.Now() - begun), options_.tick));
  PICKET_CO_TRY(ticked);
  co_return fast_pass_ || counts_.done != done ? NextStep::More() : NextStep::Idle();
}

Task<Status> Repairer::Tick() {
  WatchServers(view_.Servers());
  // Every copy that ends causes a tick, and thousands may be under way.
  if (env_.Now() >= check_clones_at_) {
    const auto periods = static_cast<int64_t>(1 + (clones_.under_way().size() / kCheckedPerPeriod));
    check_clones_at_ = env_.Now() + periods * options_.tick / 4;
    for (ChunkId after; !CheckClones(&after);) co_await env_.Sleep(Nanos(0));
  }
  PICKET_CO_TRY(co_await LookAtHints());
  PICKET_CO_TRY(co_await WalkOn());
  PICKET_CO_TRY(co_await PassOn());
  // The locations of a chunk that was put are noted once its record is durable. Until then it seems under-replicated.
  if (queue_.size() > 0) {
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    co_await env_.Sleep(Nanos(0));  // whoever committed it runs first
  }
  if (!MayRepair()) co_return Status();
  queue_.Wake(env_.Now(), kMaxTriedPerTick);
  co_return co_await StartCopies();
}

void Repairer::WatchServers(const RepairServers& now) {
  for (const auto& [id, server] : now) {
    if (server.unseen) continue;
    const bool first_seen = !known_.contains(id);
    Known& known = known_[id];
    const uint64_t session = servers_.Find(id)->session;
    const bool missed = server.missed && server.duty != Duty::kMaintenance;
    const bool lost = missed && !known.missed;
    const bool reported = server.reported && (!known.reported || known.session != session);
    if (lost && server.duty != Duty::kLetGo) {
      PICKET_LOG(env_, kWarning, "chunkserver {} is given up: its chunks are copied elsewhere", ToString(id));
    }
    // What a server holds that nobody had seen before, the pass looks at.
    if (lost || (reported && !first_seen) || server.duty != known.duty) {
      std::erase_if(walks_, [&](const Walk& walk) { return walk.server == id; });
      walks_.push_back(Walk{id, ChunkId()});
    }
    if (reported) queue_.WakeBlocked(env_.Now(), kMaxTriedPerTick);
    known = Known{session, server.reported, missed, server.duty};
  }
}

bool Repairer::CheckClones(ChunkId* after) {
  std::vector<Clone> under_way;
  const std::map<ChunkId, Clone>& all = clones_.under_way();
  for (auto it = all.upper_bound(*after); it != all.end() && under_way.size() < kStep; ++it) {
    under_way.push_back(it->second);
  }
  if (under_way.empty()) return true;
  const RepairServers servers = view_.Servers();
  for (const RowBudget budget; const Clone& clone : under_way) {
    if (budget.spent()) return false;
    *after = clone.chunk;
    auto found = view_.Record(clone.chunk);
    if (!found) continue;  // said by the next look at it
    const record::Chunk record = *found ? **found : record::Chunk();
    const auto replicas = view_.chunks().Replicas(clone.chunk, &record);
    const CloneFacts& facts = clone.facts;
    std::string why;
    switch (JudgeClone(RepairCase{record, replicas, servers, options_.rules}, facts,
                       servers_.IsUp(facts.source, facts.source_incarnation),
                       servers_.IsUp(facts.target, facts.target_incarnation), &why)) {
      case CloneWorth::kWanted:
        break;
      case CloneWorth::kNotWanted:
        env_.Reached("clone_cancelled");
        GiveUp(clone.chunk, why);
        queue_.Remove(clone.chunk);
        LookAt(clone.chunk, record, servers);
        break;
      case CloneWorth::kReplan:
        env_.Reached("repair_replanned");
        GiveUp(clone.chunk, why);
        queue_.Wake(env_.Now(), kMaxTriedPerTick);
        break;
    }
  }
  return under_way.size() < kStep;
}

void Repairer::GiveUp(ChunkId chunk, const std::string& why) {
  PICKET_LOG(env_, kInfo, "the copy of chunk {} is given up: {}", ToString(chunk), why);
  ++counts_.cancelled;
  clones_.Cancel(chunk);
  queue_.Retry(chunk, env_.Now(), ServerId());
}

Task<Status> Repairer::LookAtHints() {
  for (size_t looked = 0; looked < kMaxWalkPerTick; looked += kStep) {
    const auto hints = locations_.attention().Take(kStep);
    if (hints.empty()) break;
    RepairServers servers = view_.Servers();
    StepPacer pacer(env_, [&] { servers = view_.Servers(); });
    for (const auto& [chunk, blocks_client] : hints) {
      PICKET_CO_TRY(Look(chunk, servers, blocks_client));
      if (pacer.Spend()) co_await pacer.Yield();
    }
    if (hints.size() < kStep) break;
  }
  co_return Status();
}

Task<Status> Repairer::WalkOn() {
  for (size_t looked = 0; looked < kMaxWalkPerTick && !walks_.empty(); looked += kStep) {
    co_await view_.table().Preload(locations_.NextOf(walks_.front().server, walks_.front().after, kStep));
    if (walks_.empty()) break;
    Walk& walk = walks_.front();
    const std::vector<ChunkId> chunks = locations_.NextOf(walk.server, walk.after, kStep);
    const RepairServers servers = view_.Servers();
    size_t done = 0;
    for (StepPacer step(env_, kStep); done < chunks.size() && !step.full(); ++done, step.Count(1)) {
      walk.after = chunks[done];
      PICKET_CO_TRY(Look(walk.after, servers));
    }
    if (done == chunks.size() && done < kStep) walks_.pop_front();
    if (done > 0) co_await env_.Sleep(Nanos(0));
  }
  co_return Status();
}

void Repairer::BeginFastPass() {
  fast_pass_ = FastPass{env_.Now()};
  pass_after_ = ChunkId();
  next_pass_ = env_.Now();
}

Task<Status> Repairer::PassOn() {
  if (!fast_pass_ && (!passed_once_ || queue_.TakeOverflow())) BeginFastPass();
  if (env_.Now() < next_pass_) co_return Status();
  const bool idle = queue_.size() == queue_.blocked_count();
  const size_t limit = fast_pass_ ? kMaxWalkPerTick : idle ? kIdlePassPerTick : kMaxPassPerTick;
  for (size_t looked = 0; looked < limit; looked += kStep) {
    co_await view_.table().PreloadScan(pass_after_, kStep);
    auto rows = view_.Records(pass_after_, kStep);
    if (!rows) co_return Fail(rows.error());
    const RepairServers servers = view_.Servers();
    size_t done = 0;
    for (StepPacer step(env_, kStep); done < rows->size() && !step.full(); ++done, step.Count(1)) {
      const ChunkRow& row = (*rows)[done];
      if (!IsFragment(row.record)) LookAt(row.id, row.record, servers);
      pass_after_ = row.id;
    }
    if (fast_pass_) fast_pass_->chunks += done;
    if (done == rows->size() && done < kStep) {
      if (const auto pass = std::exchange(fast_pass_, std::nullopt)) {
        PICKET_LOG(env_, kInfo, "examined all {} chunks in {} ms: {} are queued for repair", pass->chunks,
                   (env_.Now() - pass->begun) / 1ms, queue_.size());
      }
      passed_once_ = true;
      pass_after_ = ChunkId();
      next_pass_ = env_.Now() + options_.pass_pause;
      break;
    }
    co_await env_.Sleep(Nanos(0));
  }
  co_return Status();
}

Status Repairer::Look(ChunkId chunk, const RepairServers& servers, bool blocks_client) {
  auto owner = view_.chunks().OwnerOf(chunk);
  if (!owner) return Fail(owner.error());
  if (!*owner && !locations_.Of(chunk).empty()) locations_.orphans().Add(chunk);
  const ChunkRow row = std::move(*owner).value_or(ChunkRow{chunk, {}});
  LookAt(row.id, row.record, servers, blocks_client);
  return {};
}

namespace {

// A replica that was just sealed becomes a source with its server's next heartbeat.
Nanos RetryBlockedAfter(const std::vector<JudgedReplica>& replicas) {
  const bool fresh = std::ranges::any_of(replicas, [](const JudgedReplica& r) { return r.in_session && !r.reported; });
  return fresh ? Repairer::kFirstBackoff : Repairer::kBlockedRetry;
}

}  // namespace

void Repairer::LookAt(ChunkId chunk, const record::Chunk& record, const RepairServers& servers, bool blocks_client) {
  if (clones_.Find(chunk) != nullptr) return;
  const auto replicas = view_.chunks().Replicas(chunk, &record);
  const RepairRules rules = RulesFor(chunk);
  const RepairCase found{record, replicas, servers, rules};
  const bool was_lost = failed_salvages_.Contains(chunk);
  if (was_lost) failed_salvages_.ForgetUnless(chunk, SalvageKey(found));
  RepairPlan plan = JudgeRepair(found);
  using Step = RepairPlan::Step;
  if (plan.step != Step::kRemove) excess_.Forget(chunk);
  if (plan.step == Step::kNothing || plan.step == Step::kRemove) {
    if (plan.step == Step::kRemove) excess_.Note(chunk, /*whole_of_coded=*/record.has_coding() && !plan.fragment);
    if (plan.blocks_repair) excess_.Hurry(chunk);
    return queue_.Remove(chunk);
  }
  const RepairUrgency urgency{blocks_client, plan.priority, view_.IsInTrash(chunk, record), plan.survivable_losses};
  queue_.Put(chunk, urgency, env_.Now());
  if (plan.step == Step::kBlocked && queue_.Contains(chunk)) {
    queue_.Block(chunk, std::move(plan.reason), env_.Now() + RetryBlockedAfter(replicas));
  } else if (was_lost && !failed_salvages_.Contains(chunk)) {
    queue_.Retry(chunk, env_.Now(), ServerId());  // it was mended, or a copy has returned
  }
}

RepairRules Repairer::RulesFor(ChunkId chunk) const {
  RepairRules rules = options_.rules;
  rules.failed_salvage = failed_salvages_.KeyToSkip(chunk, env_.Now());
  return rules;
}

Task<Status> Repairer::StartCopies() {
  // The most urgent chunks may all be blocked, or wait for one busy server, while other servers are idle.
  std::vector<ChunkId> candidates = queue_.Ready(kMaxTriedPerTick);
  if (!clones_.full() && env_.Now() >= look_behind_at_ && !PICKET_MUTANT(repair_behind_head)) {
    look_behind_at_ = env_.Now() + kLookBehindEvery;
    std::ranges::copy(queue_.ReadyBehindHead(kMaxTriedPerTick), std::back_inserter(candidates));
  }
  for (std::span<const ChunkId> left = candidates; !left.empty() && MayRepair();) {
    const auto slice = left.first(std::min(left.size(), view_.PlansPerStep()));
    left = left.subspan(slice.size());
    PICKET_CO_TRY(StartCopiesOf(slice));
    if (left.empty() || (clones_.full() && !PICKET_MUTANT(repair_cluster_limit))) break;
    co_await env_.Sleep(Nanos(0));
  }
  co_return Status();
}

Status Repairer::StartCopiesOf(std::span<const ChunkId> candidates) {
  RepairServers servers = view_.Servers();
  clones_.CountInto(&servers);
  for (ChunkId chunk : candidates) {
    if (clones_.full() && !PICKET_MUTANT(repair_cluster_limit)) break;
    if (!queue_.Contains(chunk)) continue;  // a copy of it has ended since an earlier slice
    auto found = view_.Record(chunk);
    if (!found) return Fail(found.error());
    const record::Chunk record = *found ? **found : record::Chunk();
    const auto replicas = view_.chunks().Replicas(chunk, &record);
    RepairRules rules = RulesFor(chunk);
    rules.avoid = queue_.avoid(chunk);
    rules.failures = queue_.failures(chunk);
    rules.tie = env_.Random();
    RepairPlan plan = PlanRepair(RepairCase{record, replicas, servers, rules});
    switch (plan.step) {
      case RepairPlan::Step::kClone:
        if (!clones_.Start(view_.chunks(), chunk, record, plan)) break;
        CloneOrders::CountInto(&servers, clones_.Find(chunk)->facts);
        servers.at(plan.target).incoming_bytes += clones_.Find(chunk)->facts.length;
        if (plan.in_place) env_.Reached("repair_in_place");
        queue_.Started(chunk);
        break;
      case RepairPlan::Step::kWait:
        break;
      case RepairPlan::Step::kBlocked:
        servers_.room_demand().Note(RoomForRepair(servers, rules.min_write_replicas, record.length()));
        if (LacksRoom(RepairCase{record, replicas, servers, rules}, plan.priority)) excess_.HurryAll();
        queue_.Block(chunk, std::move(plan.reason), env_.Now() + RetryBlockedAfter(replicas));
        break;
      case RepairPlan::Step::kNothing:
      case RepairPlan::Step::kRemove:
        LookAt(chunk, record, servers);
        queue_.Remove(chunk);
        break;
    }
  }
  return {};
}

Status Repairer::Complete(const Clone& clone, const proto::CloneReplicaResponse& answer) {
  auto record = view_.Record(clone.chunk);
  if (!record) return Fail(record.error());
  const CloneFacts& facts = clone.facts;
  if (!*record || !IsCopyOf(**record, facts)) {
    env_.Reached("clone_superseded");
    return Fail(Code::kSuperseded, "the chunk has changed since");
  }
  const auto target = clones_.Check(clone, answer);
  if (!target) return Fail(target.error());
  locations_.Update(clone.output(), FromReport(facts.target, (*target)->session, answer.replica()));
  return {};
}

void Repairer::OnEnd(const Clone& clone, Result<proto::CloneReplicaResponse> answer) {
  Status ended;
  if (answer) {
    ended = Complete(clone, *answer);
  } else {
    ended = Fail(answer.error());
  }
  if (ended) {
    ++counts_.done;
    counts_.bytes += clone.facts.length;
    if (clone.facts.fragment && !clone.facts.inputs.empty()) {
      env_.Reached("fragment_rebuilt");
      ++counts_.rebuilt;
      counts_.rebuilt_bytes += clone.facts.length;
    }
    queue_.Remove(clone.chunk);
  } else {
    env_.Reached("clone_failed");
    ++counts_.failed;
    if (clone.facts.salvage != 0 && ended.error().code == Code::kCorrupt) {
      failed_salvages_.Note(clone.chunk, clone.facts.salvage, env_.Now());
    }
    const ServerId failed(ended.error().server != 0 ? ended.error().server : clone.facts.target.value);
    if (failed == clone.facts.target) servers_.NoteRefusal(failed, ended.error().code);
    PICKET_LOG(env_, kWarning, "{}chunk {} was not {} from {} to {}: {}",
               clone.facts.fragment ? "fragment " + std::to_string(clone.facts.index) + " of " : "",
               ToString(clone.chunk), clone.facts.inputs.empty() ? "copied" : "rebuilt", ToString(clone.facts.source),
               ToString(clone.facts.target), ended.error().ToString());
    const uint32_t failures = queue_.Contains(clone.chunk) ? queue_.failures(clone.chunk) : 0;
    queue_.Retry(clone.chunk, env_.Now() + std::min(kMaxBackoff, kFirstBackoff * (1u << std::min(failures, 6u))),
                 failed);
  }
  // It may lack another one; and who waited for these servers may go on.
  locations_.attention().Add(clone.chunk);
  wake_.NotifyAll();
}

}  // namespace picket
