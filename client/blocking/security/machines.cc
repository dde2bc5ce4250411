// Implements picket/machines.h.
#include "picket/machines.h"

#include <fmt/format.h>

#include "client/blocking/error_map.h"
#include "client/blocking/private_loop.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/settings.h"
#include "client/blocking/text_checks.h"
#include "common/base/printable.h"
#include "common/security/machine_join.h"

namespace picket::client {
namespace {

using MachineRequest = proto::MachineAdminRequest;
using MachineAnswer = picket::Result<proto::MachineAdminResponse>;
using JoinAnswer = picket::Result<proto::JoinClusterResponse>;

constexpr size_t kMachineSecretBytes = 32;

picket::Result<proto::Principal::Role> ParseMachineRole(std::string_view name) {
  for (const auto role : {proto::Principal::MASTER, proto::Principal::CHUNKSERVER, proto::Principal::HOST}) {
    if (MachineRoleName(role) == name) return role;
  }
  return Fail(Code::kInvalidArgument,
              fmt::format("'{}' is not a role; give master, chunkserver or gateway", Printable(Abbreviated(name))));
}

picket::Result<std::string> OneMasterAddress(std::string_view text) {
  PICKET_TRY(CheckText("address", text));
  PICKET_ASSIGN(list, ParseMasterList(text, kDefaultMasterPort));
  if (!list.others.empty()) return Fail(Code::kInvalidArgument, "give the address of one master");
  return list.ToString();
}

MachineAnswer AdministerMachines(const Options& options, MachineRequest request) {
  PICKET_ASSIGN(loop, StartClient(options, Contact::kMaster));
  return RunOrStop<MachineAnswer>(*loop, [&request](FileSystem& files) {
    if (request.action() == MachineRequest::INVITE) request.set_secret(files.env().RandomBytes(kMachineSecretBytes));
    return files.Ask<proto::MachineAdminResponse>(proto::MACHINE_ADMIN, request);
  });
}

MachineInvitation PublicInvitation(const proto::MachineInvitation& row) {
  MachineInvitation invitation{
      .id = row.id(), .count = row.count(), .expires_ns = row.expires_ns(), .created_by = row.created_by()};
  for (const int role : row.roles()) invitation.roles.emplace_back(MachineRoleName(role));
  for (const auto& place : row.places()) invitation.hosts.push_back(place.host());
  return invitation;
}

JoinAnswer AskToJoin(const JoiningMachine& machine, proto::JoinClusterRequest request) {
  std::string masters;
  if (!machine.masters.empty()) {
    PICKET_ASSIGN(list, ParseMasterList(machine.masters, kDefaultMasterPort));
    masters = list.ToString();
  }
  PICKET_ASSIGN(invitation, ParseMachineInvitation(machine.invitation, masters));
  PICKET_TRY(CheckMachineHost(machine.host));
  request.set_host(machine.host);
  request.set_token(machine.token);
  for (const std::string& name : machine.names) {
    PICKET_TRY(CheckText("name", name));
    request.add_names(name);
  }
  PICKET_ASSIGN(loop, StartLoop({}, {}));
  return RunOrStop<JoinAnswer>(*loop,
                               [&](FileSystem& files) { return CallJoinCluster(&files.env(), invitation, request); });
}

}  // namespace

Result<MachineInvitation> InviteMachines(const Options& options, const std::vector<std::string>& roles, uint32_t count,
                                         uint64_t lifetime_ms) {
  MachineRequest request;
  request.set_action(MachineRequest::INVITE);
  for (const std::string& name : roles) {
    PICKET_ASSIGN(role, Published(ParseMachineRole(name)));
    request.add_roles(role);
  }
  request.set_count(count);
  request.set_lifetime_ms(lifetime_ms);
  PICKET_ASSIGN(answer, Published(AdministerMachines(options, std::move(request))));
  if (answer.invitations().empty()) return PublicFailure(Code::kCorrupt, "the master sent no invitation");
  MachineInvitation invitation = PublicInvitation(answer.invitations(0));
  invitation.text = answer.text();
  return invitation;
}

Result<std::vector<MachineInvitation>> ListMachineInvitations(const Options& options) {
  std::vector<MachineInvitation> all;
  for (MachineRequest request;; request.set_id(all.back().id)) {
    PICKET_ASSIGN(page, Published(AdministerMachines(options, request)));
    for (const auto& row : page.invitations()) all.push_back(PublicInvitation(row));
    if (!page.more() || page.invitations().empty()) return all;
  }
}

Result<> WithdrawMachineInvitation(const Options& options, std::string_view id) {
  PICKET_TRY(Published(CheckText("ID", id)));
  MachineRequest request;
  request.set_action(MachineRequest::WITHDRAW);
  request.set_id(std::string(id));
  return OutcomeOf(Published(AdministerMachines(options, std::move(request))));
}

Result<MasterRemoval> RemoveMaster(const Options& options, std::string_view address, bool dry_run) {
  PICKET_ASSIGN(master, Published(OneMasterAddress(address)));
  MachineRequest request;
  request.set_action(MachineRequest::REMOVE_MASTER);
  request.set_master(master);
  request.set_dry_run(dry_run);
  PICKET_ASSIGN(answer, Published(AdministerMachines(options, std::move(request))));
  return MasterRemoval{.masters = {answer.masters().begin(), answer.masters().end()},
                       .etcd_member = answer.etcd_member(),
                       .warnings = {answer.warnings().begin(), answer.warnings().end()}};
}

Result<JoinOffer> CheckMachineInvitation(const JoiningMachine& machine) {
  proto::JoinClusterRequest request;
  if (!machine.master_address.empty()) {
    PICKET_ASSIGN(master, Published(OneMasterAddress(machine.master_address)));
    request.set_role(proto::Principal::MASTER);
    request.set_master(master);
  }
  PICKET_ASSIGN(answer, Published(AskToJoin(machine, std::move(request))));
  JoinOffer offer{.cluster_id = ParseMachineInvitation(machine.invitation, "")->cluster(),
                  .master_time_ns = answer.now_ns(),
                  .expires_ns = answer.expires_ns(),
                  .masters = answer.masters(),
                  .software = answer.software(),
                  .etcd = {answer.etcd().begin(), answer.etcd().end()},
                  .etcd_managed = answer.etcd_managed(),
                  .waiting_for = answer.waiting_for(),
                  .etcd_version = answer.etcd_version(),
                  .group_id = answer.group()};
  for (const int role : answer.roles()) offer.roles.emplace_back(MachineRoleName(role));
  return offer;
}

Result<std::string> RedeemMachineInvitation(const JoiningMachine& machine, std::string_view role) {
  PICKET_ASSIGN(parsed, Published(ParseMachineRole(role)));
  if (parsed == proto::Principal::MASTER) {
    return PublicFailure(Code::kInvalidArgument, "a master joins with 'picket-master group join --join'");
  }
  proto::JoinClusterRequest request;
  request.set_action(proto::JoinClusterRequest::REDEEM);
  request.set_role(parsed);
  PICKET_ASSIGN(answer, Published(AskToJoin(machine, std::move(request))));
  return answer.invitation();
}

}  // namespace picket::client
