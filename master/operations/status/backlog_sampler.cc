#include "master/operations/status/backlog_sampler.h"

#include <utility>

namespace picket {

Task<> BacklogSampler::Run() {
  for (;;) {
    co_await env_.Sleep(kPeriod);
    Sample();
    in_.census.KeepRecent();
  }
}

void BacklogSampler::Note(const std::string& task, BackgroundTasks::Backlog backlog) {
  // A pause is reported by the check of its cause. Afterwards the task gets its full time again.
  if (in_.serving.quiet() || in_.safe_mode.starting()) {
    backlog.left = 0;
    backlog.behind = false;
  }
  tasks_.NoteBacklog(task, std::move(backlog));
}

void BacklogSampler::Sample() {
  const Mono now = env_.Now();
  uint64_t repairs = 0;
  for (size_t i = 0; i < kRepairPriorities; ++i)
    repairs += in_.repairer.queue().waiting(static_cast<RepairPriority>(i));
  Note(kRepair, {repairs, "chunks", in_.repairer.counts().done, now, "picket admin repair status"});

  BackgroundTasks::Backlog leaving{0, "chunks", 0, now, ""};
  for (const auto& [id, duty] : in_.servers.duties()) {
    const Departures::Progress* progress = in_.departures.ProgressOf(id);
    if (duty != Duty::kLeaving || progress == nullptr || progress->chunks == 0) continue;
    leaving.left += progress->chunks;
    leaving.command = "picket server show " + ToString(id);
  }
  Note(kDecommissioning, std::move(leaving));

  const auto expired = in_.sessions.Expired(SessionTable::Limit::kHard);
  Note(kLeaseRecovery, {expired.count, "files", expired.oldest.value, now, "picket fsck --open /"});

  for (const auto& [task, measure] : measures_) {
    // If the metadata cannot be read, the task's own steps fail too.
    if (auto backlog = measure()) Note(task, std::move(*backlog));
  }

  if (!in_.census.last()) return;
  const ChunkCensus::Counts& census = *in_.census.last();
  Note(kGarbageCollection, {census.undeleted, "chunks", census.first_undeleted.value, census.ended, ""});
  Note(kConversion, {census.due_conversions, "chunks", in_.conversions.converted + in_.conversions.decoded,
                     census.ended, "picket admin repair status"});
}

}  // namespace picket
