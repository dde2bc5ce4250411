#include "client/cli/admin/masters.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/cli/output/table.h"
#include "client/cli/shell/wait_notice.h"
#include "picket/masters.h"

namespace picket::cli {
namespace {

Json NumberOrNull(const std::optional<uint64_t>& number) { return number ? Json(*number) : Json(); }
std::string NumberOrDash(const std::optional<uint64_t>& number) { return number ? std::to_string(*number) : "-"; }

Json MastersAsJson(const client::MastersInfo& info) {
  Json masters = Json::array();
  for (const client::MasterInfo& master : info.masters) {
    masters.push_back({{"address", master.address},
                       {"role", master.role},
                       {"epoch", NumberOrNull(master.epoch)},
                       {"applied", NumberOrNull(master.applied)},
                       {"lag", NumberOrNull(master.lag)},
                       {"software", TextOrNull(master.software)},
                       {"problem", TextOrNull(master.problem)}});
  }
  return {{"cluster_id", info.cluster_id},     {"group", TextOrNull(info.group)},
          {"active", TextOrNull(info.active)}, {"etcd", info.etcd},
          {"warnings", info.warnings},         {"masters", std::move(masters)}};
}

void PrintMasters(Output& out, const client::MastersInfo& info) {
  if (info.group.empty()) {
    out.Print("Cluster {} has a single master, without fail-over\n", info.cluster_id);
  } else {
    out.Print("Cluster {}, group {}, etcd at {}\n", info.cluster_id, info.group, fmt::join(info.etcd, ","));
  }
  using enum Table::Align;
  Table table(
      {{"ADDRESS"}, {"ROLE"}, {"EPOCH", kRight}, {"APPLIED", kRight}, {"LAG", kRight}, {"SOFTWARE"}, {"PROBLEM"}});
  const auto text = [&out](const std::string& value) { return value.empty() ? "-" : out.Name(value); };
  for (const client::MasterInfo& master : info.masters) {
    table.Add({text(master.address), master.role, NumberOrDash(master.epoch), NumberOrDash(master.applied),
               NumberOrDash(master.lag), text(master.software), text(master.problem)});
  }
  out.Write(table.Render());
  for (const std::string& warning : info.warnings) out.Print("Warning: {}\n", text(warning));
  if (info.active.empty()) out.Write("No master is active\n");
}

}  // namespace

int RunMasters(Context& context) {
  const auto info = client::ListMasters(context.ClientOptions());
  if (!info) {
    context.Fail("", info.error());
  } else if (context.options.json) {
    context.out.PrintJson(MastersAsJson(*info));
  } else {
    PrintMasters(context.out, *info);
  }
  return context.Finish();
}

int RunFailover(Context& context, const std::string& to, uint32_t timeout_ms) {
  client::Options options = context.ClientOptions();
  options.operation_timeout_ms = timeout_ms;
  const auto result = [&] {
    const WaitNotice notice(context, (to.empty() ? "a standby" : to) + " to become active");
    return client::Failover(options, to);
  }();
  if (!result) {
    context.Fail("", result.error());
  } else if (context.options.json) {
    context.out.PrintJson({{"previous", result->previous}, {"active", result->active}, {"epoch", result->epoch}});
  } else if (result->previous == result->active) {
    context.out.Print("{} is already active, in epoch {}\n", result->active, result->epoch);
  } else {
    context.out.Print("{} is active in epoch {}; it took over from {}\n", result->active, result->epoch,
                      result->previous);
  }
  return context.Finish();
}

}  // namespace picket::cli
