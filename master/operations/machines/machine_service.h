// MACHINE_ADMIN and JOIN_CLUSTER (docs/protocol/group.md).
#pragma once

#include <optional>

#include "master/operations/machines/group_changes.h"

namespace picket {

class MachineService {
 public:
  // `member` is null for a single master.
  MachineService(Env& env, MetaStore& store, const ClusterSecret& secret, CertificateAuthority& authority,
                 const Principals& principals, const CertificateService& certificates, SecurityAdmin& security,
                 const KnownServers& known, Member* member);

  // Before server->Start.
  void Register(RpcServer* server);
  void AddTasks(TaskRunner* tasks);

 private:
  using AdminRequest = proto::MachineAdminRequest;
  using JoinRequest = proto::JoinClusterRequest;
  using JoinResponse = proto::JoinClusterResponse;
  using Invitation = MachineInvitations::Row;

  Task<Result<RpcReply>> Administer(RpcRequest raw);
  Task<Status> Act(AdminRequest request, std::string user, proto::MachineAdminResponse* response);
  Task<Status> Invite(AdminRequest request, std::string user, proto::MachineAdminResponse* response);

  Task<Result<RpcReply>> Join(RpcRequest raw);
  Status CheckMaster(const JoinRequest& request, const Invitation::Place& place);
  Task<Status> RedeemForMaster(JoinRequest request, Invitation* row, Invitation::Place* place, JoinResponse* response);
  Task<Status> RedeemForServer(JoinRequest request, Invitation* row, Invitation::Place* place, JoinResponse* response);
  Status NameChunkserver(Invitation::Place* place);
  Result<proto::Principal> GatewayOf(const JoinRequest& request, const Invitation::Place& place) const;
  Status CheckSecure() const;
  Status CheckGroup() const;

  Env& env_;
  MetaStore& store_;
  const ClusterSecret& secret_;
  CertificateAuthority& authority_;
  const Principals& principals_;
  const CertificateService& certificates_;
  SecurityAdmin& security_;
  const KnownServers& known_;
  Member* const member_;
  MachineInvitations invitations_;
  std::optional<GroupChanges> group_;
};

}  // namespace picket
