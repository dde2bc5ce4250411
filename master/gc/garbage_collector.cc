#include "master/gc/garbage_collector.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {
namespace {

constexpr Nanos kPausePerWaitingRecord = 100us;
constexpr Nanos kLongestGarbagePause = 2min;

}  // namespace

Task<> GarbageCollector::Run(BackgroundTasks::Reporter reporter) {
  for (;;) {
    const Nanos rest = std::min(kLongestGarbagePause, kPausePerWaitingRecord * static_cast<int64_t>(fruitless_));
    co_await env_.Sleep(std::max(options_.interval, rest));
    leases_.Sweep();
    auto ok = co_await reporter.Step(Pass());
    if (ok) continue;
    const bool stops = store_.failed() || !serving_.Check();
    PICKET_LOG(env_, kWarning, "the garbage collector {}: {}", stops ? "stops" : "tries again later",
               ok.error().ToString());
    if (stops) co_return;
  }
}

bool GarbageCollector::EveryoneHeardSince(Mono when) const {
  return std::ranges::all_of(servers_.all(), [&](const auto& entry) {
    const Server& server = entry.second;
    return servers_.LivenessOf(server) == Liveness::kDead || (server.reported && server.heard > when);
  });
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

bool GarbageCollector::Look(const ChunkRow& garbage, std::vector<Victim>* due) {
  const Mono seen = first_seen_.try_emplace(garbage.id, env_.Now()).first->second;
  const std::vector<Replica> replicas = locations_.Of(garbage.id);
  for (const Replica& replica : replicas) {
    // A version that this history did not mint is an operator's matter (D14).
    if (replica.version.value > garbage.record.minted()) continue;
    if (auto victim = deletes_.Name(garbage.id, replica)) due->push_back(*victim);
  }
  const Mono settled = std::max(seen + options_.settle, activated_ + options_.dead_after);
  const bool gone =
      std::ranges::all_of(replicas, [&](const Replica& replica) { return IsGivenUp(replica.server, garbage.record); });
  return gone && env_.Now() > settled && !servers_.all().empty() && EveryoneHeardSince(settled);
}

Task<Status> GarbageCollector::Pass() {
  ChunkId after;
  size_t looked = 0;
  bool acted = false;
  if (!deletes_.Allowed()) first_seen_.clear();
  while (deletes_.Allowed()) {
    PICKET_CO_TRY(serving_.Check());
    auto rows = chunks_.Garbage(after, kStep);
    if (!rows) co_return Fail(rows.error());
    std::vector<Victim> due;
    std::vector<ChunkId> gone;
    std::map<ChunkId, Mono> still;
    for (const ChunkRow& row : *rows) {
      if (Look(row, &due)) {
        gone.push_back(row.id);
      } else {
        still[row.id] = first_seen_[row.id];
      }
    }
    const bool last = rows->size() < kStep;
    first_seen_.erase(first_seen_.upper_bound(after),
                      last ? first_seen_.end() : first_seen_.upper_bound(rows->back().id));
    first_seen_.merge(still);
    looked += rows->size();
    acted = acted || !gone.empty() || !due.empty();
    // Before any wait: a server that reports one of them meanwhile would be left with an orphan.
    if (!gone.empty()) PICKET_CO_TRY(co_await Forget(std::move(gone)));
    for (const Victim& victim : due) {
      if (!co_await deletes_.Room(victim.replica.server)) continue;
      PICKET_CO_TRY(serving_.Check());
      deletes_.Start(victim);
    }
    if (last) break;
    after = rows->back().id;
    co_await env_.Sleep(Nanos(0));
  }
  fruitless_ = acted ? 0 : looked;
  co_return Status();
}

Task<Status> GarbageCollector::Forget(std::vector<ChunkId> gone) {
  Batch batch;
  for (ChunkId id : gone) {
    chunks_.Forget(&batch, id);
    for (const Replica& replica : locations_.Of(id)) {
      locations_.Remove(id, replica.server);
      Server* server = servers_.Find(replica.server);
      if (server != nullptr && !PICKET_MUTANT(given_up_reports)) server->must_report = true;
    }
  }
  auto committed = co_await store_.Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  co_return Status();
}

}  // namespace picket
