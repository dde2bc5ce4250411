// Keeps closed what was closed after the metadata that this master runs on (I1461).
//
// Chunkservers store the SecurityState, so they know the revocations that older metadata lack. The master reads theirs
// and takes over what is stricter (security_merge.h):
//
// 1. In a new timeline it asks all known servers before it serves. On a secure cluster it admits no client until half
//    of them have answered, or one has and the others have stayed away for kOthersPatience. A row records that.
// 2. At any time it asks a server that shows a mark of another history, before that server gets this master's state.
//    That covers servers that return late, and a master that was started on an old copy of its directory.
//
// Runs on the master's executor.
#pragma once

#include <optional>
#include <set>

#include "common/identity/cluster_secret.h"
#include "master/chunks/servers/known_servers.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/operations/security/security_admin.h"

namespace picket {

class SecurityRecovery {
 public:
  static constexpr Nanos kOthersPatience = 15s;

  struct Parts {
    MetaStore& store;
    const ClusterSecret& secret;
    const KnownServers& known;
    Principals& principals;
    const CertificateAuthority& authority;
    SecurityAdmin& admin;
  };
  SecurityRecovery(Env& env, Parts parts) : env_(env), in_(parts) {}

  // Before SecurityAdmin::Begin. A single master has no certificate until then, so it asks without TLS, and reaches
  // even the servers that do not trust its CA.
  Task<Status> Begin();
  void AddTasks(TaskRunner* tasks);

  // Returns when what the server knows is in force, or it has not answered. A server that has answered is not asked
  // again.
  Task<> Consult(ServerId server, Endpoint at);

  // kWaitingFor during step 1. kPermissionDenied if the servers require TLS, and the metadata are from before it.
  Status Admit(const RpcRequest& request) const;

 private:
  bool IsSecure() const { return in_.principals.state().mode() != proto::SecurityState::OFF; }
  uint64_t Timeline() const { return in_.store.activations().back().timeline(); }
  Task<> Read(Endpoint at, std::optional<proto::SecurityState>* state);
  Task<Status> TakeOver(ServerId server, proto::SecurityState theirs);
  Task<Status> Merge(const proto::SecurityState* theirs);
  Task<Status> AskKnownServers();
  StepResult Step();

  Env& env_;
  const Parts in_;
  enum class Phase : uint8_t { kAsking, kDone, kPredatesTls };
  Phase phase_ = Phase::kDone;
  std::set<ServerId> answered_;  // at most ServerTable::kMaxServers
  std::optional<Mono> first_answer_;
};

}  // namespace picket
