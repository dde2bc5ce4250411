// Adds masters to the group and removes them, with their etcd members if Picket manages etcd. The one writer of the
// GroupMembership row and of etcd's membership. Runs on the active master; a successor finishes what it has begun.
#pragma once

#include <optional>
#include <string>

#include "master/metadata/tasks/task_runner.h"
#include "master/operations/group/member.h"
#include "master/operations/machines/machine_invitations.h"
#include "master/operations/security/security_admin.h"

namespace picket {

class GroupChanges {
 public:
  // A learner that has not started for this long gives way to the next machine.
  static constexpr Nanos kAbandonedAfter = 60s;
  static constexpr size_t kMaxRemoved = 256;  // that are remembered

  GroupChanges(Env& env, Member& member, CertificateAuthority& authority, const Principals& principals,
               SecurityAdmin& security, MachineInvitations& invitations);

  // Records changed addresses. If Picket manages etcd, also promotes the learner and finishes interrupted removals.
  void AddTasks(TaskRunner* tasks);

  // Whether the machine with that token may run a master at `address`.
  Status CheckJoin(const std::string& address, const std::string& token_hash);
  // Records that master, and commits `batch` with it. REQUIRES: SecurityAdmin's turn, and CheckJoin under it.
  Task<Status> Admit(std::string address, std::string token_hash, Batch batch);
  // For an admitted master. kWaitingFor while another one is joining.
  Task<Status> AddEtcdMember(std::string address, std::string peer_url, proto::JoinClusterResponse* response);
  // Why that master is not a full member; empty if it is.
  std::string WaitingFor(const std::string& address) const;

  // kNotActive after this master has resigned in order to be removed.
  Task<Status> Remove(std::string address, bool dry_run, proto::MachineAdminResponse* response);

 private:
  std::optional<EtcdMember> EtcdMemberOf(const std::string& address) const;
  std::set<std::string> Masters(const proto::GroupMembership& membership) const;
  std::string ProblemOfMaster(const std::string& address) const;
  std::string ProblemOfLearner(const EtcdMember& learner) const;
  Result<Endpoint> Voter(uint64_t except = 0) const;
  Task<Status> Commit(proto::GroupMembership membership, Batch batch, std::optional<proto::SecurityState> state);
  Task<Status> Apply(std::string what, Task<Status> change);
  Task<Status> PromoteLearner();
  Task<Status> MakeRoomForLearner();
  Task<Status> RecordPeerUrl(std::string address, std::string peer_url);
  Task<Status> RecordRemoval(std::string address);
  Task<Status> RemoveEtcdMember(std::string address);
  Task<Status> RecordMove(std::string from);
  Task<Status> Reconcile();

  Env& env_;
  Member& member_;
  EtcdMonitor& etcd_;
  const MemberRoster& roster_;
  CertificateAuthority& authority_;
  const Principals& principals_;
  SecurityAdmin& security_;
  MachineInvitations& invitations_;
  FifoLock changing_;  // taken before SecurityAdmin's turn
  Mono learner_requested_;
};

}  // namespace picket
