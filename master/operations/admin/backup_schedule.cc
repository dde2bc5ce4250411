#include "master/operations/admin/backup_schedule.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <tuple>

#include "common/base/mutation.h"
#include "common/base/utc_time.h"
#include "common/obs/log.h"
#include "common/obs/units.h"
#include "common/security/credentials.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/backup_format.h"

namespace picket {
namespace {

constexpr Nanos kLongestBackupWait = 1min;      // between looks at the directory, and until the first retry
constexpr uint64_t kBackupSyncBytes = 8 << 20;  // one large sync would delay the commits on the same disk
constexpr std::string_view kBackupTimePattern = "00000000T000000Z";

bool IsBackupTime(std::string_view text) {
  return std::ranges::equal(text, kBackupTimePattern, {}, [](char c) { return c >= '0' && c <= '9' ? '0' : c; });
}

std::string ManifestIn(const std::string& backup) { return backup + "/" + std::string(kBackupManifest); }

Task<Result<BackupManifest>> ReadManifestIn(Fs* fs, std::string backup, const ClusterSecret* secret) {
  PICKET_CO_ASSIGN(text, co_await ReadFile(fs, ManifestIn(backup)));
  co_return ParseManifest(text, *secret, backup);
}

// Exact names only: an operator may keep a compressed or encrypted copy beside each file.
bool IsWrittenByBackup(std::string_view name) {
  if (name == kBackupManifest || name == std::string(kBackupManifest) + ".tmp") return true;
  uint64_t id = 0;
  return FromHex(name.substr(name.rfind('-') + 1), &id) && name == BackupRowsFile(id);
}

// The manifest goes first, so that what is left after a crash is no backup. Other people's files stay.
Task<Status> DeleteBackup(Fs* fs, std::string backup) {
  PICKET_CO_ASSIGN(names, co_await fs->List(backup));
  bool emptied = true;
  for (const std::string& name : names) {
    if (!IsWrittenByBackup(name)) {
      emptied = false;
      continue;
    }
    PICKET_CO_TRY(co_await fs->Unlink(fmt::format("{}/{}", backup, name)));
    PICKET_CO_TRY(co_await fs->SyncDir(backup));
  }
  if (emptied) PICKET_CO_TRY(co_await fs->RemoveDir(backup));
  co_return Status();
}

// A master that was started on outdated metadata takes a backup before any chunkserver can tell it so.
Task<bool> HasLaterRevision(Fs* fs, std::string backup, std::string than, const ClusterSecret* secret) {
  const auto manifest = co_await ReadManifestIn(fs, std::move(backup), secret);
  const auto other = co_await ReadManifestIn(fs, std::move(than), secret);
  co_return manifest.has_value() && other.has_value() && manifest->revision > other->revision;
}

}  // namespace

void BackupSchedule::AddTasks(TaskRunner* tasks) {
  if (status_.options.dir.empty()) return;
  began_ns_ = RunningNs();
  tasks->Add({.name = "the backup schedule",
              .effect = TaskEffect::kObserves,
              .interval = LookInterval(),
              .starts_at_once = true,
              .long_steps = true,
              .step = [this](const TaskContext&) { return Step(); }});
}

Nanos BackupSchedule::LookInterval() const { return std::min(status_.options.interval, kLongestBackupWait); }

// A failed backup is no error of the step, because the cluster's status has a check of its own for it.
StepResult BackupSchedule::Step() {
  const BackupOptions& options = status_.options;
  const Status done = co_await TakeIfDue();
  if (done) {
    status_.failure.clear();
    co_return NextStep::Pause(std::clamp<Nanos>(TimeUntilDue(), 100ms, LookInterval()));
  }
  retry_ = status_.failure.empty() ? LookInterval() : std::min<Nanos>({2 * retry_, options.interval, 15min});
  const Error& error = done.error();
  status_.failure = fmt::format("{}; {}", error.message,
                                error.next_step.empty() ? "check " + options.dir + " (backup_dir)" : error.next_step);
  PICKET_LOG(env_, kError, "the scheduled metadata backup failed, and is retried in {}: {}", FormatDuration(retry_),
             status_.failure);
  co_return NextStep::Pause(retry_);
}

int64_t BackupSchedule::RunningNs() const {
  const AgeClock& clock = source_.store().age_clock();
  return PICKET_MUTANT(backup_by_running_time) ? clock.wall_ns() : clock.running_ns();
}

Nanos BackupSchedule::TimeUntilDue() const {
  return newest_ns_ ? Nanos(*newest_ns_ - RunningNs()) + status_.options.interval : 0ns;
}

Task<Status> BackupSchedule::TakeIfDue() {
  Fs& fs = env_.fs();
  if (!co_await fs.Exists(status_.options.dir)) PICKET_CO_TRY(co_await MakeDirDurably(&fs, status_.options.dir));
  PICKET_CO_ASSIGN(complete, co_await Scan());
  if (TimeUntilDue() > 0ns) co_return Status();
  // Backups of outdated metadata must not replace better ones.
  PICKET_CO_TRY(serving_.Check());
  const int64_t now_ns = env_.WallNanos();
  const int64_t running_ns = RunningNs();
  const std::string backup =
      fmt::format("{}/{}-{}", status_.options.dir, secret_.cluster, FormatUtc(now_ns, "%Y%m%dT%H%M%SZ"));
  if (co_await fs.Exists(backup)) co_return Status();  // the next second has another name
  const uint64_t id = env_.Random();
  const Status written = co_await Write(backup, id);
  source_.Forget(id);
  if (!written) {
    [[maybe_unused]] const Status deleted = co_await DeleteBackup(&fs, backup);  // or else by the next Scan
    if (!PICKET_MUTANT(backup_before_retention)) co_return written;
  }
  status_.last_success_ns = now_ns;
  newest_ns_ = running_ns;
  PICKET_LOG(env_, kInfo, "the metadata are backed up in {}", backup);
  for (size_t i = 0; i + static_cast<size_t>(status_.options.keep) <= complete.size(); ++i) {
    if (co_await HasLaterRevision(&fs, complete[i], backup, &secret_)) {
      PICKET_LOG(env_, kWarning, "{} is kept because it has a later revision than this master's metadata", complete[i]);
      continue;
    }
    const Status deleted = co_await DeleteBackup(&fs, complete[i]);
    if (deleted) continue;
    PICKET_LOG(env_, kWarning, "an old backup cannot be deleted: {}; delete it by hand", deleted.error().message);
  }
  co_return Status();
}

Task<Result<std::vector<std::string>>> BackupSchedule::Scan() {
  PICKET_CO_ASSIGN(names, co_await env_.fs().List(status_.options.dir));
  const std::string prefix = secret_.cluster + "-";
  std::vector<std::tuple<int64_t, uint64_t, int64_t, std::string>> found;  // running time, revision, wall clock, path
  for (const std::string& name : names) {
    if (!name.starts_with(prefix) || !IsBackupTime(name.substr(prefix.size()))) continue;
    const std::string backup = status_.options.dir + "/" + name;
    const auto manifest = co_await ReadManifestIn(&env_.fs(), backup, &secret_);
    if (!manifest && manifest.error().code == Code::kNotFound) {
      [[maybe_unused]] const Status deleted = co_await DeleteBackup(&env_.fs(), backup);  // it hinders no new one
      continue;
    }
    if (!manifest) continue;
    // A crash or a restore sets the running time back.
    const int64_t latest_ns = manifest->epoch == source_.store().epoch() ? RunningNs() : began_ns_;
    found.emplace_back(std::min(manifest->running_ns, latest_ns), manifest->revision, manifest->made_ns, backup);
  }
  std::ranges::sort(found);
  newest_ns_.reset();
  status_.last_success_ns = 0;
  std::vector<std::string> complete;
  for (auto& [running_ns, revision, made_ns, backup] : found) {
    newest_ns_ = running_ns;
    status_.last_success_ns = made_ns;
    complete.push_back(std::move(backup));
  }
  co_return complete;
}

Task<Status> BackupSchedule::CheckRoom() {
  PICKET_CO_ASSIGN(space, co_await env_.fs().Space(status_.options.dir));
  if (space.free_bytes >= leave_free_bytes_) co_return Status();
  co_return Fail(Error(Code::kNoSpace, fmt::format("the backup would leave less than {} free in {}",
                                                   FormatSize(leave_free_bytes_), status_.options.dir))
                     .WithNextStep("free some space there, or choose another backup_dir"));
}

Task<Status> BackupSchedule::Write(std::string backup, uint64_t id) {
  Fs& fs = env_.fs();
  PICKET_CO_TRY(co_await MakeDirDurably(&fs, backup));
  PICKET_CO_ASSIGN(file, co_await fs.Open(backup + "/" + BackupRowsFile(id), OpenMode::kCreateNew));
  proto::MetadataBackupRequest request;
  request.set_backup(id);
  std::string manifest;
  for (uint64_t synced = 0; manifest.empty();) {
    PICKET_CO_TRY(co_await CheckRoom());
    const auto next = co_await source_.NextPiece(request, BackupService::Reader::kSchedule);
    if (!next && next.error().next_step.empty()) {
      co_return Fail(Error(next.error()).WithNextStep("check the disk that holds the master's metadata"));
    }
    if (!next) co_return Fail(next.error());
    PICKET_CO_TRY(co_await file->WriteAt(request.offset(), Buffer::Copy(next->piece())));
    request.set_offset(request.offset() + next->piece().size());
    manifest = next->manifest();
    if (manifest.empty() && request.offset() - synced < kBackupSyncBytes) continue;
    PICKET_CO_TRY(co_await file->Sync());
    synced = request.offset();
  }
  PICKET_CO_TRY(co_await fs.SyncDir(backup));
  co_return co_await WriteFileAtomic(&fs, ManifestIn(backup), std::move(manifest));
}

void BackupSchedule::Measure(MetricsPage* page) const {
  if (status_.options.dir.empty()) return;
  page->Gauge("picket_backup_last_success_timestamp_seconds", "When the newest scheduled backup was taken; 0 if none.",
              static_cast<double>(status_.last_success_ns) / 1e9);
  page->Gauge("picket_backup_interval_seconds", "The time between scheduled backups.",
              std::chrono::duration<double>(status_.options.interval).count());
  page->Gauge("picket_backup_failing", "1 if the last scheduled backup failed.", status_.failure.empty() ? 0 : 1);
}

}  // namespace picket
