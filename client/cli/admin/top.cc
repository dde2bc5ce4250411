#include "client/cli/admin/top.h"

#include <fmt/format.h>

#include "client/cli/output/table.h"
#include "client/cli/security/user_limit.h"
#include "picket/user_load.h"

namespace picket::cli {
namespace {

Json UserLoadAsJson(const client::UserLoad& load) {
  return {{"user", load.user},
          {"busy_1m", load.busy_1m},
          {"busy_15m", load.busy_15m},
          {"requests_1m", load.requests_1m},
          {"requests_15m", load.requests_15m},
          {"waiting", load.waiting}};
}

void PrintTop(Output& out, const client::TopUsers& top) {
  using enum Table::Align;
  Table table({{"AT"},
               {"USER"},
               {"BUSY 1M", kRight},
               {"BUSY 15M", kRight},
               {"REQ/S 1M", kRight},
               {"REQ/S 15M", kRight},
               {"WAITING", kRight}});
  const auto add = [&](const char* place, const std::vector<client::UserLoad>& loads) {
    for (const client::UserLoad& load : loads) {
      table.Add({place, out.Name(load.user), fmt::format("{:.3f}", load.busy_1m), fmt::format("{:.3f}", load.busy_15m),
                 fmt::format("{:.1f}", load.requests_1m), fmt::format("{:.1f}", load.requests_15m),
                 std::to_string(load.waiting)});
    }
  };
  add("master", top.master);
  add("disks", top.disks);
  add("gateways", top.gateways);
  out.Write(table.Render());
  out.Write("BUSY 1.000 is all the time of the master, of one disk, or of one stream.\n");
  if (!top.all_users) out.Write("Only superusers see other users.\n");
  if (top.limits.empty()) return;
  out.Write("\nLimits:\n");
  PrintUserLimits(out, top.limits);
}

}  // namespace

int RunTop(Context& context) {
  const auto top = client::GetTopUsers(context.ClientOptions());
  if (!top) {
    context.Fail("", top.error());
  } else if (context.options.json) {
    context.out.PrintJson({{"master", JsonOfEach(top->master, UserLoadAsJson)},
                           {"disks", JsonOfEach(top->disks, UserLoadAsJson)},
                           {"gateways", JsonOfEach(top->gateways, UserLoadAsJson)},
                           {"limits", UserLimitsAsJson(top->limits)},
                           {"all_users", top->all_users}});
  } else {
    PrintTop(context.out, *top);
  }
  return context.Finish();
}

}  // namespace picket::cli
