#include "master/operations/admin/scrub_service.h"

#include <algorithm>

#include "common/env/step_pacer.h"
#include "master/chunks/state/coded_chunk.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"

namespace picket {

void ScrubService::Register(RpcServer* server) {
  server->Handle<proto::SCRUB>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<proto::ServerScrub> ScrubService::Ask(ScrubService* self, proto::Hop hop, bool now) {
  proto::ServerScrub out;
  proto::ScrubReplicasRequest order;
  order.set_now(now);
  auto answer = co_await self->orders_.Send<proto::ScrubReplicasResponse>(
      proto::SCRUB_REPLICAS, ServerId(hop.server()), Incarnation(hop.incarnation()), self->orders_.NewAttempt(),
      std::move(order), kTimeout);
  *out.mutable_hop() = std::move(hop);
  if (answer) {
    *out.mutable_status() = std::move(*answer->mutable_status());
    *out.mutable_task_troubles() = std::move(*answer->mutable_task_troubles());
  } else {
    out.set_error(answer.error().ToString());
  }
  co_return out;
}

Task<std::vector<proto::ServerScrub>> ScrubService::Problems() {
  std::vector<Task<proto::ServerScrub>> asks;
  for (const auto& [id, server] : servers_.all()) {
    if (servers_.LivenessOf(server) == Liveness::kLive) asks.push_back(Ask(this, servers_.HopOf(server), false));
  }
  std::vector<proto::ServerScrub> answers = co_await WhenAll(&env_, std::move(asks));
  std::erase_if(answers, [](const proto::ServerScrub& server) {
    return server.status().problem().empty() && server.task_troubles().empty();
  });
  co_return answers;
}

Status ScrubService::Annotate(proto::ScrubFinding* finding) const {
  auto record = chunks_.Get(ChunkId(finding->chunk()));
  if (record && *record && IsFragment(**record)) record = chunks_.Get(ChunkId((*record)->fragment_of()));
  if (!record) return Fail(record.error());
  if (!*record || (*record)->inode() == 0) return {};
  auto path = names_.PathOf(InodeId((*record)->inode()));
  if (!path) return Fail(path.error());
  if (*path) finding->set_path((*path)->ToString());
  return {};
}

Task<Result<proto::ScrubResponse>> ScrubService::Serve(proto::ScrubRequest request) {
  PICKET_CO_TRY(CheckAccess(names_, request));
  std::vector<Task<proto::ServerScrub>> asks;
  for (const auto& [id, server] : servers_.all()) {
    if (request.server() != 0 && request.server() != id.value) continue;
    proto::Hop hop = server.Address();
    hop.set_incarnation(server.incarnation.value);
    asks.push_back(Ask(this, std::move(hop), request.now()));
    if (request.now()) started_(id);
  }
  if (asks.empty() && request.server() != 0) {
    co_return Fail(
        Error(Code::kNotFound, "chunkserver " + ToHex(request.server()) + " has not registered with this master")
            .WithNextStep("list the chunkservers with 'picket admin report'"));
  }
  const size_t each = kMaxFindings / std::max<size_t>(asks.size(), 1);
  proto::ScrubResponse response;
  std::vector<proto::ServerScrub> answers = co_await WhenAll(&env_, std::move(asks));
  StepPacer pacer(env_);
  for (proto::ServerScrub& server : answers) {
    auto* findings = server.mutable_status()->mutable_findings();
    if (static_cast<size_t>(findings->size()) > each) {
      server.mutable_status()->mutable_state()->append("; only its newest " + std::to_string(each) +
                                                       " findings are listed: query this server alone to see more");
      findings->DeleteSubrange(static_cast<int>(each), findings->size() - static_cast<int>(each));
    }
    for (auto& finding : *findings) {
      co_await pacer.Pace();
      PICKET_CO_TRY(Annotate(&finding));
    }
    co_await HidePaths(&pacer, &names_, request.caller(), findings);
    *response.add_servers() = std::move(server);
  }
  co_return response;
}

}  // namespace picket
