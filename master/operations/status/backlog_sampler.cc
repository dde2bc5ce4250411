#include "master/operations/status/backlog_sampler.h"
#include "master/upkeep/coding/policy_walker.h"
#include "master/upkeep/gc/garbage_collector.h"
#include "master/writing/recovery/recovery.h"

#include <utility>

namespace picket {

void BacklogSampler::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the measuring of backlogs",
              .effect = TaskEffect::kObserves,
              .interval = kPeriod,
              .step = [this, tasks](const TaskContext&) { return Step(tasks); }});
}

StepResult BacklogSampler::Step(TaskRunner* tasks) {
  tasks->SampleBacklogs();
  Sample(tasks);
  in_.census.KeepRecent();
  co_return NextStep::Idle();
}

void BacklogSampler::Sample(TaskRunner* tasks) {
  const Mono now = env_.Now();
  uint64_t repairs = 0;
  for (size_t i = 0; i < kRepairPriorities; ++i)
    repairs += in_.repairer.queue().waiting(static_cast<RepairPriority>(i));
  tasks->NoteBacklog(Repairer::kTaskName,
                     {repairs, "chunks", in_.repairer.counts().done, now, "picket admin repair status"});

  BackgroundTasks::Backlog leaving{0, "chunks", 0, now, ""};
  for (const auto& [id, duty] : in_.servers.duties()) {
    const Departures::Progress* progress = in_.departures.ProgressOf(id);
    if (duty != Duty::kLeaving || progress == nullptr || progress->chunks == 0) continue;
    leaving.left += progress->chunks;
    leaving.command = "picket server show " + ToString(id);
  }
  tasks->NoteBacklog(Departures::kTaskName, std::move(leaving));

  const auto expired = in_.sessions.Expired(SessionTable::Limit::kHard);
  tasks->NoteBacklog(Recoverer::kTaskName, {expired.count, "files", expired.oldest.value, now, "picket fsck --open /"});

  if (!in_.census.last()) return;
  const ChunkCensus::Counts& census = *in_.census.last();
  tasks->NoteBacklog(GarbageCollector::kTaskName,
                     {census.undeleted, "chunks", census.first_undeleted.value, census.ended, ""});
  tasks->NoteBacklog(PolicyWalker::kTaskName,
                     {census.due_conversions, "chunks", in_.conversions.converted + in_.conversions.decoded,
                      census.ended, "picket admin repair status"});
}

}  // namespace picket
