#include "client/core/write/acquire_chunk.h"

#include <algorithm>
#include <utility>

#include "client/core/write/write_failure.h"
#include "common/obs/log.h"

namespace picket {
namespace {

bool NamesFailedServer(const Error& refusal) {
  return refusal.server != 0 && refusal.code != Code::kNotEnoughReplicas && !IsFenced(refusal.code);
}

bool MayAskAgain(const Error& refusal, const WantedChunk& wanted) {
  if (refusal.code == Code::kNotEnoughReplicas || NeedsNewToken(refusal.code) || NamesFailedServer(refusal))
    return true;
  return refusal.code == Code::kSafeMode ? wanted.waits_out_safe_mode
                                         : refusal.code == Code::kConflict && wanted.join_others != nullptr;
}

// `mutation` is for a new chunk. The master refuses an overtaken GRANT for ever (standing_grant.h), so each attempt to
// reopen is a mutation of its own.
Task<Result<proto::WriteGrant>> AskForChunk(SessionFile* file, const WantedChunk* wanted, proto::MutationId mutation,
                                            std::vector<ServerId> excluded, Mono deadline) {
  if (wanted->reopen) {
    proto::GrantRequest request = *wanted->reopen;
    if (!wanted->reopen_excludes) excluded.clear();
    for (const ServerId server : excluded) request.add_failed_servers(server.value);
    file->Sign(&request);
    co_return co_await file->master->Mutate<proto::WriteGrant>(proto::GRANT, std::move(request), deadline);
  }
  proto::AddChunkRequest request;
  request.set_index(wanted->index);
  for (const ServerId server : excluded) request.add_exclude_servers(server.value);
  *request.mutable_mutation() = std::move(mutation);
  request.set_preferred_host(file->options.preferred_host);
  file->Sign(&request);
  co_return co_await file->master->Read<proto::WriteGrant>(proto::ADD_CHUNK, request, deadline);
}

}  // namespace

Task<Result<proto::WriteGrant>> AcquireChunk(SessionFile* file, WritePatience* patience, WantedChunk wanted) {
  Env& env = file->env;
  const Mono begun = env.Now();
  const bool shared = wanted.join_others != nullptr;
  PlacementPatience placement;
  bool warned = false;
  // One ID for all attempts, because one that failed late may have made the chunk.
  const auto mutation = co_await file->master->NewMutation();
  while (true) {
    PICKET_CO_TRY(file->Usable());
    const Mono asked = env.Now();
    const auto excluded = file->excluded.All(asked);
    // At the master, a request for a shared chunk first waits for those of the other writers.
    const Mono deadline = (shared ? asked : std::max(begun, file->master->progressed())) + patience->limit();
    auto grant = co_await AskForChunk(file, &wanted, mutation.id(), excluded, deadline);
    if (!grant && shared) {
      if (LosesSession(grant.error().code)) co_return grant;
      grant = co_await wanted.join_others(grant.error());
    }
    PICKET_CO_TRY(file->Usable());
    if (grant) patience->Progressed();
    if (grant || !MayAskAgain(grant.error(), wanted)) co_return grant;

    const Error& refusal = grant.error();
    const Mono end = patience->Failed();
    if (NamesFailedServer(refusal)) file->excluded.Add(ServerId(refusal.server), env.Now());
    if (refusal.code == Code::kNotEnoughReplicas) {
      if (!excluded.empty()) {
        file->excluded.Clear();  // better a server that failed lately than none
        continue;
      }
      const bool waits = wanted.waits_for_servers && refusal.detail != ErrorDetail::kClusterFull;
      if (!waits && placement.Exhausted(refusal, asked, env.Now())) co_return grant;
      if (waits && env.Now() - begun >= PlacementPatience::kLimit && !std::exchange(warned, true)) {
        PICKET_LOG(env, kWarning, "writing {} waits for chunkservers: {}", file->options.path, refusal.ToString());
      }
    }
    patience->NoteFailure(refusal);
    if (wanted.waits_for_servers) PICKET_CO_TRY(patience->CheckDisks());
    if (env.Now() >= end) co_return grant;
    co_await patience->BackOff(refusal);
  }
}

}  // namespace picket
