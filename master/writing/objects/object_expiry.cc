#include "master/writing/objects/object_expiry.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "common/obs/log.h"
#include "master/metadata/store/keys.h"
#include "proto/buckets.pb.h"

namespace picket {
namespace {

constexpr Nanos kExpiryPausePerEntry = 100us;
constexpr Nanos kExpiryPausePerPage = 1ms;
constexpr Nanos kAwaitReportsPause = 500ms;
constexpr size_t kSettingsRowsPerTurn = 8;

}  // namespace

ObjectExpiry::ObjectExpiry(Env& env, const Namespace& names, const SessionTable& sessions, const RangeLockTable& locks,
                           FilesInUse& in_use, PurgeQueue& purge, FileService& files, DeletionAudit& audit, Nanos day)
    : env_(env),
      store_(names.store()),
      in_use_(in_use),
      files_(files),
      audit_(audit),
      interval_(std::min<Nanos>(day / 10, 1min)),
      clock_(store_.age_clock(), day),
      sources_{names, sessions, locks, in_use, purge, clock_} {}

void ObjectExpiry::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the expiry of objects",
              .effect = TaskEffect::kDeletesFiles,
              .duty = MasterDuty::kObjectExpiry,
              .interval = interval_,
              .retry = 1s,
              .step = [this](const TaskContext& task) { return Step(task); },
              .backlog = [this]() -> Result<BackgroundTasks::Backlog> { return MeasureBacklog(); }});
}

StepResult ObjectExpiry::Step(const TaskContext& task) {
  if (!searched_ || env_.Now() - *searched_ >= interval_) PICKET_CO_TRY(co_await FindBuckets());
  if (IsPaused() || unfinished_.empty()) co_return NextStep::Idle();
  if (!in_use_.IsComplete()) co_return NextStep::Pause(kAwaitReportsPause);
  const auto next = unfinished_.upper_bound(last_turn_);
  last_turn_ = next != unfinished_.end() ? *next : *unfinished_.begin();
  PICKET_CO_ASSIGN(entries, co_await Advance(task, last_turn_));
  ++pages_;
  co_return NextStep::Pause(kExpiryPausePerPage + kExpiryPausePerEntry * static_cast<int64_t>(entries));
}

Task<Status> ObjectExpiry::FindBuckets() {
  std::set<InodeId> found;
  for (std::string after;;) {
    Result<std::vector<MetaRow>> rows;
    co_await store_.ReadWithoutWaiting([&] { rows = store_.Scan(keys::kBuckets, after, kSettingsRowsPerTurn); });
    if (!rows) co_return Fail(rows.error());
    for (const MetaRow& row : *rows) {
      proto::BucketSettings settings;
      if (!settings.ParseFromString(row.value)) co_return Fail(Code::kCorrupt, "the settings of a bucket do not parse");
      if (settings.lifecycle().rules().empty()) continue;
      const InodeId bucket(keys::LastNumber(row.key));
      found.insert(bucket);
      BeginWalkIfDue(bucket, settings.lifecycle().revision());
    }
    if (rows->size() < kSettingsRowsPerTurn) break;
    after = rows->back().key;
    co_await env_.Sleep(kExpiryPausePerPage);
  }
  std::erase_if(walks_, [&found](const auto& walk) { return !found.contains(walk.first); });
  std::erase_if(unfinished_, [&found](InodeId bucket) { return !found.contains(bucket); });
  in_use_.SetTracking(!found.empty());
  searched_ = env_.Now();
  co_return Status();
}

// A walk is finished first, or a bucket whose rules are set again and again would never be walked to its end.
void ObjectExpiry::BeginWalkIfDue(InodeId bucket, uint64_t rules_revision) {
  Walk& walk = walks_[bucket];
  if (walk.rules_revision == rules_revision && walk.day == clock_.today()) return;
  if (unfinished_.insert(bucket).second) walk = {rules_revision, clock_.today(), {Level{""}}, "", 0};
}

Task<Result<size_t>> ObjectExpiry::Advance(const TaskContext& task, InodeId bucket) {
  Walk& walk = walks_.at(bucket);  // only this task changes the map
  auto& levels = walk.levels;
  const bool uploads = levels.empty();
  Result<ExpiryJudge::Page> page;
  co_await store_.ReadWithoutWaiting([&] {
    const auto judge = ExpiryJudge::Of(sources_, bucket);
    if (!judge) {
      page = Fail(judge.error());
    } else {
      page = uploads ? judge->ListUploads(walk.after_upload)
                     : judge->ListObjects(levels.back().directory, levels.back().after);
    }
  });
  if (!page) {
    PICKET_CO_TRY(PassOver(page.error(), &walk));
    page = ExpiryJudge::Page();
  }
  for (const std::string& candidate : page->candidates) {
    co_await env_.Sleep(kExpiryPausePerEntry);
    Status removed;
    if (uploads) {
      removed = co_await AbortIfDue(task, bucket, candidate);
    } else {
      removed = co_await DeleteIfDue(task, bucket, candidate);
    }
    if (!removed) PICKET_CO_TRY(PassOver(removed.error(), &walk));
    if (IsPaused()) co_return page->entries;
  }
  if (!page->candidates.empty()) {
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    co_await store_.AwaitCompaction();
  }
  if (uploads) {
    walk.after_upload = page->last;
    if (page->last.empty()) unfinished_.erase(bucket);
  } else {
    walk.MovePast(*page);
  }
  co_return page->entries;
}

void ObjectExpiry::Walk::MovePast(const ExpiryJudge::Page& page) {
  levels.back().after = page.last;
  levels.back().subdirectories.assign(page.directories.rbegin(), page.directories.rend());
  while (!levels.empty() && levels.back().after.empty() && levels.back().subdirectories.empty()) levels.pop_back();
  if (levels.empty() || levels.back().subdirectories.empty()) return;
  Level inner{levels.back().directory + levels.back().subdirectories.back() + "/"};
  levels.back().subdirectories.pop_back();
  levels.push_back(std::move(inner));
}

Task<Status> ObjectExpiry::DeleteIfDue(const TaskContext& task, InodeId bucket, std::string key) {
  Result<std::optional<ExpiryJudge::Deletion>> planned;
  co_await store_.ReadWithoutWaiting([&] {
    const auto judge = ExpiryJudge::Of(sources_, bucket);
    planned = judge ? judge->PlanDeletion(key) : Fail(judge.error());
  });
  if (!planned) co_return Fail(planned.error());
  if (!*planned || IsPaused()) co_return Status();
  PICKET_CO_TRY(task.MayGoOn());
  Batch batch;
  const proto::DeleteRequest& request = (*planned)->request;
  PICKET_CO_ASSIGN(deleted, files_.Delete(request, &batch));
  PICKET_CO_TRY(task.duty().Stage(std::move(batch)));
  audit_.Record({.task = "expiry",
                 .path = request.path(),
                 .user = request.caller().user(),
                 .rule = (*planned)->rule_id,
                 .to = deleted.trash_path()});
  env_.Reached("object_expired");
  ++removed_;
  co_return Status();
}

Task<Status> ObjectExpiry::AbortIfDue(const TaskContext& task, InodeId bucket, std::string row_key) {
  Result<std::optional<ExpiryJudge::Abort>> planned;
  co_await store_.ReadWithoutWaiting([&] {
    const auto judge = ExpiryJudge::Of(sources_, bucket);
    planned = judge ? judge->PlanAbort(row_key) : Fail(judge.error());
  });
  if (!planned) co_return Fail(planned.error());
  if (!*planned || IsPaused()) co_return Status();
  PICKET_CO_TRY(task.MayGoOn());
  Batch batch;
  PICKET_CO_TRY(sources_.uploads().Abort(&batch, (*planned)->upload, sources_.sessions));
  PICKET_CO_TRY(task.duty().Stage(std::move(batch)));
  audit_.Record({.task = "expiry",
                 .path = UploadTable::TargetIn(row_key),
                 .user = (*planned)->user,
                 .rule = (*planned)->rule_id,
                 .upload_id = UploadTable::IdIn(row_key)});
  ++removed_;
  co_return Status();
}

Status ObjectExpiry::PassOver(const Error& error, Walk* walk) {
  constexpr std::array kOfMaster{Code::kReadOnly, Code::kCorrupt, Code::kIoError};
  if (IsRetryable(error.code) || std::ranges::count(kOfMaster, error.code) > 0) return Fail(error);
  const bool gone = error.code == Code::kNotFound || error.code == Code::kNotDirectory;
  if (!gone && walk->refusals++ == 0) PICKET_LOG(env_, kInfo, "an expiry rule is not applied: {}", error.message);
  return {};
}

bool ObjectExpiry::IsPaused() {
  const bool was_running = std::exchange(pause_, clock_.CheckPause()).empty();
  if (was_running && !pause_.empty() && !walks_.empty()) PICKET_LOG(env_, kWarning, "{}", pause_);
  return !pause_.empty();
}

BackgroundTasks::Backlog ObjectExpiry::MeasureBacklog() const {
  BackgroundTasks::Backlog backlog{0, "buckets", pages_, env_.Now(), ""};
  if (!pause_.empty()) return backlog;
  backlog.left = unfinished_.size();
  backlog.behind = std::ranges::any_of(unfinished_, [this](InodeId id) { return walks_.at(id).day < clock_.today(); });
  return backlog;
}

std::string ObjectExpiry::Summary() const {
  if (walks_.empty()) return "";
  return fmt::format(
      "buckets with rules: {}, still to be checked today: {}; objects and uploads expired under this "
      "master: {}",
      walks_.size(), unfinished_.size(), removed_);
}

std::vector<std::string> ObjectExpiry::Problems() const {
  std::vector<std::string> problems;
  if (!walks_.empty() && !pause_.empty())
    problems.push_back(fmt::format("{}; buckets waiting: {}", pause_, unfinished_.size()));
  const auto hindered = std::ranges::count_if(walks_, [](const auto& walk) { return walk.second.refusals > 0; });
  if (hindered > 0) {
    problems.push_back(
        fmt::format("a guard, a permission or a move keeps rules from being applied in {} of {} buckets; "
                    "still to be checked today: {}",
                    hindered, walks_.size(), unfinished_.size()));
  }
  return problems;
}

}  // namespace picket
