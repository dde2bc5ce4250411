#include "master/operations/admin/safe_mode_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/rows_touched.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/operations/health/cluster_report.h"

namespace picket {
namespace {

constexpr int kNamed = 3;  // files and servers in the one line

std::string Listed(const std::vector<std::string>& names, size_t count) {
  std::string text = fmt::format("{}", fmt::join(names, ", "));
  return count > names.size() ? fmt::format("{} and {} more", text, count - names.size()) : text;
}

}  // namespace

void SafeModeService::Register(RpcServer* server) {
  server->Handle<proto::SAFE_MODE>([this](auto request, Mono) { return Serve(std::move(request)); });
}

Task<Result<proto::SafeModeResponse>> SafeModeService::Serve(proto::SafeModeRequest request) {
  PICKET_CO_TRY(CheckAccess(names_, request));
  if (request.action() != proto::SafeModeRequest::GET) {
    auto answer = co_await changes_.Run<proto::SafeModeRequest, proto::SafeModeResponse>(
        std::move(request), proto::SAFE_MODE, [this](const auto& r, Batch* batch) { return Change(r, batch); });
    co_return answer;
  }
  auto response = Describe(request.caller());
  if (!response) co_return Fail(response.error());
  response->set_revision(store_.revision());
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

Result<proto::SafeModeResponse> SafeModeService::Change(const proto::SafeModeRequest& request, Batch* batch) {
  switch (request.action()) {
    case proto::SafeModeRequest::ENTER: safe_mode_.Enter(batch); break;
    case proto::SafeModeRequest::LEAVE: PICKET_TRY(safe_mode_.Leave(batch)); break;
    case proto::SafeModeRequest::FORCE_EXIT: safe_mode_.ForceExit(batch); break;
    default: return Fail(Code::kInvalidArgument, "unknown safe mode action; expected get, enter, leave or force-exit");
  }
  return Describe(request.caller());
}

Status SafeModeService::AddMissing(const SafeModeCount& count, const proto::Caller& caller,
                                   proto::SafeModeResponse* response) const {
  response->set_missing_count(count.missing_count());
  for (const RowBudget budget; ChunkId chunk : count.missing) {
    if (budget.spent()) break;  // these are only examples
    auto record = chunks_.Get(chunk);
    if (!record) return Fail(record.error());
    if (!*record || (*record)->inode() == 0) continue;
    auto path = names_.PathOf(InodeId((*record)->inode()));
    if (!path) return Fail(path.error());
    auto* missing = response->add_missing();
    missing->set_chunk(chunk.value);
    if (*path) missing->set_path(VisiblePath(names_, caller, (*path)->ToString()));
    for (const Replica& replica : locations_.Of(chunk)) missing->add_last_on(replica.server.value);
    for (const proto::Coding::Fragment& fragment : (*record)->coding().fragments()) {
      for (const Replica& replica : locations_.Of(ChunkId(fragment.id()))) {
        if (servers_.LivenessOf(replica.server) == Liveness::kDead) missing->add_last_on(replica.server.value);
      }
    }
  }
  return {};
}

void SafeModeService::AddAbsent(proto::SafeModeResponse* response) const {
  for (const auto& [id, server] : servers_.all()) {
    const Liveness liveness = servers_.LivenessOf(server);
    // Nobody waits for one that was let go.
    if ((liveness == Liveness::kLive && server.reported) || servers_.DutyOf(id) == Duty::kLetGo || server.forgotten) {
      continue;
    }
    proto::ServerReport report = ReportOf(server, liveness, servers_.DutyOf(id), env_.Now());
    if (liveness == Liveness::kLive) report.set_state("reporting");
    *response->add_absent_servers() = std::move(report);
  }
  for (const auto& [id, known] : known_.all()) {
    if (servers_.Find(id) != nullptr || servers_.DutyOf(id) == Duty::kLetGo) continue;
    proto::ServerReport* away = response->add_absent_servers();
    *away = known;
    away->set_duty(std::string(DutyName(servers_.DutyOf(id))));
    away->set_state("not registered");
  }
}

std::string SafeModeService::Reason(const proto::SafeModeResponse& response, std::string state) {
  if (response.missing_count() > 0) {
    std::vector<std::string> files;
    for (const auto& missing : response.missing()) {
      const std::string& file = missing.path().empty() ? "a deleted or unfinished file" : missing.path();
      if (std::ranges::find(files, file) == files.end() && files.size() < kNamed) files.push_back(file);
    }
    state += fmt::format("; {} chunks are missing, in {}", response.missing_count(), fmt::join(files, ", "));
    if (response.missing_count() > files.size()) state += " …";
  }
  if (response.absent_servers_size() > 0) {
    std::vector<std::string> servers;
    for (const auto& server : response.absent_servers()) {
      if (servers.size() == kNamed) break;
      servers.push_back(fmt::format("{} at {}:{} ({})", ToString(ServerId(server.hop().server())), server.hop().host(),
                                    server.hop().port(), server.state()));
    }
    state += "; unavailable chunkservers: " + Listed(servers, static_cast<size_t>(response.absent_servers_size()));
  }
  return state;
}

Result<proto::SafeModeResponse> SafeModeService::Describe(const proto::Caller& caller) const {
  proto::SafeModeResponse response;
  response.set_mode(safe_mode_.mode());
  response.set_threshold(safe_mode_.options().threshold);
  if (safe_mode_.mode() == proto::SafeModeResponse::OFF) {
    response.set_reason(safe_mode_.Describe());
    return response;
  }
  if (safe_mode_.starting()) {
    if (const SafeModeCount* count = safe_mode_.count()) {
      response.set_chunks(count->chunks);
      response.set_reported(count->reported);
      response.set_needed(EnoughChunks(count->chunks, safe_mode_.options().threshold));
      PICKET_TRY(AddMissing(*count, caller, &response));
    }
    response.set_extension_left_ms(static_cast<uint32_t>(safe_mode_.extension_left() / 1ms));
    AddAbsent(&response);
  }
  response.set_reason(Reason(response, safe_mode_.Describe()));
  return response;
}

}  // namespace picket
