#include "client/cli/admin/safe_clock.h"

#include <chrono>
#include <string>

#include "client/cli/output/text.h"
#include "common/obs/units.h"

namespace picket::cli {
namespace {

void PrintSafeClock(Context& context, const client::ClockStatus& status, bool accepted) {
  const Nanos moved(status.moved_ns);
  if (accepted) {
    context.out.Print("The safe clock has moved {} by {}\n", moved < 0ns ? "back" : "forward",
                      FormatDurationRounded(std::chrono::abs(moved)));
  }
  context.out.Print("Master's clock  {} (confirmed by {} of {} hosts)\n", UtcTime(status.master_ns, "%F %T UTC"),
                    status.agreeing_hosts, status.hosts);
  context.out.Print("Safe clock      {}\n", UtcTime(status.safe_ns, "%F %T UTC"));
  if (!status.accepted_in_ms) return;
  context.out.Print(
      "Deletion by age is delayed for another {}. If the master's clock is right, run: picket admin clock accept\n",
      FormatDurationRounded(std::chrono::milliseconds(*status.accepted_in_ms)));
}

}  // namespace

int RunSafeClock(Context& context, std::string_view word, bool force) {
  using enum client::ClockAction;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const bool accepts = word == "accept";
  const client::ClockAction acceptance = force ? kForceAccept : kAccept;
  const auto status = client->SafeClock(accepts ? acceptance : kShow);
  if (!status) {
    context.Fail("", status.error());
  } else if (context.options.json) {
    context.out.PrintJson({{"master_time", UtcTime(status->master_ns)},
                           {"safe_time", UtcTime(status->safe_ns)},
                           {"difference_ms", Nanos(status->master_ns - status->safe_ns) / 1ms},
                           {"hosts", status->hosts},
                           {"agreeing_hosts", status->agreeing_hosts},
                           {"accepted_in_ms", status->accepted_in_ms ? Json(*status->accepted_in_ms) : Json()},
                           {"moved_ms", Nanos(status->moved_ns) / 1ms}});
  } else {
    PrintSafeClock(context, *status, accepts);
  }
  return context.Finish();
}

}  // namespace picket::cli
