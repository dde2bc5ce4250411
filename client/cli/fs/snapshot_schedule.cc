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
  if (!schedules) {
    context.Fail(path, schedules.error());
    return context.Finish();
  }
  context.Succeed();
  Json entries = Json::array();
  Table table({{"EVERY"}, {"KEEP"}, {"SNAPSHOTS"}, {"NEWEST"}, {"PATH"}});
  for (const client::SnapshotSchedule& one : *schedules) {
    entries.push_back({{"path", one.path},
                       {"every_ms", one.every_ms},
                       {"keep", one.keep},
                       {"snapshots", one.snapshots},
                       {"newest_ns", one.newest_ns == 0 ? Json() : Json(one.newest_ns)},
                       {"failure", one.failure.empty() ? Json() : Json(one.failure)}});
    table.Add({FormatDuration(std::chrono::milliseconds(one.every_ms)), std::to_string(one.keep),
               std::to_string(one.snapshots), one.newest_ns == 0 ? "-" : LocalTime(one.newest_ns, "%Y-%m-%d %H:%M:%S"),
               context.out.Name(one.path)});
    if (!one.failure.empty()) context.Warn(one.path, "its last snapshot has failed: " + one.failure);
  }
  if (context.options.json) {
    context.out.PrintJson({{"schedules", std::move(entries)}});
  } else {
    context.out.Write(schedules->empty() ? "No schedule.\n" : table.Render());
  }
  return context.Finish();
}

}  // namespace

void ScheduleOptions::AddTo(Arguments& arguments) {
  arguments.Text("--every", every_, "TIME", "The time between two snapshots, such as 1h or 7d")
      .Number("--keep", keep_, 1, 400, "How many of them are kept")
      .Flag("--off", off_, "End the schedule; its snapshots stay");
}

int ScheduleOptions::Run(Context& context, const std::string& path) const {
  if (!changes()) return ListSchedules(context, path);
  if (off_ ? !every_.empty() || keep_ != 0 : every_.empty() || keep_ == 0) {
    return context.UsageError("schedule: give both --every and --keep, or only --off");
  }
  std::optional<client::SnapshotSchedule> schedule;
  if (!off_) {
    const Nanos every = ParseDuration(every_).value_or(Nanos(0));
    if (every < std::chrono::seconds(1)) return context.UsageError("--every: give a time such as 1h, of at least 1s");
    schedule = {static_cast<uint64_t>(every / std::chrono::milliseconds(1)), keep_};
  }
  if (const auto set = client::SetSnapshotSchedule(context.ClientOptions(), path, schedule); !set) {
    context.Fail(path, set.error());
  } else {
    context.Succeed();
  }
  return context.Finish();
}

}  // namespace picket::cli
