// picket cluster invite, invitations, withdraw and remove.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "client/cli/cluster/commands.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/security/identity_text.h"
#include "picket/machines.h"

namespace picket::cli::setup {
namespace {

constexpr uint32_t kRemovalCheckTimeoutMs = 30'000;

Json InvitationAsJson(const client::MachineInvitation& invitation) {
  return {{"id", invitation.id},
          {"roles", invitation.roles},
          {"count", invitation.count},
          {"expires", UtcTime(invitation.expires_ns)},
          {"created_by", invitation.created_by},
          {"hosts", invitation.hosts}};
}

}  // namespace

void InviteToCluster(Context& context, const std::vector<std::string>& roles, uint32_t count, uint32_t lifetime_ms,
                     bool dry_run) {
  const std::string whom = fmt::format("{} machine{} as {}", count, count == 1 ? "" : "s", fmt::join(roles, ", "));
  if (dry_run) {
    // Listing needs the same rights.
    const auto allowed = client::ListMachineInvitations(context.ClientOptions());
    if (!allowed) return context.Fail("", allowed.error());
    if (context.options.json) return context.out.PrintJson({{"roles", roles}, {"count", count}, {"dry_run", true}});
    return context.out.Print("Would invite {}\n", whom);
  }
  const auto invitation = client::InviteMachines(context.ClientOptions(), roles, count, lifetime_ms);
  if (!invitation) return context.Fail("", invitation.error());
  Output::MakePrivate();
  if (context.options.json) {
    Json document = InvitationAsJson(*invitation);
    document["invitation"] = invitation->text;
    return context.out.PrintJson(document);
  }
  context.out.Print("{}\n", invitation->text);
  context.out.Flush();
  context.diagnostics.Line(fmt::format("Invitation {} admits {} until {}. Keep it secret.", invitation->id, whom,
                                       ExpiryText(invitation->expires_ns)));
  context.diagnostics.Line("Next, run this on each machine, and paste the invitation:");
  context.diagnostics.Line(fmt::format("  sudo picket cluster join{}",
                                       std::ranges::count(roles, "chunkserver") > 0 ? " --disk /srv/disk1" : ""));
}

void ListInvitations(Context& context) {
  const auto invitations = client::ListMachineInvitations(context.ClientOptions());
  if (!invitations) return context.Fail("", invitations.error());
  Json list = Json::array();
  Table table({{"ID"}, {"ROLES"}, {"USED"}, {"EXPIRES"}, {"CREATED BY"}, {"MACHINES"}});
  for (const client::MachineInvitation& one : *invitations) {
    list.push_back(InvitationAsJson(one));
    table.Add({one.id, fmt::format("{}", fmt::join(one.roles, ",")), fmt::format("{}/{}", one.hosts.size(), one.count),
               ExpiryText(one.expires_ns), context.out.Name(one.created_by),
               one.hosts.empty() ? "-" : fmt::format("{}", fmt::join(one.hosts, ","))});
  }
  if (context.options.json) return context.out.PrintJson({{"invitations", std::move(list)}});
  context.out.Write(table.Render());
}

void WithdrawInvitation(Context& context, const std::string& id) {
  const auto done = client::WithdrawMachineInvitation(context.ClientOptions(), id);
  if (!done) return context.Fail("", done.error());
  if (context.options.json) return context.out.PrintJson({{"withdrawn", id}});
  context.out.Print("Withdrew invitation {}; the machines that have joined stay\n", id);
}

void RemoveFromCluster(Context& context, const std::string& address, bool dry_run) {
  client::Options options = context.ClientOptions();
  options.operation_timeout_ms = kRemovalCheckTimeoutMs;
  // Only this names the etcd member for certain: a removal that is retried no longer finds it.
  auto removal = client::RemoveMaster(options, address, /*dry_run=*/true);
  if (removal && !dry_run) {
    const std::string etcd_member = removal->etcd_member;
    removal = client::RemoveMaster(context.ClientOptions(), address);
    if (removal) removal->etcd_member = etcd_member;
  }
  if (!removal) {
    context.Fail("", removal.error());
    if (ExitCodeOf(removal.error().kind) != kExitUnavailable) return;
    return context.diagnostics.Line(
        "A removal needs most masters running. If they cannot return, see \"etcd has lost its quorum for good\" in "
        "docs/operations/failover.md.");
  }
  for (const std::string& warning : removal->warnings) context.Warn("", warning);
  const bool with_etcd = !removal->etcd_member.empty();
  if (context.options.json) {
    return context.out.PrintJson({{"removed", address},
                                  {"etcd_member", with_etcd ? Json(removal->etcd_member) : Json()},
                                  {"masters", removal->masters},
                                  {"warnings", removal->warnings},
                                  {"dry_run", dry_run}});
  }
  context.out.Print("{} the master {}{}. Remaining: {}\n", dry_run ? "Would remove" : "Removed", address,
                    with_etcd ? " and its etcd member" : "", fmt::join(removal->masters, ", "));
  if (dry_run) return;
  context.out.Print(
      "If its machine still exists, run this there, and delete the master's directory, which has the CA's key:\n"
      "  sudo systemctl disable --now picket-master picket-etcd\n"
      "Next, to replace it:\n"
      "  picket cluster invite master\n");
}

}  // namespace picket::cli::setup
