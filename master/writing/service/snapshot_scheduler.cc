#include "master/writing/service/snapshot_scheduler.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/file_limits.h"

namespace picket {

SnapshotScheduler::SnapshotScheduler(Env& env, MetaStore& store, Changes changes, Namespace& names,
                                     SnapshotService& snapshots)
    : env_(env), store_(store), changes_(changes), names_(names), snapshots_(snapshots), changed_(env) {
  snapshots_.ServeSchedulesWith(std::bind_front(&SnapshotScheduler::Serve, this));
}

Result<SnapshotScheduler::Schedules> SnapshotScheduler::Load() const {
  const auto rows = store_.Scan(keys::kSchedules, "", kMaxSchedules);
  if (!rows) return Fail(rows.error());
  Schedules schedules;
  for (const MetaRow& row : *rows) {
    if (!schedules[InodeId(keys::LastNumber(row.key))].ParseFromString(row.value)) {
      return Fail(Code::kCorrupt, "a snapshot schedule does not parse");
    }
  }
  return schedules;
}

std::vector<uint64_t> SnapshotScheduler::SnapshotsOf(InodeId directory) const {
  std::vector<uint64_t> made;
  for (const auto& [as_of, snapshot] : names_.snapshots().all()) {
    const bool own = snapshot.scheduled() || PICKET_MUTANT(schedule_removes_own);
    if (own && snapshot.directory() == directory.value) made.push_back(as_of);
  }
  return made;
}

Task<Result<proto::SnapshotResponse>> SnapshotScheduler::Serve(proto::SnapshotRequest request) {
  if (request.action() == proto::SnapshotRequest::SCHEDULE) {
    auto response = co_await changes_.Run<proto::SnapshotRequest, proto::SnapshotResponse>(
        std::move(request), proto::SNAPSHOT, std::bind_front(&SnapshotScheduler::Set, this));
    changed_.NotifyAll();
    co_return response;
  }
  auto response = co_await List(std::move(request));
  if (response) response->set_revision(store_.revision());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

Status SnapshotScheduler::CheckRoom(const Entry& directory, const proto::Caller& caller) const {
  const auto schedules = Load();
  if (!schedules) return Fail(schedules.error());
  if (schedules->contains(directory.id)) return {};
  const size_t owned = std::ranges::count_if(*schedules, [&](const auto& schedule) {
    const auto other = names_.Get(schedule.first);
    return other && other->inode.owner() == directory.inode.owner();
  });
  const bool all = schedules->size() >= kMaxSchedules;
  if (!all && (owned < kMaxSchedulesOfOwner || IsSuperuser(names_.superusers(), caller))) return {};
  return Fail(Error(Code::kQuotaExceeded,
                    fmt::format("{} {} snapshot schedules already, which is the limit",
                                all ? "there are" : "the directory's owner has", all ? schedules->size() : owned))
                  .WithNextStep("end one with 'picket snapshot schedule DIR --off'"));
}

Result<proto::SnapshotResponse> SnapshotScheduler::Set(const proto::SnapshotRequest& request, Batch* batch) {
  const auto at = CheckAccess(names_, request);
  const auto directory = TargetOf(at);
  if (!directory) return Fail(directory.error());
  if (!directory->is_directory()) {
    return Fail(Code::kNotDirectory, at->path.Quoted() + " is not a directory, and only those can have a schedule");
  }
  if (!request.has_schedule()) {
    batch->Remove(keys::Schedule(directory->id));
    return proto::SnapshotResponse();
  }
  PICKET_TRY(CheckOutsideTrash(at->path));
  const proto::SnapshotSchedule& wanted = request.schedule();
  if (std::cmp_less(wanted.every_ms(), kShortestInterval / 1ms) ||
      std::cmp_greater(wanted.every_ms(), kLongestInterval / 1ms) || wanted.keep() < 1 || wanted.keep() > kMaxKept) {
    return Fail(Code::kInvalidArgument,
                fmt::format("a schedule needs an interval from 1s to 3650d, and keeps 1 to {} snapshots", kMaxKept));
  }
  PICKET_TRY(CheckRoom(*directory, request.caller()));
  record::SnapshotSchedule schedule;
  schedule.set_every_ms(wanted.every_ms());
  schedule.set_keep(wanted.keep());
  batch->Put(keys::Schedule(directory->id), schedule);
  failures_.erase(directory->id);
  return proto::SnapshotResponse();
}

Task<Result<proto::SnapshotResponse>> SnapshotScheduler::List(proto::SnapshotRequest request) const {
  const auto at = CheckAccess(names_, request);
  if (!at) co_return Fail(at.error());
  PICKET_CO_TRY(at->CheckExists());
  const auto schedules = Load();
  if (!schedules) co_return Fail(schedules.error());
  std::map<std::string, proto::SnapshotSchedule> by_path;
  for (StepPacer pacer(env_); const auto& [id, schedule] : *schedules) {
    co_await pacer.Pace();
    const std::optional<Path> path = names_.PathOf(id).value_or(std::nullopt);
    if (!path || !path->IsWithin(at->path) || !IsVisible(names_, request.caller(), *path, at->path)) continue;
    const auto directory = names_.Get(id);
    if (!directory || !CheckListing(names_, request.caller(), *directory)) continue;
    proto::SnapshotSchedule& out = by_path[path->ToString()];
    out.set_path(path->ToString());
    out.set_every_ms(schedule.every_ms());
    out.set_keep(schedule.keep());
    const std::vector<uint64_t> made = SnapshotsOf(id);
    out.set_snapshots(static_cast<uint32_t>(made.size()));
    if (!made.empty()) out.set_newest_ns(names_.snapshots().all().at(made.back()).made_at_ns());
    if (const auto failed = failures_.find(id); failed != failures_.end())
      out.set_failure(failed->second.error.ToString());
  }
  proto::SnapshotResponse response;
  for (auto& [path, schedule] : by_path) *response.add_schedules() = std::move(schedule);
  co_return response;
}

void SnapshotScheduler::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the snapshot schedule",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kSnapshots,
              .interval = kShortestInterval / 2,
              .signal = &changed_,
              .starts_at_once = true,
              .step = std::bind_front(&SnapshotScheduler::Step, this)});
}

StepResult SnapshotScheduler::Step(const TaskContext& task) {
  PICKET_CO_TRY(co_await Pass(task));
  const auto schedules = Load();
  co_return schedules && schedules->empty() ? NextStep::Idle(1h) : NextStep::Idle();
}

// Fails for as long as one schedule does. A user who is at the limit is no fault of the cluster.
Task<Status> SnapshotScheduler::Pass(const TaskContext& task) {
  const auto schedules = Load();
  if (!schedules) co_return Fail(schedules.error());
  std::erase_if(failures_, [&](const auto& failure) { return !schedules->contains(failure.first); });
  for (const auto& [id, schedule] : *schedules) {
    if (const auto failed = failures_.find(id); failed != failures_.end() && env_.Now() < failed->second.retry_at)
      continue;
    PICKET_CO_TRY(task.MayGoOn());
    const Status followed = co_await Follow(task, id, schedule);
    failures_.erase(id);
    if (followed) continue;
    PICKET_LOG(env_, kWarning, "the scheduled snapshot of directory {}: {}", ToString(id), followed.error().ToString());
    failures_.emplace(id,
                      Failure{followed.error(), env_.Now() + std::min<Nanos>(kRetryAfter, schedule.every_ms() * 1ms)});
  }
  for (const auto& [id, failure] : failures_) {
    if (failure.error.code == Code::kQuotaExceeded) continue;
    co_return Fail(failure.error.code, "a snapshot is overdue; see 'picket snapshot schedule'");
  }
  co_return Status();
}

Task<Status> SnapshotScheduler::Follow(const TaskContext& task, InodeId directory, record::SnapshotSchedule schedule) {
  const auto found = names_.PathOf(directory);
  if (!found && found.error().code != Code::kNotFound) co_return Fail(found.error());
  const std::optional<Path> path = found.value_or(std::nullopt);
  if (!path || !CheckOutsideTrash(*path)) {
    Batch batch;
    batch.Remove(keys::Schedule(directory));
    PICKET_CO_TRY(co_await task.duty().Commit(std::move(batch)));
    co_return Status();
  }
  std::vector<uint64_t> made = SnapshotsOf(directory);
  // After the clock was set back, the newest seems to be in the future.
  const Nanos age(made.empty() ? INT64_MAX : env_.WallNanos() - names_.snapshots().all().at(made.back()).made_at_ns());
  Status taken;
  if (std::chrono::abs(age) >= schedule.every_ms() * 1ms)
    taken = co_await snapshots_.TakeScheduled(task.duty(), directory);
  const auto current = store_.GetAs<record::SnapshotSchedule>(keys::Schedule(directory));
  if (!current) co_return Fail(current.error());
  const std::optional<record::SnapshotSchedule>& now = *current;
  made = SnapshotsOf(directory);
  if (!now || made.size() <= now->keep()) co_return taken;
  made.resize(made.size() - now->keep());
  PICKET_CO_TRY(co_await snapshots_.RemoveScheduled(task.duty(), std::move(made)));
  co_return taken;
}

}  // namespace picket
