#include "master/chunks/state/chunk_report.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket {
namespace {

Error NotRegistered(ServerId server) {
  return Error(Code::kNotFound, "chunkserver " + ToString(server) + " is not registered with this session")
      .WithNextStep("register again");
}

proto::ChunkReportResponse ResponseTo(const proto::ChunkReportRequest& page, const Server& server) {
  proto::ChunkReportResponse response;
  response.set_unconfirmed(page.has_omitted_digest() && !server.reported);
  return response;
}

}  // namespace

void ChunkReports::Register(RpcServer* server) {
  server->Handle<proto::CHUNK_REPORT>([this](auto request, Mono) { return Page(std::move(request)); });
}

void ChunkReports::Take(const Server& server, const proto::ReplicaReport& report) {
  const ChunkId chunk(report.chunk());
  locations_.Update(chunk, FromReport(server.id, server.session, report));
  if (report.state() == proto::CORRUPT) {
    PICKET_LOG(env_, kError, "chunk {} on chunkserver {} is corrupt", ToString(chunk), ToString(server.id));
  }
}

Status ChunkReports::Begin(ServerId server) {
  if (reporting_.contains(server)) return {};
  if (reporting_.size() >= kMostAtOnce) {
    std::erase_if(reporting_, [&](ServerId id) {
      return !in_hand_.contains(id) && servers_.LivenessOf(id) != Liveness::kLive;
    });
  }
  if (reporting_.size() >= kMostAtOnce || env_.Buggify("report_waits")) {
    Error error(Code::kWaitingFor, "the reports of other chunkservers come first");
    // With chance added, the longest is less than makes a server suspect.
    error.retry_after_ms = static_cast<uint32_t>(std::clamp<size_t>(8 * servers_.all().size(), 1000, 8000));
    return Fail(std::move(error).WithNextStep("report again"));
  }
  reporting_.insert(server);
  return {};
}

Task<Result<proto::ChunkReportResponse>> ChunkReports::Page(proto::ChunkReportRequest request) {
  const ServerId id(request.server());
  if (Server* server = servers_.FindSession(id, request.session())) {
    servers_.Contact(server);
    if (request.page() == 0 && server->next_page == 0) PICKET_CO_TRY(Begin(id));
  }
  const InHand in_hand(&in_hand_, id);
  const FifoLock::Ticket turn = co_await turn_.Lock();
  const int outdated = request.outdated_size();
  for (int i = 0; i == 0 || i < outdated + request.replicas_size(); ++i) {
    if (i % kSlice == 0) {
      if (i > 0) co_await env_.Sleep(Nanos(0));
      Server* server = servers_.FindSession(id, request.session());
      if (server == nullptr) co_return Fail(NotRegistered(id));
      servers_.Contact(server);
      if (i == 0 && request.page() > server->next_page) {
        co_return Fail(Error(Code::kOutOfOrder, "page " + std::to_string(request.page()) + " of the report of " +
                                                    ToString(id) + " came before page " +
                                                    std::to_string(server->next_page))
                           .WithNextStep("report again from the first page"));
      }
      // Its answer was lost, or it comes late: what it says was taken, and may have changed since.
      if (i == 0 && request.page() < server->next_page && !PICKET_MUTANT(report_once)) {
        co_return ResponseTo(request, *server);
      }
    }
    if (i < outdated) {
      locations_.DropHint(ChunkId(request.outdated(i)), id);
    } else if (i < outdated + request.replicas_size()) {
      // Looked up again: nothing of the table is kept across the turn.
      Take(*servers_.FindSession(id, request.session()), request.replicas(i - outdated));
    }
  }
  Server* server = servers_.FindSession(id, request.session());
  server->next_page = std::max(server->next_page, request.page() + 1);
  if (!request.last() || server->reported) co_return proto::ChunkReportResponse();
  if (request.has_omitted_digest()) {
    const bool confirmed = locations_.ConfirmHints(id, request.session(), request.omitted_digest());
    env_.Reached(confirmed ? "hints_confirmed" : "hints_differ");
    if (!confirmed) co_return ResponseTo(request, *server);
  }
  for (ChunkId after; !locations_.EndReport(id, request.session(), &after, kSlice);) {
    co_await env_.Sleep(Nanos(0));
    server = servers_.FindSession(id, request.session());
    if (server == nullptr) co_return Fail(NotRegistered(id));
  }
  server->reported = true;
  PICKET_LOG(env_, kInfo, "chunkserver {} has reported its replicas", ToString(id));
  reporting_.erase(id);
  co_return proto::ChunkReportResponse();
}

void ChunkReports::Changes(const Server& server,
                           const google::protobuf::RepeatedPtrField<proto::ReplicaReport>& changed,
                           const google::protobuf::RepeatedField<uint64_t>& removed) {
  for (const proto::ReplicaReport& report : changed) Take(server, report);
  for (uint64_t chunk : removed) locations_.Remove(ChunkId(chunk), server.id);
}

}  // namespace picket
