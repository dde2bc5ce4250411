#include "master/upkeep/replication/excess_remover.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {

void ExcessRemover::Note(ChunkId chunk, bool whole_of_coded) {
  const Nanos settle = whole_of_coded ? std::min(options_.settle, kSettleWhole) : options_.settle;
  if (due_.size() < kMaxNoted) due_.try_emplace(chunk, env_.Now() + settle);
}

void ExcessRemover::Hurry(ChunkId chunk) {
  if (PICKET_MUTANT(excess_blocks_repair)) return;
  if (due_.size() >= kMaxNoted && !due_.contains(chunk)) due_.erase(std::prev(due_.end()));
  due_[chunk] = env_.Now();
}

void ExcessRemover::HurryAll() { hurry_all_ = !PICKET_MUTANT(excess_takes_room); }

BackgroundTasks::Backlog ExcessRemover::MeasureBacklog() const {
  const auto is_due = [this](const auto& entry) { return entry.second <= env_.Now(); };
  const auto left = static_cast<uint64_t>(std::ranges::count_if(due_ | std::views::take(kStep), is_due));
  return {left, "chunks", looked_at_, env_.Now(), "picket admin repair status"};
}

void ExcessRemover::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "excess replica removal",
              .effect = TaskEffect::kDeletesReplicas,
              .interval = options_.tick,
              .step = std::bind_front(&ExcessRemover::Pass, this),
              .backlog = [this] { return MeasureBacklog(); }});
}

StepResult ExcessRemover::Pass(const TaskContext& task) {
  const bool all = std::exchange(hurry_all_, false);
  for (ChunkId after;;) {
    std::vector<ChunkId> due;
    size_t looked = 0;
    auto it = due_.upper_bound(after);
    for (; it != due_.end() && looked < kStep && due.size() < view_.PlansPerStep(); ++it, ++looked) {
      after = it->first;
      if (all || env_.Now() >= it->second || PICKET_MUTANT(excess_settles)) due.push_back(it->first);
    }
    const bool more = it != due_.end();
    for (ChunkId chunk : due) {
      while (verifying_.size() >= kMaxVerified) co_await verified_.Wait();
      if (verifying_.contains(chunk)) continue;
      for (size_t removed = 0; removed < kMaxAtOnce; ++removed) {
        if (!co_await Remove(task, chunk)) break;
      }
      task.NoteProgress();
    }
    if (!more) co_return NextStep::Idle();
    co_await env_.Sleep(Nanos(0));
    PICKET_CO_TRY(task.MayGoOn());
  }
}

std::optional<ExcessRemover::Choice> ExcessRemover::Choose(ChunkId chunk) const {
  auto record = view_.Record(chunk);
  if (!record || !*record) return std::nullopt;
  const auto replicas = view_.chunks().Replicas(chunk, &**record);
  const RepairServers servers = view_.Servers();
  const RepairPlan plan = JudgeRepair(RepairCase{**record, replicas, servers, options_.rules});
  if (plan.step != RepairPlan::Step::kRemove) return std::nullopt;
  const ChunkId id = plan.fragment ? plan.fragment : chunk;
  const Replica replica = *locations_.Find(id, plan.victim);
  const auto victim = replica.leaving == Leaving::kOrdered ? std::nullopt : deletes_.Name(id, replica);
  if (!victim) return std::nullopt;
  Choice choice{*victim, (*record)->has_coding() && !plan.fragment};
  const bool few_stay = !(*record)->has_coding() && (*record)->replication() < kUnverifiedFrom;
  if (!few_stay || replica.leaving != Leaving::kNo || PICKET_MUTANT(excess_verifies)) return choice;
  for (const ServerId server : view_.chunks().RedundancyOf(chunk, **record).in_service) {
    if (server != plan.victim) choice.to_verify.push_back({server, chunk, replica.version, replica.length});
  }
  return choice;
}

Task<> ExcessRemover::VerifyAndRemove(const TaskContext& task, SealedReplica survivor, std::set<ServerId> intact) {
  const Status verified = co_await VerifyReplica(&orders_, &servers_, survivor);
  intact.insert(survivor.server);
  if (verified) {
    (void)co_await Remove(task, survivor.chunk, std::move(intact));
  } else {
    PICKET_LOG(env_, kWarning, "chunk {} keeps its excess replica for now: {}", ToString(survivor.chunk),
               verified.error().ToString());
    due_.erase(survivor.chunk);
  }
  verifying_.erase(verifying_.find(survivor.chunk));
  verified_.NotifyAll();
}

Task<bool> ExcessRemover::Remove(const TaskContext& task, ChunkId chunk, std::set<ServerId> intact) {
  auto choice = Choose(chunk);
  if (choice && !deletes_.HasRoom(choice->victim.replica.server)) {
    if (!co_await deletes_.Room(choice->victim.replica.server)) co_return false;
    choice = Choose(chunk);
  }
  if (!task.MayGoOn()) choice.reset();
  ++looked_at_;
  const auto is_intact = [&intact](const SealedReplica& replica) { return intact.contains(replica.server); };
  if (choice && !choice->to_verify.empty() && std::ranges::none_of(choice->to_verify, is_intact)) {
    verifying_.insert(chunk);
    env_.Spawn(VerifyAndRemove(task, choice->to_verify.front(), std::move(intact)));
    co_return false;
  }
  due_.erase(chunk);
  if (!choice) co_return false;
  const Victim& victim = choice->victim;
  const bool again = victim.replica.leaving == Leaving::kUnanswered;
  if (again) {
    env_.Reached("excess_ordered_again");
  } else if (choice->whole_of_coded) {
    env_.Reached("whole_replica_removed");
    PICKET_LOG(env_, kDebug, "chunk {} is erasure coded: its whole replica on chunkserver {} is deleted",
               ToString(chunk), ToString(victim.replica.server));
    ++removed_;
  } else {
    env_.Reached("excess_removed");
    PICKET_LOG(env_, kInfo, "chunk {} has a replica too many: the one on chunkserver {} goes", ToString(victim.chunk),
               ToString(victim.replica.server));
    ++removed_;
  }
  deletes_.Start(victim);
  if (!choice->whole_of_coded || again) co_return false;
  co_await env_.Sleep(Nanos(0));  // the order marks its victim as leaving
  co_return true;
}

}  // namespace picket
