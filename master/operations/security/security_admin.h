// The one writer of the SecurityState: users and revocations, the steps from mode OFF to REQUIRED, and CA rotation.
//
// A step that servers must be ready for has two halves. The first publishes what they need; the second follows by
// itself when every live server has confirmed it: ENROLLING becomes OFFERED, and a CA that all trust begins to sign.
#pragma once

#include "master/chunks/servers/known_servers.h"
#include "master/chunks/servers/server_table.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/duty_handle.h"
#include "master/metadata/txn/serving.h"
#include "master/operations/security/ca_rotation.h"
#include "master/operations/security/certificate_service.h"
#include "master/writing/files/session_table.h"
#include "proto/attachment_records.pb.h"

namespace picket {

class SecurityAdmin {
 public:
  static constexpr Nanos kInvitationLifetime = 24h;
  static constexpr int kMaxRevocations = 10'000;

  struct Options {
    // Of a group: the live members that do not have the state of that number. Null for a single master.
    std::function<std::vector<std::string>(uint64_t)> members_without;
    std::function<std::vector<MasterStatus>()> members = {};  // of a group: the other members
    std::function<Task<>()> refresh_masters = {};             // of a group: brings their addresses up to date
  };
  SecurityAdmin(Env& env, MetaStore& store, DutyHandle duty, const SecurityView& view, CertificateAuthority& authority,
                Principals& principals, CertificateService& certificates, ServerTable& servers,
                const KnownServers& known, Serving& serving, Options options);

  // Reads the rows, and imports the bootstrap file if there is one. Changes no file.
  Task<Status> Load();
  // Puts the loaded state in force. REQUIRES: it is durable.
  Task<Status> Begin();
  // Before server->Start.
  void Register(RpcServer* server);
  void AddTasks(TaskRunner* tasks);

  // Why a write session must be recovered although it may be renewed; empty if it need not.
  std::string ReasonToEnd(const SessionTable::Session& session) const;
  // The same for a mount's attachment.
  std::string ReasonToDetach(const record::Attachment& attachment) const;
  static bool IsSuperuser(const proto::Principal& principal);

  // Whoever changes principals or the state holds this from reading them until Commit has returned.
  FifoLock& turn() { return turn_; }
  Task<Status> Commit(Batch batch, std::vector<proto::Principal> principals, std::optional<proto::SecurityState> state);
  // Has the chunkservers remember that the access key is gone, so that no restore brings it back (I1461).
  Task<Status> NoteRemovedKey(uint32_t number, int64_t issued_ms);
  // Ends the keys and tokens that the host could know and may no longer. REQUIRES: the turn.
  Task<Status> EndKeysLostByHost(proto::Principal before, const proto::Principal* after);

 private:
  using Request = proto::SecurityAdminRequest;
  using Response = proto::SecurityAdminResponse;
  // security_admin.cc
  Task<Result<RpcReply>> Serve(RpcRequest raw);
  Task<Result<RpcReply>> Enable(RpcRequest raw);
  Task<Status> Act(Request request, const PeerIdentity* caller, Response* response);
  StepResult Step();
  Status Publish();
  Task<Status> Require(bool force);
  Task<Status> FinishEnrolling();
  std::vector<std::string> AbsentChunkservers() const;
  std::vector<std::string> WaitingFor() const;
  void Describe(Response* response) const;
  // security_users.cc
  Status CheckSuperuserRemains(const Request& request, const PeerIdentity& caller) const;
  void KeepKnownFacts(const proto::SecurityState& state, proto::Principal* user) const;
  Task<Status> ImportSuperuserGrant();
  Task<Status> PrepareAttributes(proto::Principal wanted, bool keep_tokens);
  static bool InvitesSelf(const Request& request, const PeerIdentity* caller);
  Task<Status> Invite(Request request, bool self_made, Response* response);
  Task<Status> Modify(Request request, Response* response);
  Task<Status> Import(Request request, Response* response);
  Task<Status> Revoke(Request request);
  void List(const Request& request, Response* response) const;

  Env& env_;
  MetaStore& store_;
  const DutyHandle duty_;
  const SecurityView& view_;
  CertificateAuthority& authority_;
  Principals& principals_;
  CertificateService& certificates_;
  ServerTable& servers_;
  const KnownServers& known_;
  Serving& serving_;
  const Options options_;
  FifoLock turn_;  // one change at a time
  CaRotation rotation_;
  bool imported_ = false;
};

}  // namespace picket
