// Takes metadata backups into a local directory, and deletes old ones.
//
// The directory is the schedule's only state: a backup exists once its manifest does. An old one is deleted only after
// a new one is durable (I296). Intervals and the order of backups go by the running time (I1079).
// Runs on the active master's executor.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/obs/metrics.h"
#include "master/metadata/store/backup_status.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/serving.h"
#include "master/operations/admin/backup_service.h"

namespace picket {

class BackupSchedule {
 public:
  // The directory may be on the metadata's disk, so a backup stays well clear of `disk_reserve`.
  BackupSchedule(Env& env, BackupService& source, const Serving& serving, const ClusterSecret& secret,
                 const BackupOptions& options, uint64_t disk_reserve)
      : env_(env),
        source_(source),
        serving_(serving),
        secret_(secret),
        leave_free_bytes_(2 * disk_reserve),
        status_{.options = options} {}

  // Adds none unless a directory is set.
  void AddTasks(TaskRunner* tasks);
  const BackupStatus& status() const { return status_; }
  void Measure(MetricsPage* page) const;

 private:
  int64_t RunningNs() const;
  Nanos TimeUntilDue() const;
  Task<Status> TakeIfDue();
  // Returns this cluster's complete backups, the oldest first, and deletes its unfinished ones.
  Task<Result<std::vector<std::string>>> Scan();
  Task<Status> CheckRoom();
  Task<Status> Write(std::string backup, uint64_t id);
  Nanos LookInterval() const;
  StepResult Step();

  Env& env_;
  BackupService& source_;
  const Serving& serving_;
  const ClusterSecret& secret_;
  const uint64_t leave_free_bytes_;
  BackupStatus status_;
  int64_t began_ns_ = 0;              // the running time at which this master became active
  std::optional<int64_t> newest_ns_;  // and that of the newest backup
  Nanos retry_{};                     // the pause after the last failure
};

}  // namespace picket
