// Implements picket/protection.h.
#include "picket/protection.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/snapshot_change.h"
#include "client/blocking/text_checks.h"
#include "client/core/snapshot_calls.h"
#include "common/identity/restore_report_text.h"

namespace picket::client {
namespace {

Result<proto::SnapshotResponse> CallScheduler(const Options& options, proto::SnapshotRequest request) {
  PICKET_TRY(Published(CheckText("path", request.path())));
  return ConnectAndCall<proto::SnapshotResponse>(options, [&request](FileSystem& files) {
    return request.limit() != 0 ? snapshots::AllPages(files, request) : files.Snapshot(request);
  });
}

SnapshotSchedule PublicSchedule(const proto::SnapshotSchedule& one) {
  return {one.every_ms(), one.keep(), one.path(), one.snapshots(), one.newest_ns(), one.failure(), one.name()};
}

}  // namespace

Result<> SetSnapshotSchedule(const Options& options, std::string_view directory,
                             const std::optional<SnapshotSchedule>& schedule) {
  return OutcomeOf(ChangeSnapshotSchedule(options, directory, "", schedule));
}

Result<ScheduleChange> ChangeSnapshotSchedule(const Options& options, std::string_view directory, std::string_view name,
                                              const std::optional<SnapshotSchedule>& schedule, bool prune) {
  PICKET_TRY(Published(CheckText("schedule name", name)));
  proto::SnapshotRequest request;
  request.set_action(name.empty() ? proto::SnapshotRequest::SCHEDULE : proto::SnapshotRequest::NAMED_SCHEDULE);
  request.set_name(std::string(name));
  request.set_prune(prune);
  request.set_path(std::string(directory));
  if (schedule) {
    request.mutable_schedule()->set_every_ms(schedule->every_ms);
    request.mutable_schedule()->set_keep(schedule->keep);
  }
  PICKET_ASSIGN(response, CallScheduler(options, std::move(request)));
  ScheduleChange change{std::nullopt, response.released()};
  if (!response.schedules().empty()) change.former = PublicSchedule(response.schedules(0));
  return change;
}

Result<std::vector<SnapshotSchedule>> ListSnapshotSchedules(const Options& options, std::string_view path) {
  proto::SnapshotRequest request;
  request.set_action(proto::SnapshotRequest::LIST_SCHEDULES);
  request.set_limit(snapshots::kListPage);
  request.set_path(std::string(path));
  PICKET_ASSIGN(response, CallScheduler(options, std::move(request)));
  std::vector<SnapshotSchedule> schedules;
  for (const proto::SnapshotSchedule& one : response.schedules()) schedules.push_back(PublicSchedule(one));
  std::ranges::sort(schedules, {}, [](const SnapshotSchedule& one) { return std::tie(one.path, one.name); });
  return schedules;
}

Result<std::vector<SnapshotChange>> ExactSnapshotDiff(const Options& options, std::string_view path,
                                                      std::string_view from, std::string_view to, bool only_first) {
  for (const picket::Status& valid :
       {CheckText("path", path), CheckText("snapshot name", from), CheckText("snapshot name", to)}) {
    if (!valid) return PublicFailure(valid.error());
  }
  PICKET_ASSIGN(loop, Published(StartClient(options, Contact::kMaster)));
  std::vector<SnapshotChange> changes;
  std::string cursor;
  do {
    const auto call = [&](FileSystem& files) {
      return snapshots::ExactDiff(files, std::string(path), std::string(from), std::string(to), cursor);
    };
    PICKET_ASSIGN(page, CallOrStop<proto::SnapshotResponse>(*loop, call));
    for (const proto::SnapshotChange& change : page.changes()) changes.push_back(PublicChange(change));
    cursor = page.cursor();
  } while (!cursor.empty() && (!only_first || changes.empty()));
  return changes;
}

Result<RestoreReport> GetRestoreReport(const Options& options) {
  const auto call = [](FileSystem& files) { return files.admin().RestoreStatus(); };
  PICKET_ASSIGN(report, ConnectAndCall<proto::RestoreReport>(options, call));
  if (report.phase() == proto::RestoreReport::NONE) {
    return PublicFailure(Code::kNotFound, "this cluster has not been restored with 'picket cluster restore'");
  }
  return RestoreReport{
      .finished = report.phase() == proto::RestoreReport::FINISHED,
      .waiting_for = report.waiting_for(),
      .source = report.source(),
      .revision = report.revision(),
      .revision_ns = report.revision_ns(),
      .lost_changes = report.seen_revision() - std::min(report.seen_revision(), report.revision()),
      .ended_sessions = report.ended_sessions(),
      .adopted_chunks = report.adopted_chunks(),
      .unquarantined_chunks = report.unquarantined_chunks(),
      .found_files = report.found_files(),
      .missing_chunks = report.missing_chunks(),
      .unadopted_replicas = report.unadopted_replicas(),
      .damaged_files = {report.damaged_files().begin(), report.damaged_files().end()},
      .reverted_files = {report.reverted_files().begin(), report.reverted_files().end()},
      .absent_servers = {report.absent_servers().begin(), report.absent_servers().end()},
      .warnings = {report.warnings().begin(), report.warnings().end()},
      .text = DescribeRestore(report),
      .guards = report.guards(),
      .guarded_directories = {report.guarded_directories().begin(), report.guarded_directories().end()}};
}

}  // namespace picket::client
