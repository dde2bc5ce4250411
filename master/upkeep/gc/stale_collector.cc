#include "master/upkeep/gc/stale_collector.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {

void StaleCollector::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "stale replica collection",
              .effect = TaskEffect::kDeletesReplicas,
              .interval = options_.interval,
              .step = [this](const TaskContext& task) { return IdleAfter(Pass(task)); }});
}

Task<Status> StaleCollector::Pass(const TaskContext& task) {
  std::set<ChunkId> ordered;
  ChunkId unused;
  PICKET_CO_TRY(co_await Walk(task, [this](ChunkId) { return TakeOrphans(); }, &unused, &ordered));
  PICKET_CO_TRY(co_await Walk(task, [this](ChunkId after) { return NextSuspects(after); }, &suspects_after_, &ordered));
  PICKET_CO_TRY(co_await Walk(
      task, [this](ChunkId after) { return locations_.NextIrregular(after, kStep); }, &irregular_after_, &ordered));
  co_return co_await Walk(task, [this](ChunkId after) { return locations_.Next(after, kStep); }, &after_, &ordered);
}

std::vector<ChunkId> StaleCollector::TakeOrphans() {
  std::vector<ChunkId> chunks;
  for (const auto& [chunk, blocks_client] : locations_.orphans().Take(kStep)) chunks.push_back(chunk);
  return chunks;
}

std::vector<ChunkId> StaleCollector::NextSuspects(ChunkId after) const {
  std::vector<ChunkId> chunks;
  for (auto it = suspects_.upper_bound({after, ServerId(UINT64_MAX)}); it != suspects_.end() && chunks.size() < kStep; ++it) {
    if (chunks.empty() || chunks.back() != it->first.first) chunks.push_back(it->first.first);
  }
  return chunks;
}

Task<Status> StaleCollector::Walk(const TaskContext& task, std::function<std::vector<ChunkId>(ChunkId)> next,
                                  ChunkId* after, std::set<ChunkId>* ordered) {
  Nanos fruitless{};
  for (size_t looked = 0; looked < kMaxPerPass && fruitless < kFruitlessTime; looked += kStep) {
    PICKET_CO_TRY(task.MayGoOn());
    const Mono begun = env_.Now();
    const std::vector<ChunkId> chunks = next(*after);
    co_await chunks_.Preload(chunks);
    const bool last = chunks.size() < kStep;
    const size_t known = suspects_.size();
    std::vector<Victim> due;
    for (ChunkId chunk : chunks) {
      if (!ordered->contains(chunk)) PICKET_CO_TRY(Look(chunk, &due));
    }
    if (due.empty() && suspects_.size() == known) fruitless += env_.Now() - begun;
    *after = last ? ChunkId() : chunks.back();
    for (const Victim& victim : due) {
      ordered->insert(victim.chunk);
      if (!co_await deletes_.Room(victim.replica.server)) continue;
      PICKET_CO_TRY(task.MayGoOn());
      auto record = chunks_.Get(victim.chunk);
      if (!record) co_return Fail(record.error());
      if (!MayGo(victim.chunk, *record ? &**record : nullptr, victim.replica)) continue;
      env_.Reached("stale_replica_deleted");
      deletes_.Start(victim);
    }
    if (last) break;
    co_await env_.Sleep(Nanos(0));
  }
  co_return Status();
}

Worth StaleCollector::Judge(ChunkId chunk, const record::Chunk* record, Replica replica) const {
  replica.leaving = Leaving::kNo;
  return view_.Judge(chunk, record, replica);
}

bool StaleCollector::HasPlace(bool known, bool stuck) const {
  return stuck ? suspects_.size() < kMaxSuspects / 2 : known || suspects_.size() < kMaxSuspects;
}

Status StaleCollector::Look(ChunkId chunk, std::vector<Victim>* due) {
  auto found = chunks_.Get(chunk);
  if (!found) return Fail(found.error());
  const record::Chunk* record = *found ? &**found : nullptr;
  std::optional<Replica> victim;
  Suspects now;
  for (const Replica& replica : locations_.Of(chunk)) {
    const Worth worth = Judge(chunk, record, replica);
    if (worth != Worth::kStale && worth != Worth::kOrphan && worth != Worth::kAhead) continue;
    const std::pair key(chunk, replica.server);
    Suspect suspect{replica.instance, replica.version, env_.Now()};
    const auto known = suspects_.find(key);
    if (known != suspects_.end() && known->second.instance == replica.instance &&
        known->second.version == replica.version) {
      suspect = known->second;
    }
    const bool orphan = worth == Worth::kOrphan && !PICKET_MUTANT(orphan_waits);
    const Nanos grace = orphan ? options_.orphan_grace : options_.settle;
    const bool may_go = MayGo(chunk, record, replica);
    // The one whose order may be under way comes before all others.
    const bool ordered = replica.leaving != Leaving::kNo;
    const Nanos age = env_.Now() - suspect.since;
    if (may_go && age >= grace && (!victim || ordered)) victim = replica;
    const bool stuck = !may_go || !deletes_.HasReported(replica) || age >= grace + kStuckAfter;
    if (!HasPlace(known != suspects_.end(), stuck)) continue;
    if (worth == Worth::kAhead && !std::exchange(suspect.told, true)) {
      PICKET_LOG(env_, kError, "AHEAD_OF_MASTER: chunk {} on chunkserver {} has version {}, minted here are {}",
                 ToString(chunk), ToString(replica.server), replica.version.ToString(),
                 Version(record != nullptr ? record->minted() : 0).ToString());
    }
    if (!may_go && replica.state == proto::CORRUPT && !suspect.told) {
      suspect.told = true;
      PICKET_LOG(env_, kWarning, "chunk {} on chunkserver {} is corrupt and stays: too few other replicas count",
                 ToString(chunk), ToString(replica.server));
    }
    now.emplace(key, suspect);
  }
  suspects_.erase(suspects_.lower_bound({chunk, ServerId()}), suspects_.upper_bound({chunk, ServerId(UINT64_MAX)}));
  suspects_.merge(now);
  if (!victim) return {};
  if (auto named = deletes_.Name(chunk, *victim)) due->push_back(*named);
  return {};
}

bool StaleCollector::MayGo(ChunkId chunk, const record::Chunk* record, const Replica& replica) const {
  // Of one that is gone already, or was replaced, the order's own check knows.
  const bool other_leaves = std::ranges::any_of(locations_.Of(chunk), [&](const Replica& other) {
    return other.server != replica.server && other.leaving != Leaving::kNo;
  });
  if (other_leaves) return false;
  switch (Judge(chunk, record, replica)) {
    case Worth::kOrphan:
      if (chunks_.IsBeingMade(chunk) && !PICKET_MUTANT(making_is_no_orphan)) return false;
      return chunks_.MayBeOurs(chunk) && (!reserved_.Stands(chunk) || PICKET_MUTANT(reserved_is_no_orphan));
    case Worth::kStale:
      return EnoughWithout(chunk, *record);
    default:
      return false;
  }
}

bool StaleCollector::EnoughWithout(ChunkId chunk, const record::Chunk& record) const {
  if (record.integrity() || record.minted() != record.current()) return false;
  if (!record.sealed()) {
    const auto session = sessions_.Find(InodeId(record.inode()));
    if (!session || session->recovering) return false;
  }
  const Redundancy redundancy = view_.RedundancyOf(chunk, record);
  const size_t good = redundancy.confirmed.size();
  if (!record.sealed() && good < static_cast<size_t>(record.members_size())) return false;
  return redundancy.MeetsGoal(&Redundancy::confirmed) || PICKET_MUTANT(stale_goal_first);
}

}  // namespace picket
