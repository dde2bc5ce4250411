#include "master/operations/health/activity_service.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/printable.h"
#include "common/env/step_pacer.h"
#include "common/rpc/methods.h"
#include "common/rpc/user_load.h"
#include "master/chunks/servers/cluster_space.h"
#include "master/chunks/servers/named_server.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "proto/events.pb.h"

namespace picket {
namespace {

// Enough for a small cluster. In a large one, every page would wait until the first census has ended.
constexpr Nanos kFirstCensusPatience = 20ms;
constexpr Nanos kCountOwnEvery = 500ms;
constexpr uint64_t kMaxRefusalAgeMs = uint64_t{365} * 24 * 3600 * 1000;

TrafficHistory::Amounts IncreaseOf(TrafficHistory::Amounts now, const TrafficHistory::Amounts& before) {
  for (size_t series = 0; series < now.size(); ++series) now[series] = std::max(now[series] - before[series], 0.0);
  return now;
}

FencingEvent::Subject SubjectOfRefusal(Code code) {
  if (code == Code::kStaleEpoch) return FencingEvent::Subject::kEpoch;
  return code == Code::kStaleGeneration ? FencingEvent::Subject::kGeneration : FencingEvent::Subject::kVersion;
}

}  // namespace

void ActivityService::Register(RpcServer* server) {
  server->Handle<proto::ACTIVITY>([this](auto request, Mono) { return Serve(std::move(request)); });
}

void ActivityService::CountOwnTraffic() {
  const Mono now = env_.Now();
  if (now - own_time_ < kCountOwnEvery) return;
  TrafficHistory::Amounts counters{};
  for (const auto& [method, counted] : in_.server.stats()) {
    if (MethodRule::Of(method).Has(MethodRule::kBackground)) continue;
    counters[TrafficHistory::kMasterRequests] += static_cast<double>(counted.answered.count());
  }
  counters[TrafficHistory::kRepairedBytes] = static_cast<double>(in_.repairer.counts().bytes);
  counters[TrafficHistory::kRepairedChunks] = static_cast<double>(in_.repairer.counts().done);
  history_.Add(IncreaseOf(counters, own_counters_), std::exchange(own_time_, now), now);
  own_counters_ = counters;
}

void ActivityService::OnHeartbeat(const Server& server, const std::string& activity) {
  CountOwnTraffic();
  proto::ServerActivity parsed;
  if (activity.empty() || !parsed.ParseFromString(activity)) return;
  const Mono now = env_.Now();
  const TrafficHistory::Amounts counters{static_cast<double>(parsed.read_bytes()),
                                         static_cast<double>(parsed.written_bytes()),
                                         static_cast<double>(parsed.requests())};
  Reported& reported = reported_[server.id];
  if (reported.incarnation != server.incarnation) {
    reported = {.incarnation = server.incarnation, .time = now, .counters = counters};
  } else if (now > reported.time) {
    const TrafficHistory::Amounts increase = IncreaseOf(counters, reported.counters);
    const double seconds = std::chrono::duration<double>(now - reported.time).count();
    history_.Add(increase, reported.time, now);
    reported.read_rate = increase[TrafficHistory::kReadBytes] / seconds;
    reported.write_rate = increase[TrafficHistory::kWrittenBytes] / seconds;
    reported.time = now;
    reported.counters = counters;
  }
  reported.disks = parsed.disks();
  if (parsed.load().size() <= kMaxLoadBytes) reported.load = parsed.load();
  reported.slow_disks.clear();
  for (const proto::ServerActivity::SlowDisk& disk : parsed.slow_disks()) {
    if (reported.slow_disks.size() == kMaxSlowDisks) break;
    reported.slow_disks.push_back(fmt::format("disk {} of chunkserver {} takes {} ms for a request",
                                              Printable(Abbreviated(disk.path())), server.endpoint.ToString(),
                                              disk.request_ms()));
  }
  reported.clock_offset_ms = parsed.clock_offset_ms();
  RecordRefusals(server.id, parsed, &reported);
}

void ActivityService::RecordRefusals(ServerId server, const proto::ServerActivity& activity, Reported* reported) {
  if (activity.dropped_refusals() > reported->dropped_refusals) {
    log_.CountDropped(activity.dropped_refusals() - reported->dropped_refusals);
    reported->dropped_refusals = activity.dropped_refusals();
  }
  for (int i = 0; i < std::min(activity.refusals_size(), kMaxRefusals); ++i) {
    const proto::ServerActivity::Refusal& refusal = activity.refusals(i);
    if (refusal.number() <= reported->last_refusal) continue;  // the answer to an earlier heartbeat was lost
    reported->last_refusal = refusal.number();
    const auto code = static_cast<Code>(refusal.code());
    log_.Add({.kind = FencingEvent::Kind::kRefusal,
              .subject = SubjectOfRefusal(code),
              .token = refusal.token(),
              .mark = refusal.mark(),
              .holder = ClientId(refusal.holder()),
              .inode = InodeId(refusal.inode()),
              .chunk = ChunkId(refusal.chunk()),
              .server = server,
              .detail = std::string(CodeName(code)),
              .user = Abbreviated(refusal.user()),
              .count = refusal.count()},
             std::chrono::milliseconds(std::min(refusal.age_ms(), kMaxRefusalAgeMs)));
  }
}

void ActivityService::AddServer(proto::ServerReport report, bool all, proto::ActivityResponse* response) const {
  const ServerId id(report.hop().server());
  const Duty duty = in_.servers.DutyOf(id);
  const bool live = in_.servers.LivenessOf(id) == Liveness::kLive;
  const bool missed = !live && (duty == Duty::kInService || duty == Duty::kLeaving);
  response->set_server_count(response->server_count() + 1);
  if (missed) response->set_missed_servers(response->missed_servers() + 1);
  if (duty != Duty::kInService) response->set_excused_servers(response->excused_servers() + 1);
  if (live) response->set_live_servers(response->live_servers() + 1);
  if (!all && (!missed || response->missed_servers() > kMaxMissedNamed)) return;
  proto::ActivityResponse::Server& out = *response->add_servers();
  *out.mutable_report() = std::move(report);
  const auto reported = reported_.find(id);
  if (reported == reported_.end()) return;
  out.set_disks(reported->second.disks);
  out.set_read_rate(live ? reported->second.read_rate : 0);
  out.set_write_rate(live ? reported->second.write_rate : 0);
}

void ActivityService::AddServers(bool all, proto::ActivityResponse* response) const {
  const proto::ClusterSpace space = MeasureClusterSpace(in_.servers);
  response->set_total_bytes(space.total_bytes());
  response->set_free_bytes(space.free_bytes());
  response->set_replica_bytes(space.replica_bytes());
  for (const auto& [id, server] : in_.servers.all()) {
    if (IsGone(in_.servers, server)) continue;
    AddServer(ReportOf(server, in_.servers.LivenessOf(server), in_.servers.DutyOf(id), env_.Now()), all, response);
  }
  for (const auto& [id, known] : in_.known.recorded()) {
    if (in_.servers.Find(id) != nullptr || in_.servers.DutyOf(id) == Duty::kLetGo) continue;
    proto::ServerReport absent = known;
    absent.set_state("not registered");
    absent.set_duty(std::string(DutyName(in_.servers.DutyOf(id))));
    AddServer(std::move(absent), all, response);
  }
}

int64_t ActivityService::ClockOffsetMsOf(ServerId server) const {
  const auto reported = reported_.find(server);
  return reported == reported_.end() ? 0 : reported->second.clock_offset_ms;
}

std::vector<std::string> ActivityService::Loads() const {
  std::vector<std::string> loads;
  for (const auto& [id, reported] : reported_) {
    if (in_.servers.LivenessOf(id) == Liveness::kLive) loads.push_back(reported.load);
  }
  return loads;
}

std::vector<std::string> ActivityService::SlowDisks() const {
  std::vector<std::string> findings;
  for (const auto& [id, reported] : reported_) {
    if (in_.servers.LivenessOf(id) != Liveness::kLive) continue;
    findings.insert(findings.end(), reported.slow_disks.begin(), reported.slow_disks.end());
  }
  return findings;
}

void ActivityService::AddSamples(proto::ActivityResponse* response) const {
  const Mono now = env_.Now();
  const int64_t wall_ms = env_.WallNanos() / 1'000'000;
  response->set_sample_ms(static_cast<uint32_t>(TrafficHistory::kInterval / 1ms));
  // Later intervals still lack the servers whose next heartbeat is due.
  for (const auto& [end, rates] : history_.Samples(now - heartbeat_)) {
    proto::ActivityResponse::Sample& out = *response->add_samples();
    out.set_time_ms(wall_ms - (now - end) / 1ms);
    out.set_read_bytes(rates[TrafficHistory::kReadBytes]);
    out.set_written_bytes(rates[TrafficHistory::kWrittenBytes]);
    out.set_data_requests(rates[TrafficHistory::kDataRequests]);
    out.set_master_requests(rates[TrafficHistory::kMasterRequests]);
    out.set_repaired_bytes(rates[TrafficHistory::kRepairedBytes]);
    out.set_repaired_chunks(rates[TrafficHistory::kRepairedChunks]);
  }
}

Task<Result<proto::ActivityResponse>> ActivityService::Serve(proto::ActivityRequest request) {
  const auto census = co_await in_.census.Ask(kFirstCensusPatience);
  CountOwnTraffic();
  proto::ActivityResponse response;
  *response.mutable_cluster() = in_.report.Summarize(census);
  response.set_counted(census.has_value());
  AddServers(request.all_servers(), &response);
  if (request.samples()) AddSamples(&response);
  if (request.endangered() && census) {
    for (StepPacer pacer(env_); const ChunkCensus::Endangered& file : census->endangered) {
      co_await pacer.Pace();
      const std::optional<Path> path = in_.names.PathOf(file.inode).value_or(std::nullopt);
      proto::ActivityResponse::EndangeredFile& out = *response.add_endangered();
      if (path) out.set_path(VisiblePath(in_.names, request.caller(), path->ToString()));
      out.set_state(file.state);
      out.set_chunk(file.chunk.value);
      out.set_replicas(file.replicas);
      out.set_goal(file.goal);
      out.set_coded(file.coded);
    }
  }
  const size_t stalled = in_.sessions.Expired(SessionTable::Limit::kSoft).count;
  response.set_stalled_writers(static_cast<uint32_t>(stalled));
  response.set_user(request.caller().user());
  response.set_superuser(IsSuperuser(in_.names.superusers(), request.caller()));
  PICKET_CO_TRY(co_await in_.store.ReadBarrier());
  co_return response;
}

}  // namespace picket
