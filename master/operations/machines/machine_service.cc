#include "master/operations/machines/machine_service.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/log.h"
#include "common/security/machine_join.h"
#include "master/operations/etcd/etcd_addresses.h"
#include "master/operations/machines/etcd_rules.h"
#include "master/operations/security/ca_trial.h"

namespace picket {
namespace {

constexpr size_t kMinMachineTokenBytes = 16;
constexpr size_t kMaxMachineTokenBytes = 256;
constexpr Nanos kRedeemedInvitationLifetime = 1h;

Status CheckJoinRequest(const proto::JoinClusterRequest& request) {
  if (!proto::JoinClusterRequest::Action_IsValid(request.action())) {
    return Fail(Code::kUnsupported, "this master does not know that action; upgrade it");
  }
  const size_t least = request.action() == proto::JoinClusterRequest::CHECK ? 0 : kMinMachineTokenBytes;
  if (request.token().size() < least || request.token().size() > kMaxMachineTokenBytes) {
    return Fail(Code::kInvalidArgument, fmt::format("a machine's token must have {} to {} random characters",
                                                    kMinMachineTokenBytes, kMaxMachineTokenBytes));
  }
  PICKET_TRY(CheckMachineHost(request.host()));
  if (request.role() == proto::Principal::MASTER) {
    const auto at = ParseEndpoint(request.master());
    if (!at || at->host != request.host() || at->port == 0 || at->ToString() != request.master()) {
      return Fail(Code::kInvalidArgument, "the master's address must be " + request.host() + " with a port");
    }
  }
  if (request.action() != proto::JoinClusterRequest::ADD_ETCD_MEMBER) return {};
  const auto peer = ParseEtcdAddresses(request.etcd_peer_url(), /*tls=*/true);
  if (request.role() == proto::Principal::MASTER && peer && !peer->empty() &&
      EtcdUrl({request.host(), peer->front().port}) == request.etcd_peer_url()) {
    return {};
  }
  return Fail(Code::kInvalidArgument, "an etcd member needs a master, and an https URL with that master's host");
}

Status CheckInvitedRole(const proto::MachineInvitation& row, proto::Principal::Role role) {
  if (std::ranges::count(row.roles(), role) > 0 || PICKET_MUTANT(machine_invitation_role)) return {};
  return Fail(Error(Code::kPermissionDenied, fmt::format("this invitation is not for a {}", MachineRoleName(role)))
                  .WithNextStep("make one for that role with 'picket cluster invite'"));
}

Error NeedsNewInvitation(std::string why) {
  return Error(Code::kPermissionDenied, std::move(why))
      .WithNextStep("make a new invitation with 'picket cluster invite'");
}

}  // namespace

MachineService::MachineService(Env& env, MetaStore& store, const ClusterSecret& secret, CertificateAuthority& authority,
                               const Principals& principals, const CertificateService& certificates,
                               SecurityAdmin& security, const KnownServers& known, Member* member)
    : env_(env),
      store_(store),
      secret_(secret),
      authority_(authority),
      principals_(principals),
      certificates_(certificates),
      security_(security),
      known_(known),
      member_(member),
      invitations_(env, store, principals) {
  if (member != nullptr) group_.emplace(env, *member, authority, principals, security, invitations_);
}

void MachineService::Register(RpcServer* server) {
  server->HandleWhole<proto::MACHINE_ADMIN>([this](RpcRequest request) { return Administer(std::move(request)); });
  server->HandleWhole<proto::JOIN_CLUSTER>([this](RpcRequest request) { return Join(std::move(request)); });
}

void MachineService::AddTasks(TaskRunner* tasks) {
  if (group_) group_->AddTasks(tasks);
}

Status MachineService::CheckSecure() const {
  if (principals_.state().mode() != proto::SecurityState::OFF) return {};
  return Fail(
      Error(Code::kUnsupported, "this cluster does not use TLS").WithNextStep("see 'picket admin security enable'"));
}

Status MachineService::CheckGroup() const {
  if (group_) return {};
  return Fail(Error(Code::kConflict, "this cluster has a single master without etcd")
                  .WithNextStep("to make it the first member of a group, run 'picket cluster create' on its machine"));
}

Task<Result<RpcReply>> MachineService::Administer(RpcRequest raw) {
  PICKET_CO_TRY(CheckSecure());
  const auto& request = raw.As<AdminRequest>();
  const PeerIdentity* const peer = raw.identity.get();
  const proto::Principal* const caller = peer != nullptr ? principals_.Find(peer->role, peer->name) : nullptr;
  if (caller == nullptr || (!SecurityAdmin::IsSuperuser(*caller) && !PICKET_MUTANT(machines_superuser))) {
    co_return Fail(Error(Code::kPermissionDenied, "only a superuser who has logged in may invite and remove machines")
                       .WithNextStep("see who you are with 'picket whoami'"));
  }
  proto::MachineAdminResponse response;
  PICKET_CO_TRY(co_await Act(request, peer->name, &response));
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  if (request.action() != AdminRequest::LIST && !request.dry_run()) {
    const std::string object =
        response.invitations().empty() ? request.id() + request.master() : response.invitations(0).id();
    PICKET_LOG(env_, kInfo, "machines: {} {} by user '{}'", AdminRequest::Action_Name(request.action()),
               Abbreviated(object), peer->name);
  }
  co_return RpcReply(response.SerializeAsString(), Payload());
}

Task<Status> MachineService::Act(AdminRequest request, std::string user, proto::MachineAdminResponse* response) {
  if (request.dry_run() && request.action() != AdminRequest::REMOVE_MASTER) {
    co_return Fail(Code::kInvalidArgument, "only the removal of a master has a dry run");
  }
  switch (request.action()) {
    case AdminRequest::LIST:
      co_return invitations_.List(request.id(), response);
    case AdminRequest::INVITE:
      co_return co_await Invite(std::move(request), std::move(user), response);
    case AdminRequest::WITHDRAW: {
      const FifoLock::Ticket turn = co_await security_.turn().Lock();
      Batch batch;
      PICKET_CO_TRY(invitations_.Withdraw(request.id(), &batch));
      co_return co_await security_.Commit(std::move(batch), {}, std::nullopt);
    }
    case AdminRequest::REMOVE_MASTER:
      PICKET_CO_TRY(CheckGroup());
      co_return co_await group_->Remove(request.master(), request.dry_run(), response);
    default:
      co_return Fail(Code::kUnsupported, "this master does not know that action; upgrade it");
  }
}

Task<Status> MachineService::Invite(AdminRequest request, std::string user, proto::MachineAdminResponse* response) {
  if (std::ranges::count(request.roles(), proto::Principal::MASTER) > 0) PICKET_CO_TRY(CheckGroup());
  if (member_ != nullptr) co_await member_->RefreshStandbys();
  const FifoLock::Ticket turn = co_await security_.turn().Lock();
  PICKET_CO_ASSIGN(invitation, certificates_.BlankInvitation());
  Batch batch;
  PICKET_CO_TRY(invitations_.Create(request, user, &batch, response));
  invitation.set_secret(request.secret());
  *invitation.mutable_machine_roles() = response->invitations(0).roles();
  response->set_text(FormatInvitation(invitation));
  if (batch.rows().empty()) co_return Status();
  co_return co_await security_.Commit(std::move(batch), {}, std::nullopt);
}

Task<Result<RpcReply>> MachineService::Join(RpcRequest raw) {
  PICKET_CO_TRY(CheckSecure());
  if (raw.identity == nullptr) co_return Fail(Code::kPermissionDenied, "a machine can join only over TLS");
  const auto& request = raw.As<JoinRequest>();
  PICKET_CO_TRY(invitations_.Find(request.secret()));  // so that strangers do not queue for the turn
  PICKET_CO_TRY(CheckJoinRequest(request));
  FifoLock::Ticket turn = co_await security_.turn().Lock();
  PICKET_CO_ASSIGN(row, invitations_.Find(request.secret()));
  const bool master = request.role() == proto::Principal::MASTER;
  if (master || request.action() != JoinRequest::CHECK) PICKET_CO_TRY(CheckInvitedRole(row, request.role()));
  PICKET_CO_ASSIGN(place, MachineInvitations::TakePlace(&row, request.token(), request.host()));
  if (master) PICKET_CO_TRY(CheckMaster(request, *place));

  JoinResponse response;
  if (request.action() == JoinRequest::REDEEM) {
    const auto redeem = master ? &MachineService::RedeemForMaster : &MachineService::RedeemForServer;
    PICKET_CO_TRY(co_await (this->*redeem)(request, &row, place, &response));
    PICKET_LOG(env_, kInfo, "machines: {} has redeemed invitation {} for a {}, from {}", request.host(), row.id(),
               MachineRoleName(request.role()), raw.peer);
  }
  turn.Release();
  if (request.action() == JoinRequest::ADD_ETCD_MEMBER) {
    if (place->master().empty()) co_return Fail(Code::kConflict, "this machine has not redeemed the invitation");
    PICKET_CO_TRY(co_await group_->AddEtcdMember(request.master(), request.etcd_peer_url(), &response));
  }
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  *response.mutable_roles() = row.roles();
  response.set_now_ns(env_.WallNanos());
  response.set_expires_ns(row.expires_ns());
  response.set_masters(certificates_.masters());
  response.set_software(PICKET_VERSION);
  if (master) response.set_waiting_for(WithValidUtf8(group_->WaitingFor(request.master())));
  if (member_ != nullptr) {
    for (const Endpoint& at : member_->etcd().options().etcd) response.add_etcd(at.ToString());
    response.set_group(member_->GroupStatus().group());
    response.set_etcd_managed(member_->etcd().options().etcd_managed);
    if (response.etcd_managed()) response.set_etcd_version(OldestEtcdVersion(member_->etcd().members()));
  }
  co_return RpcReply(response.SerializeAsString(), Payload());
}

Status MachineService::CheckMaster(const JoinRequest& request, const Invitation::Place& place) {
  PICKET_TRY(CheckGroup());
  if (place.removed()) {
    return Fail(
        NeedsNewInvitation("the master at " + place.master() + " has been removed since it used this invitation"));
  }
  if (!place.master().empty() && place.master() != request.master()) {
    return Fail(NeedsNewInvitation("this machine has already used this invitation for a master at " + place.master()));
  }
  PICKET_TRY(authority_.CheckNames(MasterPrincipal(request.master())));
  return group_->CheckJoin(request.master(), place.token_hash());
}

// The keys go from this master's files into the response, and into no row.
Task<Status> MachineService::RedeemForMaster(JoinRequest request, Invitation* row, Invitation::Place* place,
                                             JoinResponse* response) {
  for (const auto& entry : principals_.state().authorities()) {
    PICKET_CO_ASSIGN(authority, authority_.WithKey(entry));
    *response->mutable_authorities() += FormatAuthorities({authority});
  }
  if (member_->etcd().options().etcd_managed) {
    PICKET_CO_ASSIGN(authorities, co_await LoadAuthorities(&env_, member_->etcd().files().authority));
    response->set_etcd_authority(FormatAuthorities(authorities));
  }
  response->set_cluster_key(secret_.key);
  place->set_master(request.master());
  Batch batch;
  MachineInvitations::Put(*row, &batch);
  co_return co_await group_->Admit(request.master(), place->token_hash(), std::move(batch));
}

// A place stands for one id, so that repeating the request makes no further chunkserver.
Status MachineService::NameChunkserver(Invitation::Place* place) {
  ServerId id;
  if (place->chunkserver().empty()) {
    while (!id) id = ServerId(env_.Random());
    place->set_chunkserver(ToString(id));
  } else if (FromHex(place->chunkserver(), &id.value) && known_.all().contains(id)) {
    return Fail(NeedsNewInvitation("this machine has already used this invitation for chunkserver " + ToString(id)));
  }
  return {};
}

Result<proto::Principal> MachineService::GatewayOf(const JoinRequest& request, const Invitation::Place& place) const {
  const std::string name = GatewayPrincipalName(request.host());
  const proto::Principal* const known = principals_.Find(Role::kHost, name);
  if (known == nullptr && principals_.all().size() >= Principals::kMax) {
    return Fail(Code::kQuotaExceeded,
                fmt::format("this cluster has {} users and servers, which is its limit", Principals::kMax));
  }
  if (known != nullptr && known->revoked() && place.gateway()) {
    return Fail(NeedsNewInvitation("host '" + name + "' has been revoked since it used this invitation"));
  }
  proto::Principal gateway;
  gateway.set_role(proto::Principal::HOST);
  gateway.set_name(name);
  gateway.add_acts_for("*");
  if (known != nullptr && !known->revoked()) gateway = *known;
  if (gateway.superuser()) {
    return Fail(Error(Code::kPermissionDenied,
                      "host '" + name + "' may act for superusers, which a machine's invitation does not grant")
                    .WithNextStep("revoke that host first, or invite it with 'picket user invite'"));
  }
  std::set<std::string> addresses(request.names().begin(), request.names().end());
  addresses.insert(request.host());
  gateway.mutable_addresses()->Assign(addresses.begin(), addresses.end());
  PICKET_TRY(CheckPrincipal(gateway));
  PICKET_TRY(CheckTypedAddresses(gateway));
  PICKET_TRY(authority_.CheckNames(gateway));
  return gateway;
}

Task<Status> MachineService::RedeemForServer(JoinRequest request, Invitation* row, Invitation::Place* place,
                                             JoinResponse* response) {
  PICKET_CO_ASSIGN(invitation, certificates_.BlankInvitation());
  invitation.set_role(request.role());
  // A repeated request replaces the earlier invitation.
  invitation.set_secret(HmacSha256(request.secret(), std::string(MachineRoleName(request.role())) + request.token()));
  std::vector<proto::Principal> changed;
  if (request.role() == proto::Principal::CHUNKSERVER) {
    PICKET_CO_TRY(NameChunkserver(place));
    invitation.set_name(place->chunkserver());
    invitation.set_new_server(true);
  } else {
    PICKET_CO_ASSIGN(gateway, GatewayOf(request, *place));
    place->set_gateway(true);
    invitation.set_name(gateway.name());
    changed.push_back(std::move(gateway));
  }
  Batch batch;
  proto::InvitationRow terms;
  terms.set_expires_ns(std::min(row->expires_ns(), env_.WallNanos() + kRedeemedInvitationLifetime.count()));
  PICKET_CO_TRY(certificates_.RecordInvitation(invitation, std::move(terms), &batch));
  MachineInvitations::Put(*row, &batch);
  response->set_invitation(FormatInvitation(invitation));
  co_return co_await security_.Commit(std::move(batch), std::move(changed), std::nullopt);
}

}  // namespace picket
