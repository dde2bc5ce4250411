#include "master/upkeep/gc/garbage_collector.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {
namespace {

constexpr Nanos kPausePerWaitingRecord = 100us;
constexpr Nanos kLongestGarbagePause = 2min;
constexpr size_t kRowsPerForgetting = 1000;

// ChunkTable::Forget removes three rows, and writes two for each fragment.
size_t RowsToForget(const record::Chunk& garbage) {
  return 3 + (2 * static_cast<size_t>(garbage.coding().fragments_size()));
}

}  // namespace

void GarbageCollector::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = kTaskName,
              .effect = TaskEffect::kDeletesReplicas,
              .duty = MasterDuty::kGarbageCollection,
              .interval = options_.interval,
              .step = std::bind_front(&GarbageCollector::Pass, this)});
}

Mono GarbageCollector::EveryoneHeardAt() const {
  Mono oldest = servers_.all().empty() ? Mono::min() : Mono::max();
  for (const auto& [id, server] : servers_.all()) {
    if (servers_.LivenessOf(server) == Liveness::kDead) continue;
    oldest = std::min(oldest, server.reported ? server.heard : Mono::min());
  }
  return oldest;
}

bool GarbageCollector::IsGivenUp(ServerId id, const record::Chunk& garbage) const {
  const Server* server = servers_.Find(id);
  if (server == nullptr) return true;
  // It may count as dead until its report is complete, and must not have to begin again.
  if (!server->reported && env_.Now() - server->heard < options_.dead_after) return false;
  const ServerAvailability availability = view_.AvailabilityOf(id);
  // Fragments are released with the record, so a coded chunk waits for no dead server.
  if (garbage.has_coding()) return availability.liveness == Liveness::kDead;
  return availability.missed && availability.duty != Duty::kMaintenance;
}

bool GarbageCollector::Look(const ChunkRow& garbage, Mono heard, std::vector<Victim>* due, FirstSeen* still) const {
  const auto entry = first_seen_.find(garbage.id);
  const bool known = entry != first_seen_.end();
  const Mono seen = known && entry->second >= resumed_ ? entry->second : env_.Now();
  const std::vector<Replica> replicas = locations_.Of(garbage.id);
  for (const Replica& replica : replicas) {
    // A version that this history did not mint is an operator's matter (D14).
    if (replica.version.value > garbage.record.minted()) continue;
    if (auto victim = deletes_.Name(garbage.id, replica)) due->push_back(*victim);
  }
  const Mono settled = std::max(seen + options_.settle, activated_ + options_.dead_after);
  const bool gone =
      std::ranges::all_of(replicas, [&](const Replica& replica) { return IsGivenUp(replica.server, garbage.record); });
  if (gone && env_.Now() > settled && heard > settled) return true;
  // A chunk may wait for a server for ever. Half of the table is kept for those that only wait for time to pass.
  const bool fits = gone ? known || first_seen_.size() < kMaxRemembered : first_seen_.size() < kMaxRemembered / 2;
  if (fits) still->emplace(garbage.id, seen);
  return false;
}

StepResult GarbageCollector::Pass(const TaskContext& task) {
  ChunkId after;
  size_t looked = 0;
  bool acted = false;
  resumed_ = task.resumed();
  for (;;) {
    Result<std::vector<ChunkRow>> rows;
    co_await chunks_.store().ReadWithoutWaiting([&] { rows = chunks_.Garbage(after, kStep); });
    PICKET_CO_TRY(task.MayGoOn());
    if (!rows) co_return Fail(rows.error());
    std::vector<Victim> due;
    std::vector<ChunkId> gone;
    FirstSeen still;
    const Mono heard = rows->empty() ? Mono::min() : EveryoneHeardAt();
    size_t taken = 0;
    for (size_t written = 0; taken < rows->size() && written < kRowsPerForgetting; ++taken) {
      const ChunkRow& row = (*rows)[taken];
      if (!Look(row, heard, &due, &still)) continue;
      gone.push_back(row.id);
      written += RowsToForget(row.record);
    }
    const bool last = taken == rows->size() && taken < kStep;
    rows->resize(taken);
    first_seen_.erase(first_seen_.upper_bound(after),
                      last ? first_seen_.end() : first_seen_.upper_bound(rows->back().id));
    first_seen_.merge(still);
    looked += rows->size();
    acted = acted || !gone.empty() || !due.empty();
    // Before any wait: a server that reports one of them meanwhile would be left with an orphan.
    if (!gone.empty()) PICKET_CO_TRY(co_await Forget(task, std::move(gone)));
    for (const Victim& victim : due) {
      if (!co_await deletes_.Room(victim.replica.server)) continue;
      PICKET_CO_TRY(task.MayGoOn());
      deletes_.Start(victim);
    }
    if (last) break;
    after = rows->back().id;
    co_await env_.Sleep(Nanos(0));
  }
  const Nanos rest = std::min(kLongestGarbagePause, kPausePerWaitingRecord * static_cast<int64_t>(acted ? 0 : looked));
  co_return NextStep::Pause(std::max(options_.interval, rest));
}

Task<Status> GarbageCollector::Forget(const TaskContext& task, std::vector<ChunkId> gone) {
  Batch batch;
  for (ChunkId id : gone) {
    chunks_.Forget(&batch, id);
    for (const Replica& replica : locations_.Of(id)) {
      locations_.Remove(id, replica.server);
      Server* server = servers_.Find(replica.server);
      if (server != nullptr && !PICKET_MUTANT(given_up_reports)) server->must_report = true;
    }
  }
  auto committed = co_await task.duty().CommitPaced(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  co_return Status();
}

}  // namespace picket
