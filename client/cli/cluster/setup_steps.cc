#include "client/cli/cluster/setup_steps.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include <random>

#include "client/cli/cluster/network.h"

namespace picket::cli::setup {

DevResult<> TakeAddress(Machine& machine, const DevResult<std::string>& address) {
  if (!address) return std::unexpected(address.error());
  PICKET_ASSIGN(ip, OwnIpOf(*address));
  if (IsLoopbackHost(ip) && !IsLoopbackHost(*address)) {
    return DevFail(kExitUsage, *address,
                   "resolves to the loopback address " + ip + " here; correct /etc/hosts, or give an IP address");
  }
  machine.options.address = *address;
  machine.ip = ip;
  return {};
}

void PlanStateDirectory(Machine& machine) {
  if (PathExists(machine.token_file())) return;
  const std::string directory = machine.host.Path("/var/lib/picket");
  machine.plan.Add("Prepare " + directory, [=, &machine]() -> DevResult<> {
    PICKET_TRY(EnsureDirectory(directory, machine.host.server, 0755));
    std::random_device random("/dev/urandom");
    const std::string token = fmt::format("{:08x}{:08x}{:08x}{:08x}", random(), random(), random(), random());
    return EnsureFile(machine.token_file(), token, machine.host.server, 0600);
  });
}

client::JoiningMachine Applicant(const Machine& machine, const std::string& invitation) {
  return {.invitation = invitation,
          .token = FileText(machine.token_file()),
          .host = machine.options.address,
          .names = machine.options.names,
          .masters = machine.masters};
}

DevResult<std::string> RedeemFor(const Machine& machine, const std::string& invitation, const std::string& role) {
  auto redeemed = client::RedeemMachineInvitation(Applicant(machine, invitation), role);
  if (!redeemed) return FailWith(redeemed.error());
  return std::move(*redeemed);
}

bool SetUp(Context& context, Machine& machine, const std::function<DevResult<>()>& make_plan) {
  const SetupOptions& options = machine.options;
  umask(022);
  DevResult<LocalFd> lock;
  if (auto host = Host::Find(options.root); machine.plan.Check(host)) {
    machine.host = std::move(*host);
    if (!options.dry_run) lock = machine.host.Lock();
    if (machine.plan.Check(lock)) machine.plan.Check(make_plan());
  }
  const bool done = machine.plan.Run(options.dry_run);
  if (context.options.json) {
    Json report = {{"cluster_id", machine.cluster_id.empty() ? Json() : Json(machine.cluster_id)},
                   {"master", machine.masters},
                   {"address", options.address},
                   {"roles", options.roles},
                   {"dry_run", options.dry_run}};
    report.update(machine.plan.report());
    if (!machine.restore_report.empty()) {
      const Json facts = Json::parse(machine.restore_report, nullptr, /*allow_exceptions=*/false);
      report["restore"] = facts.is_discarded() ? Json{{"text", machine.restore_report}} : facts;
    }
    context.out.PrintJson(report);
    return false;
  }
  context.out.Write(machine.restore_report);
  if (!done || options.dry_run) return false;
  context.out.Print("{} is in cluster {} as {}.\n", options.address, machine.cluster_id,
                    fmt::join(options.roles, ", "));
  return true;
}

}  // namespace picket::cli::setup
