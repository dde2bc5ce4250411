#include "master/writing/service/snapshot_scheduler.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <functional>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/metadata/namespace/snapshots/snapshot_diff.h"
#include "master/metadata/namespace/snapshots/snapshot_limits.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/file_limits.h"

namespace picket {
namespace {

Status CheckScheduleRule(const std::string& name, const proto::SnapshotSchedule& wanted) {
  using Limits = SnapshotScheduler;
  constexpr size_t kLongestName = 64;
  const auto plain = [](unsigned char c) { return c < 128 && (std::isalnum(c) != 0 || c == '-' || c == '_'); };
  if (name.size() > kLongestName || !std::ranges::all_of(name, plain)) {
    return Fail(Code::kInvalidArgument, "the name of a schedule has up to 64 letters, digits, hyphens and underscores");
  }
  if (std::cmp_less(wanted.every_ms(), Limits::kShortestInterval / 1ms) ||
      std::cmp_greater(wanted.every_ms(), Limits::kLongestInterval / 1ms) || wanted.keep() < 1 ||
      wanted.keep() > Limits::kMaxKept) {
    return Fail(
        Code::kInvalidArgument,
        fmt::format("a schedule needs an interval from 1s to 3650d, and keeps 1 to {} snapshots", Limits::kMaxKept));
  }
  return {};
}

// How many of the oldest of the `made` snapshots leave the schedule, so that its new rule cannot remove them.
size_t CountReleased(const proto::SnapshotRequest& request, const record::SnapshotSchedule* former, size_t made) {
  if (!request.has_schedule()) return made;
  if (request.prune() || PICKET_MUTANT(schedule_change_keeps)) return 0;
  const proto::SnapshotSchedule& wanted = request.schedule();
  if (former == nullptr || former->every_ms() != wanted.every_ms()) return made;
  return wanted.keep() < former->keep() ? made - std::min<size_t>(made, wanted.keep()) : 0;
}

}  // namespace

SnapshotScheduler::SnapshotScheduler(Env& env, MetaStore& store, Changes changes, Namespace& names,
                                     SnapshotService& snapshots)
    : env_(env), store_(store), changes_(changes), names_(names), snapshots_(snapshots), changed_(env) {
  snapshots_.ServeSchedulesWith(std::bind_front(&SnapshotScheduler::Serve, this));
}

const SnapshotIndex::Revisions& SnapshotScheduler::SnapshotsOf(const Key& key) const {
  const SnapshotIndex& index = names_.snapshots().index();
  return PICKET_MUTANT(schedule_removes_own) ? index.Of(key.first).all : index.OfSchedule(key.first, key.second);
}

proto::SnapshotSchedule SnapshotScheduler::Describe(const Key& key, const record::SnapshotSchedule& schedule,
                                                    const Path& path) const {
  proto::SnapshotSchedule out;
  out.set_path(path.ToString());
  out.set_name(key.second);
  out.set_every_ms(schedule.every_ms());
  out.set_keep(schedule.keep());
  const SnapshotIndex::Revisions& made = SnapshotsOf(key);
  out.set_snapshots(static_cast<uint32_t>(made.size()));
  if (!made.empty()) out.set_newest_ns(names_.snapshots().all().at(*made.rbegin()).made_at_ns());
  if (const auto failed = failures_.find(key); failed != failures_.end()) {
    out.set_failure(failed->second.error.ToString());
  }
  return out;
}

Task<Result<proto::SnapshotResponse>> SnapshotScheduler::Serve(proto::SnapshotRequest request) {
  if (request.action() != proto::SnapshotRequest::LIST_SCHEDULES) {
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

Status SnapshotScheduler::CheckRoom(const Key& key, const record::SnapshotSchedule& wanted, size_t released,
                                    const proto::Caller& caller) const {
  const bool superuser = IsSuperuser(names_.superusers(), caller);
  const record::SnapshotSchedule* const former = table().Find(key);
  const size_t counted = std::max<size_t>(SnapshotsOf(key).size(), former != nullptr ? former->keep() : 0);
  if (const size_t needed = released + wanted.keep(); needed > counted) {
    PICKET_TRY(CheckSnapshotRoom(names_, snapshots_.limit(), superuser ? "" : wanted.user(), needed - counted));
  }
  if (former != nullptr) return {};
  const auto& schedules = table().all();
  const size_t owned =
      std::ranges::count_if(schedules, [&](const auto& other) { return other.second.user() == wanted.user(); });
  const bool all = schedules.size() >= ScheduleTable::kMaxSchedules;
  if (!all && (owned < kMaxSchedulesOfOwner || superuser)) return {};
  return Fail(Error(Code::kQuotaExceeded,
                    fmt::format("{} {} snapshot schedules already, which is the limit",
                                all ? "there are" : "the directory's owner has", all ? schedules.size() : owned))
                  .WithNextStep("end one with 'picket snapshot schedule DIR --off'"));
}

Result<proto::SnapshotResponse> SnapshotScheduler::Set(const proto::SnapshotRequest& request, Batch* batch) {
  const auto at = CheckAccess(names_, request);
  PICKET_ASSIGN(directory, TargetOf(at));
  if (!directory.is_directory()) {
    return Fail(Code::kNotDirectory, at->path.Quoted() + " is not a directory, and only those can have a schedule");
  }
  const Key key(directory.id, request.action() == proto::SnapshotRequest::NAMED_SCHEDULE ? request.name() : "");
  const record::SnapshotSchedule* const former = table().Find(key);
  const size_t released = CountReleased(request, former, SnapshotsOf(key).size());
  record::SnapshotSchedule wanted;
  wanted.set_every_ms(request.schedule().every_ms());
  wanted.set_keep(request.schedule().keep());
  if (directory.inode.owner() != names_.superusers().user) wanted.set_user(directory.inode.owner());
  if (request.has_schedule()) {
    PICKET_TRY(CheckOutsideTrash(at->path));
    PICKET_TRY(CheckScheduleRule(key.second, request.schedule()));
    PICKET_TRY(CheckRoom(key, wanted, released, request.caller()));
  } else if (former == nullptr && table().HasAny(directory.id)) {
    return Fail(Error(Code::kNotFound, at->path.Quoted() + " has only schedules with other names")
                    .WithNextStep("list them with 'picket snapshot schedule', and choose one with --name"));
  }

  proto::SnapshotResponse response;
  if (former != nullptr && (former->every_ms() != wanted.every_ms() || former->keep() != wanted.keep())) {
    *response.add_schedules() = Describe(key, *former, at->path);
  }
  response.set_released(static_cast<uint32_t>(released));
  for (size_t i = 0; i < released; ++i) {
    const uint64_t oldest = *SnapshotsOf(key).begin();
    names_.snapshots().Rename(batch, oldest, names_.snapshots().all().at(oldest).name());
  }
  request.has_schedule() ? table().Put(batch, key, wanted) : table().Remove(batch, key);
  failures_.erase(key);
  return response;
}

Task<Result<proto::SnapshotResponse>> SnapshotScheduler::List(proto::SnapshotRequest request) const {
  PICKET_CO_ASSIGN(at, CheckAccess(names_, request));
  PICKET_CO_TRY(at.CheckExists());
  proto::SnapshotResponse response;
  std::multimap<std::string, proto::SnapshotSchedule> by_path;
  size_t bytes = 0;
  StepPacer pacer(env_);
  for (Key key = ScheduleTable::KeyOfRow(request.cursor()); response.cursor().empty();) {
    co_await pacer.Pace();
    const auto next = table().all().upper_bound(key);
    if (next == table().all().end()) break;
    key = next->first;
    const std::optional<Path> path = names_.PathOf(key.first).value_or(std::nullopt);
    if (!path || !path->IsWithin(at.path) || !IsVisible(names_, request.caller(), *path, at.path)) continue;
    const auto directory = names_.Get(key.first);
    if (!directory || !CheckListing(names_, request.caller(), *directory)) continue;
    bytes += by_path.emplace(path->ToString(), Describe(key, next->second, *path))->second.ByteSizeLong();
    if (request.limit() != 0 && (by_path.size() >= request.limit() || bytes >= kSnapshotPageBytes)) {
      response.set_cursor(keys::Schedule(key.first, key.second));
    }
  }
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
  co_return table().all().empty() ? NextStep::Idle(1h) : NextStep::Idle();
}

bool SnapshotScheduler::IsDue(const Key& key, const record::SnapshotSchedule& schedule) const {
  const SnapshotIndex::Revisions& made = SnapshotsOf(key);
  if (made.empty()) return true;
  const record::Snapshot& newest = names_.snapshots().all().at(*made.rbegin());
  const AgeClock& clock = store_.age_clock();
  // One of format 8 has only the wall clock's time, which may seem to be in the future.
  const int64_t made_ns = newest.made_at_running_ns() != 0 ? newest.made_at_running_ns() : newest.made_at_ns();
  const Nanos age((PICKET_MUTANT(schedule_by_running_time) ? clock.wall_ns() : clock.running_ns()) - made_ns);
  return std::chrono::abs(age) >= schedule.every_ms() * 1ms;
}

// Fails for as long as one schedule does.
Task<Status> SnapshotScheduler::Pass(const TaskContext& task) {
  StepPacer pacer(env_);
  for (Key key;;) {
    if (pacer.Spend()) co_await pacer.Yield();
    const auto next = table().all().upper_bound(key);
    if (next == table().all().end()) break;
    key = next->first;
    const auto failed = failures_.find(key);
    if (failed != failures_.end() && env_.Now() < failed->second.retry_at) continue;
    const bool due = IsDue(key, next->second);
    if (!due && failed == failures_.end() && SnapshotsOf(key).size() <= next->second.keep()) continue;
    const Nanos pause = std::min<Nanos>(kRetryAfter, next->second.every_ms() * 1ms);
    PICKET_CO_TRY(task.MayGoOn());
    const Status followed = co_await Follow(task, key, due);
    task.NoteProgress();
    failures_.erase(key);
    if (followed || table().Find(key) == nullptr) continue;
    PICKET_LOG(env_, kWarning, "the scheduled snapshot of directory {}: {}", ToString(key.first),
               followed.error().ToString());
    failures_.emplace(key, Failure{followed.error(), env_.Now() + pause});
  }
  std::erase_if(failures_, [this](const auto& failure) { return table().Find(failure.first) == nullptr; });
  if (failures_.empty()) co_return Status();
  co_return Fail(failures_.begin()->second.error.code, "a snapshot is overdue; see 'picket snapshot schedule'");
}

Task<Status> SnapshotScheduler::Follow(const TaskContext& task, Key key, bool due) {
  const auto found = names_.PathOf(key.first);
  if (!found && found.error().code != Code::kNotFound) co_return Fail(found.error());
  const std::optional<Path> path = found.value_or(std::nullopt);
  const auto* const volume = names_.guards().VolumeOf(VolumeAt(names_, key.first).value_or(InodeId()));
  const bool removed = volume != nullptr && volume->removed() && !PICKET_MUTANT(volume_ends_schedule);
  if (!path || !CheckOutsideTrash(*path) || removed) {
    PICKET_CO_TRY(store_.CheckWritable());
    Batch batch;
    table().Remove(&batch, key);
    PICKET_CO_TRY(co_await task.duty().Commit(std::move(batch)));
    co_return Status();
  }
  Status taken;
  if (due) taken = co_await snapshots_.TakeScheduled(task.duty(), key);
  const record::SnapshotSchedule* const schedule = table().Find(key);
  const SnapshotIndex::Revisions& made = SnapshotsOf(key);
  if (schedule == nullptr || made.size() <= schedule->keep()) co_return taken;
  std::vector<uint64_t> surplus(made.begin(), std::prev(made.end(), schedule->keep()));
  PICKET_CO_TRY(co_await snapshots_.RemoveScheduled(task.duty(), std::move(surplus)));
  co_return taken;
}

}  // namespace picket
