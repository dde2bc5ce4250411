// The RPC GUARD, and the objects that guards need besides their table (docs/protocol/fencing.md).
// Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/metadata/txn/change.h"
#include "master/writing/guards/guard_arming.h"
#include "master/writing/guards/guard_border.h"
#include "proto/guards.pb.h"

namespace picket {

class GuardService {
 public:
  static constexpr Nanos kLongestWait = 2s;  // of one SET for the arming

  GuardService(Env& env, Changes changes, AnswerTable& answers, Namespace& names, const SessionTable& sessions,
               const LockFence& locks, const AttachmentTable& attachments, Recoverer& recoverer);
  void Register(RpcServer* server);
  void AddTasks(TaskRunner* tasks);

 private:
  Task<Result<proto::GuardResponse>> Serve(proto::GuardRequest request, Mono deadline);
  Result<proto::GuardResponse> Read(const proto::GuardRequest& request) const;
  Result<proto::GuardResponse> Change(const proto::GuardRequest& request, Batch* batch);
  // The stored response has only the two inodes. Each attempt then asks AwaitArmed.
  Result<proto::GuardResponse> Set(const proto::GuardRequest& request, Batch* batch);
  Task<Result<proto::GuardResponse>> AwaitArmed(proto::GuardRequest request, proto::GuardInfo begun, Mono deadline);
  Result<proto::GuardResponse> Clear(const proto::GuardRequest& request, Batch* batch);

  Env& env_;
  const Changes changes_;
  Namespace& names_;
  const SessionTable& sessions_;
  BorderWatch watch_;
  GuardBorder border_;
  GuardArming arming_;
};

}  // namespace picket
