#include "client/cli/fs/snapshot_schedule.h"

#include <chrono>
#include <optional>
#include <utility>

#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "common/obs/units.h"
#include "picket/protection.h"

namespace picket::cli {
namespace {

int ListSchedules(Context& context, const std::string& path) {
  const auto schedules = client::ListSnapshotSchedules(context.ClientOptions(), path);
  if (!schedules) return context.FinishWith(path, schedules.error());
  context.Succeed();
  Json entries = Json::array();
  Table table({{"EVERY"}, {"KEEP"}, {"SNAPSHOTS"}, {"NEWEST"}, {"PATH"}, {"NAME"}});
  for (const client::SnapshotSchedule& one : *schedules) {
    entries.push_back({{"path", one.path},
                       {"name", one.name},
                       {"every_ms", one.every_ms},
                       {"keep", one.keep},
                       {"snapshots", one.snapshots},
                       {"newest_ns", one.newest_ns == 0 ? Json() : Json(one.newest_ns)},
                       {"failure", one.failure.empty() ? Json() : Json(one.failure)}});
    table.Add({FormatDuration(std::chrono::milliseconds(one.every_ms)), std::to_string(one.keep),
               std::to_string(one.snapshots), one.newest_ns == 0 ? "-" : LocalTime(one.newest_ns, "%Y-%m-%d %H:%M:%S"),
               context.out.Name(one.path), context.out.Name(one.name)});
    if (!one.failure.empty()) context.Warn(one.path, "its last snapshot has failed: " + one.failure);
  }
  if (context.options.json) {
    context.out.PrintJson({{"schedules", std::move(entries)}});
  } else {
    context.out.Write(schedules->empty() ? "No schedule.\n" : table.Render());
  }
  return context.Finish();
}

void ExplainChange(Context& context, const std::string& path, const client::ScheduleChange& change) {
  if (const auto& former = change.former) {
    context.Warn(
        path, fmt::format("this replaces the schedule '--every {} --keep {}'; to have both, give each its own --name",
                          FormatDuration(std::chrono::milliseconds(former->every_ms)), former->keep));
  }
  if (change.released == 0) return;
  context.Warn(path, fmt::format("its earlier snapshots ({}) stay until you remove them with 'picket snapshot rm'",
                                 change.released));
}

}  // namespace

void ScheduleOptions::AddTo(Arguments& arguments) {
  arguments.Text("--every", every_, "TIME", "The time between two snapshots, such as 1h or 7d")
      .Number("--keep", keep_, 1, 400, "How many of them are kept")
      .Flag("--off", off_, "End the schedule; its snapshots stay")
      .Text("--name", name_, "NAME", "Which of the directory's schedules is meant (default: the one without a name)")
      .Flag("--prune", prune_, "Apply the new rule to the schedule's earlier snapshots too");
}

int ScheduleOptions::Run(Context& context, const std::string& path) const {
  if (!changes()) return ListSchedules(context, path);
  if (off_ ? !every_.empty() || keep_ != 0 || prune_ : every_.empty() || keep_ == 0) {
    return context.UsageError("schedule: give both --every and --keep, or only --off");
  }
  std::optional<client::SnapshotSchedule> schedule;
  if (!off_) {
    const Nanos every = ParseDuration(every_).value_or(Nanos(0));
    if (every < std::chrono::seconds(1)) return context.UsageError("--every: give a time such as 1h, of at least 1s");
    schedule = {static_cast<uint64_t>(every / std::chrono::milliseconds(1)), keep_};
  }
  if (const auto set = client::ChangeSnapshotSchedule(context.ClientOptions(), path, name_, schedule, prune_); !set) {
    context.Fail(path, set.error());
  } else {
    if (!off_) ExplainChange(context, path, *set);
    context.Succeed();
  }
  return context.Finish();
}

}  // namespace picket::cli
