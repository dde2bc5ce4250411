// Serves DELEGATION and CHECK_CREDENTIAL (I280 to I284), and purges tokens and access keys that have ended.
// Runs on the master's executor.
#pragma once

#include <functional>

#include "common/identity/cluster_secret.h"
#include "common/rpc/server.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/change.h"
#include "master/operations/security/access_keys.h"
#include "master/operations/security/delegation_table.h"
#include "master/operations/security/principals.h"

namespace picket {

class DelegationService {
 public:
  struct Options {
    Nanos renew_interval;
    Nanos max_lifetime;
    int64_t max_per_user;
    std::function<Task<Status>(uint32_t number, int64_t issued_ms)> note_removed_key;
  };
  DelegationService(Env& env, MetaStore& store, DutyHandle duty, Changes changes, const ClusterSecret& secret,
                    const Principals& principals, const LockFence& locks, Options options);

  void Register(RpcServer* server);
  void AddTasks(TaskRunner* tasks);

 private:
  using Request = proto::DelegationRequest;
  using Response = proto::DelegationResponse;

  Task<Result<RpcReply>> Serve(RpcRequest raw);
  Result<Response> List(const Request& request, DelegationTable* table);
  Result<Response> Change(const Request& request, Batch* batch);
  Result<proto::DelegationToken> Issue(const Request& request, Batch* batch);
  Result<proto::DelegationToken> Renew(const Request& request, Batch* batch);
  Result<proto::DelegationToken> Cancel(const Request& request, Batch* batch);
  Result<proto::DelegationToken> NamedToken(const Request& request);
  Result<std::string> NamedUser(const Request& request) const;
  // The sequencers that a new credential is to carry.
  Result<std::vector<std::string>> FenceOf(const Request& request) const;
  Status AddPassword(const proto::Caller& caller, Response* response);
  Status AddSecretAccessKey(const Request& request, Response* response);

  Task<Result<RpcReply>> ServeCheck(RpcRequest raw);
  Result<proto::CheckCredentialResponse> Check(const PeerIdentity& peer, const proto::CheckCredentialRequest& request);
  Result<proto::CheckCredentialResponse> CheckAccessKey(const proto::Principal& host, std::string_view id,
                                                        bool knows_scopes);

  StepResult PurgeAll(const TaskContext& task);
  Task<Status> Purge(const TaskContext& task, DelegationTable* table);

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  const ClusterSecret& secret_;
  const Principals& principals_;
  const Options options_;
  DelegationTable table_;
  AccessKeys access_keys_;
};

}  // namespace picket
