// Protection against mistakes and disasters: snapshot schedules, the exact changes that a mirror needs, and the report
// of a restore. Each function makes a connection of its own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "picket/client.h"

namespace picket::client {

struct SnapshotSchedule {
  uint64_t every_ms = 0;
  uint32_t keep = 0;
  // Only in a listing.
  std::string path = {};
  uint32_t snapshots = 0;    // that it has made, and that still exist
  int64_t newest_ns = 0;     // 0: there is none
  std::string failure = {};  // of the last attempt
  std::string name = {};
};
// For the directory's owner. Without a schedule it ends the present one, whose snapshots stay.
Result<> SetSnapshotSchedule(const Options& options, std::string_view directory,
                             const std::optional<SnapshotSchedule>& schedule);
struct ScheduleChange {
  std::optional<SnapshotSchedule> former;  // unless there was none, or it was the same
  uint32_t released = 0;                   // snapshots that now stay until somebody removes them
};
// The same for one of a directory's several schedules; SetSnapshotSchedule means the one whose name is empty. A change
// removes no earlier snapshot, unless `prune` is given.
Result<ScheduleChange> ChangeSnapshotSchedule(const Options& options, std::string_view directory, std::string_view name,
                                              const std::optional<SnapshotSchedule>& schedule, bool prune = false);
// Those at and below the path.
Result<std::vector<SnapshotSchedule>> ListSnapshotSchedules(const Options& options, std::string_view path);

// As Client::SnapshotDiff, but a new time or another hard link is a modification too. It returns all pages, or with
// `only_first` it stops at the first page that has a change.
Result<std::vector<SnapshotChange>> ExactSnapshotDiff(const Options& options, std::string_view path,
                                                      std::string_view from, std::string_view to,
                                                      bool only_first = false);

struct RestoreReport {
  bool finished = false;
  std::string waiting_for;  // unless it is finished
  std::string source;
  uint64_t revision = 0;
  int64_t revision_ns = 0;    // later changes are lost
  uint64_t lost_changes = 0;  // at least
  uint64_t ended_sessions = 0;
  uint64_t adopted_chunks = 0;
  uint64_t unquarantined_chunks = 0;
  uint64_t found_files = 0;
  uint64_t missing_chunks = 0;
  uint64_t unadopted_replicas = 0;
  std::vector<std::string> damaged_files;   // some of them
  std::vector<std::string> reverted_files;  // some of those whose chunks came back from quarantine
  std::vector<std::string> absent_servers;  // some of them
  std::vector<std::string> warnings;
  std::string text;                              // all of it, for people
  uint64_t guards = 0;                           // those that were set after `revision` are lost
  std::vector<std::string> guarded_directories;  // some of them
};
// Of the newest `picket cluster restore`, for a superuser. kNotFound: there was none.
Result<RestoreReport> GetRestoreReport(const Options& options);

}  // namespace picket::client
