#include "client/core/write/pipeline_recovery.h"

#include "common/base/mutation.h"

namespace picket {

std::optional<Error> PipelineRecovery::LeaveSlowMember(const Pipeline& pipeline) {
  constexpr Nanos kBetweenReplacements = 60s;  // in case it does not help
  if (!pipeline.slow_member() || PICKET_MUTANT(client_leaves_slow_member)) return std::nullopt;
  const bool spare = static_cast<int>(file_.opened.live_servers) > pipeline.grant().chain_size();
  if (!spare || env_.Now() < file_.keep_members_until) return std::nullopt;
  file_.keep_members_until = env_.Now() + kBetweenReplacements;
  return Error(Code::kUnavailable, "the link of chunkserver " + ToString(pipeline.slow_member()) +
                                       " is much slower than those of the other replicas");
}

WriteFailure PipelineRecovery::Classify(const Error& cause, const Pipeline& pipeline) {
  patience_.Broke(cause);
  // The master leaves out a member that does not answer it either.
  const bool excused = patience_.failures() == 0 && IsExcusedTimeout(env_, cause, pipeline.grant());
  if (excused) return {WriteVerdict::kAskAgain, {}};
  return JudgeWriteFailure(cause, pipeline.primary(), patience_.failures());
}

Task<std::optional<ServerId>> PipelineRecovery::Blame(WriteFailure failure, const Pipeline* broken) {
  if (failure.verdict == WriteVerdict::kProbe) {
    const bool alive = co_await Answers(&env_, broken->endpoint());
    if (!alive) failure = {WriteVerdict::kBlame, broken->primary()};
  }
  if (failure.verdict != WriteVerdict::kBlame) co_return std::nullopt;
  failed_.insert(failure.blamed);
  file_.excluded.Add(failure.blamed, env_.Now());
  co_return failure.blamed;
}

Task<Result<std::optional<proto::WriteGrant>>> PipelineRecovery::Regrant(const Pipeline* broken, Error cause,
                                                                         Writer writer) {
  const bool shared = writer.sealed_by_another != nullptr;
  Error last = cause;
  // Another writer may have sealed the replicas, and the master may be about to learn of it.
  const auto conflict = [&] { return shared && last.code == Code::kConflict; };
  for (Mono end = patience_.Failed(); env_.Now() < end; end = patience_.Failed()) {
    if (patience_.failures() > 1 || conflict()) co_await patience_.BackOff(last);
    if (conflict()) {
      PICKET_CO_ASSIGN(sealed, co_await writer.sealed_by_another());
      if (sealed) co_return std::nullopt;
    }
    PICKET_CO_TRY(writer.usable());
    // At the master, a request for a shared chunk first waits for those of the other writers.
    const Mono deadline = shared ? env_.Now() + patience_.limit() : end;
    if (env_.Now() >= deadline) break;
    proto::GrantRequest request = GoOnRequest(broken->grant(), failed_, cause);
    request.set_slow_server(broken->slow_member().value);
    writer.complete(&request);
    file_.Sign(&request);
    const Mono asked = env_.Now();
    auto grant = co_await file_.master->Mutate<proto::WriteGrant>(proto::GRANT, std::move(request), deadline);
    PICKET_CO_TRY(writer.usable());
    if (grant) {
      if (file_.master->progressed() > asked) patience_.Progressed();
      Granted();
      co_return std::move(*grant);
    }
    last = std::move(grant).error();
    if (last.code == Code::kNotEnoughReplicas) {
      if (last.detail == ErrorDetail::kClusterFull) patience_.NoteFailure(last);
      failed_.clear();  // a server that failed may be better than none
    } else if (!NeedsNewToken(last.code) && !conflict()) {
      break;
    }
  }
  if (conflict()) {
    // One request may have used up all the time, and a sealed chunk is no failure.
    auto sealed = co_await writer.sealed_by_another();
    if (sealed && *sealed) co_return std::nullopt;
    // Nothing that the caller did is in conflict: the time ran out.
    last.code = Code::kDeadlineExceeded;
  }
  co_return Fail(patience_.GivenUp(std::move(last)));
}

}  // namespace picket
