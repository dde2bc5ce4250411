#include "master/operations/health/cluster_report.h"

#include "master/chunks/servers/cluster_space.h"
#include "master/chunks/servers/named_server.h"
#include "proto/repair.pb.h"
namespace picket {

proto::ServerReport ReportOf(const Server& server, Liveness liveness, Duty duty, Mono now) {
  proto::ServerReport out;
  *out.mutable_hop() = server.Address();
  out.mutable_hop()->set_incarnation(server.incarnation.value);
  out.set_rack(server.rack);
  out.set_state(std::string(LivenessName(liveness)));
  out.set_duty(std::string(DutyName(duty)));
  out.set_total_bytes(server.space.total_bytes());
  out.set_free_bytes(server.space.free_bytes());
  out.set_replica_count(server.space.replica_count());
  out.set_replica_bytes(server.space.replica_bytes());
  // Servers report the lengths of their replicas, but holes take no space.
  if (out.total_bytes() > out.free_bytes()) {
    out.set_replica_bytes(std::min(out.replica_bytes(), out.total_bytes() - out.free_bytes()));
  }
  out.set_last_heartbeat_ms_ago((now - server.heard) / 1ms);
  out.set_software(server.software);
  out.set_epoch_mark(server.epoch_mark);
  return out;
}

void ClusterReport::Register(RpcServer* server) {
  server->Handle<proto::CLUSTER_REPORT>([this](auto request, Mono) { return Make(!request.without_chunks()); });
}

std::string ClusterReport::State(const std::optional<Counts>& counts) const {
  if (const auto writable = store_.CheckWritable(); !writable) return "read-only: " + writable.error().message;
  std::string state = serving_.Describe();
  if (!counts) state += "; the chunks are being counted";
  if (counts && counts->ahead > 0) {
    state += "; AHEAD_OF_MASTER: " + std::to_string(counts->ahead) +
             " replicas are newer than the master's metadata, see 'picket admin adopt --dry-run'";
  }
  if (safe_mode_.mode() != proto::SafeModeResponse::OFF) {
    state += "; " + safe_mode_.Describe() + ", see 'picket admin safemode get'";
  }
  for (const auto& note : notes_) {
    const std::string text = note();
    if (!text.empty()) state += "; " + text;
  }
  return state;
}

proto::ClusterReportResponse ClusterReport::Summarize(const std::optional<Counts>& counts) const {
  proto::ClusterReportResponse report;
  report.set_counting(!counts);
  if (counts) {
    report.set_chunk_count(counts->total);
    report.set_chunks_under_goal(counts->under_goal);
    report.set_chunks_missing(counts->missing);
    report.set_chunks_misplaced(counts->misplaced);
    report.set_garbage_chunks(counts->garbage);
    if (counts->coding.coded().chunks() > 0) *report.mutable_coded() = counts->coding.coded();
  }
  report.set_inode_count(names_.inode_count());
  report.set_open_files(sessions_.open_count());
  report.set_cluster(cluster_);
  report.set_address(address_);
  report.mutable_epoch()->set_number(store_.epoch().number);
  report.mutable_epoch()->set_nonce(store_.epoch().nonce);
  report.set_software(PICKET_VERSION);
  report.set_uptime_ms((env_.Now() - started_) / 1ms);
  report.set_state(State(counts));
  report.set_revision(store_.revision());
  return report;
}

Task<Result<proto::ClusterReportResponse>> ClusterReport::Make(bool count_chunks) {
  std::optional<Counts> counts;
  if (count_chunks) {
    const auto counted = co_await census_.AskCurrent(kPatience);
    if (!counted) co_return Fail(counted.error());
    counts = *counted;
  }
  proto::ClusterReportResponse report = Summarize(counts);
  *report.mutable_space() = MeasureClusterSpace(servers_);
  for (const auto& [id, server] : servers_.all()) {
    if (IsGone(servers_, server)) continue;
    *report.add_servers() = ReportOf(server, servers_.LivenessOf(server), servers_.DutyOf(id), env_.Now());
  }
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return report;
}

}  // namespace picket
