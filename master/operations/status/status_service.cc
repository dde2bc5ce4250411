#include "master/operations/status/status_service.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/units.h"
#include "common/rpc/hop.h"
#include "common/security/certificate_start.h"
#include "common/security/pki.h"
#include "common/security/sealed_keys.h"
#include "master/chunks/servers/cluster_space.h"
#include "master/chunks/servers/named_server.h"
#include "master/metadata/store/age_clock.h"

namespace picket {
namespace {

void AddNewestCertificate(const proto::Principal* principal, std::string holder, Nanos lifetime, ClusterFacts* facts) {
  if (principal == nullptr || principal->revoked() || principal->certificates().empty()) return;
  const auto newest = std::ranges::max(principal->certificates(), {}, &proto::Principal::Certificate::serial);
  if (StandsForUnlisted(newest)) return;
  const int64_t issued_ns = pki::EstimateIssueTime(newest.serial(), newest.expires_ns(), lifetime, facts->now_ns);
  facts->certificates.push_back({std::move(holder), issued_ns, newest.expires_ns()});
}

void AddEtcdCertificate(const proto::GroupStatusResponse& master, ClusterFacts* facts) {
  if (master.etcd_certificate_expires_ns() == 0) return;
  facts->certificates.push_back({"master " + master.self().address() + " for etcd", master.etcd_certificate_issued_ns(),
                                 master.etcd_certificate_expires_ns()});
}

// A disk that cannot be written reports no free space. Empty if the server has some, or if a disk of it is merely full.
std::string WhyUnwritable(const Server& server) {
  if (server.space.free_bytes() > 0 || PICKET_MUTANT(verdict_unwritable)) return "";
  if (server.unencrypted) return "its disks, which are not known to be encrypted";
  if (server.space.disks() != proto::Space::DISKS_WORK) return server.space.disk_faults();
  return server.unwritable ? server.no_room : "";
}

// Begins with the figure of `picket admin report`.
std::string DescribeFreeSpace(const Server& server) {
  std::string text = FormatSizeRounded(server.space.free_bytes()) + " free";
  if (const uint64_t reserved = server.space.free_bytes() - server.free_for_replicas(); reserved > 0) {
    text += fmt::format(", of which {} are kept for the metadata archive", FormatSizeRounded(reserved));
  }
  return server.no_room.empty() ? text : fmt::format("{} ({})", text, server.no_room);
}

std::vector<Endpoint> MissedServers(const proto::ActivityResponse& activity) {
  std::vector<Endpoint> missed;
  for (const auto& server : activity.servers()) missed.push_back(EndpointOf(server.report().hop()));
  return missed;
}

bool IsRunningStandby(const proto::GroupStatusResponse& group, const proto::GroupStatusResponse::Member& member) {
  return member.role() == "standby" && member.address() != group.self().address();
}

}  // namespace

void StatusService::Register(RpcServer* server) {
  server->Handle<proto::CLUSTER_STATUS>([this](const auto& request, Mono) { return Serve(request.gateways()); });
}

Task<Result<proto::ClusterStatusResponse>> StatusService::Serve(bool with_gateways) {
  if (in_.settings.write_probe_interval > 0ns) co_await roll_call_.Call(kPatience);
  const ClusterFacts facts = co_await Gather();
  proto::ClusterStatusResponse response = JudgeCluster(facts);
  if (with_gateways) response.mutable_gateways()->Add(facts.gateways.begin(), facts.gateways.end());
  co_return response;
}

Task<> StatusService::Measure(MetricsPage* page) {
  const ClusterFacts facts = co_await Gather();
  page->Gauge("picket_space_size_bytes", "Capacity of the live chunkservers in service; a shared disk counts once.",
              static_cast<double>(facts.activity.total_bytes()));
  page->Gauge("picket_space_free_bytes", "The part of picket_space_size_bytes that new replicas can use.",
              static_cast<double>(facts.activity.free_bytes()));
  const proto::ClusterStatusResponse status = JudgeCluster(facts);
  for (const proto::CheckResult& check : status.checks()) {
    page->Gauge("picket_check_failures", "Servers, chunks and so on that fail a check of 'picket cluster status'.",
                static_cast<double>(check.failures()), {{"check", check.name()}});
  }
  const proto::ClusterMargin& margin = status.margin();
  if (margin.chunks() == 0) co_return;
  const std::array levels = {&margin.servers(), &margin.hosts(), &margin.racks()};
  for (size_t i = 0; i < levels.size(); ++i) {
    const MetricsPage::Labels labels{{"level", std::string(kMarginLevels[i])}};
    page->Gauge("picket_margin", "Servers, hosts or racks that may be lost at once without losing data.",
                levels[i]->losses(), labels);
    page->Gauge("picket_margin_chunks", "Chunks that survive no more losses than picket_margin.",
                static_cast<double>(levels[i]->chunks()), labels);
  }
}

void StatusService::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the probing of ports",
              .effect = TaskEffect::kObserves,
              .interval = PortProbe::kPeriod,
              .step = [this](const TaskContext&) { return ProbePorts(); }});
  tasks->Add({.name = "the monitoring of the chunkservers' tasks",
              .effect = TaskEffect::kObserves,
              .interval = kServerTaskPoll,
              .step = [this](const TaskContext&) { return WatchServerTasks(); }});
  if (in_.settings.write_probe_interval == 0ns) return;
  tasks->Add({.name = "the probing of writes",
              .effect = TaskEffect::kObserves,
              .interval = WriteProbe::kTick,
              .step = [this](const TaskContext&) { return ProbeWrites(); }});
}

StepResult StatusService::ProbeWrites() {
  writes_.Advance();
  co_return NextStep::Idle();
}

// In the background, because a port that drops packets takes longer to detect than a request may wait.
StepResult StatusService::ProbePorts() {
  ports_.Advance(RunningServers(in_.group()));
  co_return NextStep::Idle();
}

StepResult StatusService::WatchServerTasks() {
  server_problems_ = co_await in_.scrub.Problems();
  co_return NextStep::Idle();
}

std::map<std::string, PortProbe::Target> StatusService::RunningServers(const proto::GroupStatusResponse& group) const {
  std::map<std::string, PortProbe::Target> running;
  for (const auto& member : group.members()) {
    const auto address = ParseEndpoint(member.address());
    if (address && IsRunningStandby(group, member)) running["master " + member.address()] = {.address = *address};
  }
  for (const auto& [id, server] : in_.servers.all()) {
    const Duty duty = in_.servers.DutyOf(id);
    if (duty == Duty::kLetGo || duty == Duty::kMaintenance || in_.servers.LivenessOf(server) != Liveness::kLive)
      continue;
    running["chunkserver " + server.endpoint.ToString()] = {server.endpoint, in_.servers.CongestionOf(server),
                                                            server.session, server.heard};
  }
  return running;
}

void StatusService::AddPorts(ClusterFacts* facts) const {
  for (const auto& [name, target] : RunningServers(facts->group)) {
    std::string problem = ports_.ProblemOf(name, target);
    if (problem.empty()) {
      if (!ports_.Answered(name)) ++facts->untested_ports;
    } else if (ports_.HeardSinceFailure(name, target)) {
      facts->unreachable[name] = std::move(problem);
    } else {
      facts->vanished_servers.push_back(name);
    }
  }
}

Task<ClusterFacts> StatusService::Gather() {
  ClusterFacts facts;
  facts.group = in_.group();
  std::vector<std::string> standbys;
  for (const auto& member : facts.group.members()) {
    if (IsRunningStandby(facts.group, member)) standbys.push_back(member.address());
  }
  co_await standbys_.Refresh(std::move(standbys), kPatience);
  const MirrorService::Behind behind = co_await in_.mirrors.CountBehind();
  facts.mirrors_behind = behind.of_superusers;
  facts.user_mirrors_behind = behind.of_users;
  const Mono asked = env_.Now();
  co_await in_.census.CatchUp(kPatience);

  facts.now_ns = env_.WallNanos();
  AddCensus(asked, &facts);
  AddMaster(&facts);
  AddGroup(&facts);
  AddChunkservers(&facts);
  AddRoom(&facts);
  AddDirectories(&facts);
  AddEncryption(&facts);
  AddBackgroundWork(&facts);
  AddPorts(&facts);
  AddSilentServers(&facts);
  AddMetadataSites(&facts);
  if (in_.settings.write_probe_interval > 0ns) facts.probes_passed = writes_.CountPassed();
  facts.probe_failures = writes_.Findings();
  facts.writer_failures = writers_.Findings();
  AddGateways(&facts);
  AddCertificates(&facts);
  if (in_.principals.state().mode() != proto::SecurityState::OFF) {
    facts.wrong_clocks = co_await clocks_.Examine(MissedServers(facts.activity));
  }
  co_return facts;
}

void StatusService::AddCensus(Mono asked, ClusterFacts* facts) const {
  facts->census = in_.census.last();
  facts->census_problem = in_.census.Problem();
  if (!facts->census) return;
  facts->census_age = env_.Now() - facts->census->ended;
  facts->census_lacks_changes = facts->census->begun < asked && in_.census.AnythingHasChanged();
  const auto& queue = in_.repairer.queue();
  const bool new_repairs = facts->census->under_goal + facts->census->written_off == 0 &&
                           queue.waiting(RepairPriority::kLastCopy) + queue.waiting(RepairPriority::kBelowGoal) > 0;
  facts->census_is_outdated = facts->census_lacks_changes && (in_.census.ServersHaveChanged() || new_repairs);
}

void StatusService::AddSilentServers(ClusterFacts* facts) const {
  for (const auto& [id, server] : in_.servers.all()) {
    const Liveness liveness = in_.servers.LivenessOf(server);
    const Duty duty = in_.servers.DutyOf(id);
    if (duty == Duty::kLetGo || liveness == Liveness::kDead) continue;
    const std::string name = "chunkserver " + server.endpoint.ToString();
    const std::string ended = roll_call_.WhyEnded(server);
    if (liveness == Liveness::kLive && (ended.empty() || facts->unreachable.contains(name))) continue;
    ++facts->silent_servers;
    if (liveness == Liveness::kLive && duty != Duty::kMaintenance &&
        std::ranges::count(facts->vanished_servers, name) == 0) {
      facts->ended_servers.push_back(
          fmt::format("chunkserver {} at {} {}", ToString(id), server.endpoint.ToString(), ended));
    }
  }
}

// A master has no rack of its own: it is in that of a chunkserver on its host, or else may be in any.
void StatusService::AddMetadataSites(ClusterFacts* facts) const {
  std::set<std::string> hosts;
  const auto add_master = [&hosts](const std::string& address) {
    const auto at = ParseEndpoint(address);
    if (at && at->host != "0.0.0.0" && at->host != "::") hosts.insert(at->host);
  };
  add_master(facts->activity.cluster().address());
  for (const auto& member : facts->group.members()) {
    if (IsRunningStandby(facts->group, member) && member.problem().empty() &&
        !facts->silent_standbys.contains(member.address()))
      add_master(member.address());
  }
  std::map<std::string, std::set<std::string>> racks_of_master;
  for (const auto& [id, server] : in_.servers.all()) {
    if (hosts.contains(server.endpoint.host)) racks_of_master[server.endpoint.host].insert(server.rack);
  }
  std::set<std::string> racks;
  for (const auto& [host, named] : racks_of_master) {
    if (named.size() == 1) racks.insert(*named.begin());
  }
  for (const ServerId id : facts->archive.servers) {
    hosts.insert(in_.servers.Find(id)->endpoint.host);
    racks.insert(in_.servers.Find(id)->rack);
  }
  facts->metadata_hosts = hosts.size();
  facts->metadata_racks = racks.size();
}

void StatusService::AddMaster(ClusterFacts* facts) const {
  *facts->activity.mutable_cluster() = in_.report.Summarize(facts->census);
  if (const Status tenure = in_.store.CheckTenure(); !tenure) {
    facts->not_active = tenure.error().message;
  } else if (const Status writable = in_.store.CheckWritable(); !writable) {
    facts->read_only = writable.error().message;
  }
  facts->disk_problem = in_.room.disk_problem();
  if (!in_.serving.Check()) facts->history_lost = in_.serving.Describe();
  if (in_.safe_mode.mode() != proto::SafeModeResponse::OFF) facts->safe_mode = in_.safe_mode.Describe();
  using Cause = ClusterFacts::SafeModeCause;
  if (in_.safe_mode.mode() == proto::SafeModeResponse::MANUAL) {
    facts->safe_mode_cause = Cause::kOperator;
  } else if (in_.safe_mode.LacksChunks()) {
    facts->safe_mode_cause = in_.safe_mode.HasHeardAll() ? Cause::kLostChunks : Cause::kAbsentServers;
  }
  facts->metadata_scrub = in_.scrubber.Describe();
  if (!in_.audit_log) facts->audit_log = in_.audit_log.error().message;
  // It is 0 until it has been measured.
  if (in_.room.free_bytes() > 0 || in_.room.full()) facts->metadata_free_bytes = in_.room.free_bytes();
  facts->backups = in_.backups();
  facts->suspended_locks = in_.suspended_locks();
  facts->volume_problems = in_.volume_problems();
  facts->archive = in_.archive();
  facts->failing_schedules = in_.failing_schedules();
  facts->expiry_summary = in_.expiry.Summary();
  facts->expiry_problems = in_.expiry.Problems();
  facts->deletion_delay = in_.store.age_clock().DescribeDelay();
}

void StatusService::AddGroup(ClusterFacts* facts) const {
  facts->etcd_quota = in_.settings.etcd_quota;
  const proto::GroupMembership admitted = in_.membership().value_or(proto::GroupMembership());
  for (const auto& master : admitted.masters()) {
    const auto same = [&master](const auto& member) { return member.address() == master.address(); };
    if (master.removed() || std::ranges::any_of(facts->group.members(), same)) continue;
    facts->joining_masters.push_back(master.address());
  }
  AddEtcdCertificate(facts->group, facts);
  for (const auto& member : facts->group.members()) {
    if (!IsRunningStandby(facts->group, member)) continue;
    const StandbyProbe::Answer answer = standbys_.Latest(member.address());
    facts->peers.push_back({"master " + member.address(), member.software(), answer.clock_offset_ms});
    AddEtcdCertificate(answer.status, facts);
    facts->standbys.push_back(answer.status);
    if (!answer.failure.empty()) facts->silent_standbys[member.address()] = answer.failure;
  }
}

void StatusService::AddChunkservers(ClusterFacts* facts) const {
  facts->slow_disks = in_.activity.SlowDisks();
  if (const auto took = in_.store.DiskSlowness()) {
    facts->slow_disks.push_back(fmt::format("the active master's disk takes {} ms for a commit", *took / 1ms));
  }
  in_.activity.AddServers(/*all=*/false, &facts->activity);
  facts->servers_in_service = in_.servers.live_count();
  facts->servers_for_a_write = in_.settings.servers_for_a_write;
  facts->successors = FindReplaced(in_.servers, in_.known);
  facts->layout = in_.servers.Layout();
  facts->chunks_with_last_replica = in_.repairer.queue().waiting(RepairPriority::kLastCopy);
  facts->blocked_repairs = in_.repairer.queue().blocked_count();
  for (const auto& [id, server] : in_.servers.all()) {
    if (in_.servers.DutyOf(id) == Duty::kLetGo || server.forgotten) continue;
    const std::string name = "chunkserver " + server.endpoint.ToString();
    AddNewestCertificate(in_.principals.Find(Role::kChunkserver, ToHex(id.value)), name,
                         in_.settings.certificate_lifetime, facts);
    const bool live = in_.servers.LivenessOf(server) == Liveness::kLive;
    // A server whose last disk has failed counts as dead.
    const bool diskless = !live && server.has_no_working_disk() && !facts->successors.contains(id);
    const auto trouble = in_.disks.troubles().find(id);
    if (diskless && in_.servers.DutyOf(id) != Duty::kMaintenance) {
      facts->without_disk[id] = fmt::format("chunkserver {} at {} has no working disk: {}", ToString(id),
                                            server.endpoint.ToString(), server.space.disk_faults());
    } else if ((live || diskless) && trouble != in_.disks.troubles().end()) {
      facts->disk_problems.push_back(name + " " + trouble->second);
    } else if (live && server.space.disks() != proto::Space::DISKS_WORK) {
      facts->disk_problems.push_back(name + " has no working disk: " + server.space.disk_faults());
    }
    if (live && !server.reported && env_.Now() - server.unreported_since >= kLongestReport) {
      facts->unreported_servers.push_back(name);
    }
    if (live && in_.servers.KeepsTimingOut(server)) facts->stalling_servers.push_back(name);
    if (live) facts->peers.push_back({name, server.software, in_.activity.ClockOffsetMsOf(id)});
  }
}

void StatusService::AddRoom(ClusterFacts* facts) const {
  constexpr size_t kMaxNamed = 5;
  facts->default_replication = in_.settings.default_replication;
  facts->default_chunk_size = in_.settings.default_chunk_size;
  const auto unwritable = [](const Server& server) { return !WhyUnwritable(server).empty(); };
  const uint64_t total = facts->activity.total_bytes();
  facts->unwritable_bytes = total - std::min(total, MeasureClusterSpace(in_.servers, unwritable).total_bytes());
  for (const PlacementCandidate& candidate : in_.servers.Candidates()) {
    const Server& server = *in_.servers.Find(candidate.server);
    const std::string fault = WhyUnwritable(server);
    if (!candidate.live) continue;
    const std::string name = server.endpoint.ToString();
    if (candidate.free_bytes >= in_.settings.default_chunk_size) {
      ++facts->servers_with_room;
    } else if (!fault.empty()) {
      facts->unwritable_servers.push_back(fmt::format("{} cannot write to {}", name, fault));
    } else if (server.free_for_replicas() >= in_.settings.default_chunk_size) {
      facts->unwritable_servers.push_back(name + " has free space, but its disk has refused a new replica");
    } else if (facts->full_servers.size() < kMaxNamed) {
      facts->full_servers.push_back(fmt::format("{} has {}", name, DescribeFreeSpace(server)));
    }
  }
}

void StatusService::AddDirectories(ClusterFacts* facts) const {
  for (const auto& [id, server] : in_.servers.all()) {
    if (in_.servers.DutyOf(id) == Duty::kLetGo || in_.servers.LivenessOf(server) != Liveness::kLive) continue;
    const std::string name = "chunkserver " + server.endpoint.ToString();
    if (roll_call_.HasLostDisk(server)) facts->census_is_outdated = true;
    for (const proto::Space::Damage& damage : server.space.damage()) facts->damage.emplace_back(name, damage);
    for (const proto::Space::Directory& directory : server.space.directories()) {
      if (directory.problem().empty()) continue;
      facts->disk_problems.push_back(Printable(fmt::format("{}: {}: {}", name, directory.path(), directory.problem())));
    }
  }
}

void StatusService::AddEncryption(ClusterFacts* facts) const {
  EncryptionSurvey survey(in_.servers.requires_encryption());
  if (own_encryption_ != nullptr)
    survey.Add("master " + facts->activity.cluster().address(), own_encryption_->Report());
  for (const proto::GroupStatusResponse& standby : facts->standbys) {
    if (standby.has_self()) survey.Add("master " + standby.self().address(), standby.encryption());
  }
  if (!facts->group.group().empty() && !facts->group.etcd_managed()) survey.NoteForeignEtcd();
  for (const auto& [id, server] : in_.servers.all()) {
    if (in_.servers.DutyOf(id) == Duty::kLetGo) continue;
    const std::string name = "chunkserver " + server.endpoint.ToString();
    if (in_.servers.LivenessOf(server) == Liveness::kLive) survey.Add(name, server.space.encryption());
    // One whose last disk is locked counts as dead.
    if (facts->without_disk.contains(id)) survey.Add(name, server.space.encryption());
  }
  for (const auto& [address, gateway] : in_.gateways.all()) {
    if (gateway.listed) survey.Add("gateway " + address.ToString(), gateway.encryption);
  }
  facts->encryption = std::move(survey);
}

void StatusService::AddBackgroundWork(ClusterFacts* facts) const {
  facts->repair_is_off = in_.settings.repair_is_off;
  facts->repair_starts_in = in_.repairer.StartsIn();
  facts->waiting_recoveries = in_.recoverer.waiting_count();
  facts->task_troubles = in_.tasks.Troubles();
  for (auto& trouble : in_.authority_tasks.Troubles()) facts->task_troubles.push_back(std::move(trouble));
  facts->scrub_problems.push_back(in_.scrubber.DescribeDelay());
  for (const proto::ServerScrub& answer : server_problems_) {
    const Server* server = in_.servers.Find(ServerId(answer.hop().server()));
    if (server == nullptr || in_.servers.DutyOf(server->id) == Duty::kLetGo) continue;
    const std::string prefix = fmt::format("chunkserver {}: ", server->endpoint.ToString());
    if (!answer.status().problem().empty()) facts->scrub_problems.push_back(prefix + answer.status().problem());
    for (const std::string& trouble : answer.task_troubles()) facts->server_task_troubles.push_back(prefix + trouble);
  }
}

void StatusService::AddGateways(ClusterFacts* facts) const {
  for (const auto& [address, gateway] : in_.gateways.all()) {
    facts->gateways.push_back(gateway.row);
    if (!gateway.listed) continue;
    facts->peers.push_back({"gateway " + address.ToString(), gateway.row.software(), gateway.clock_offset_ms});
    if (gateway.s3_certificate) facts->s3_certificates[facts->peers.back().name] = *gateway.s3_certificate;
    if (!gateway.reach || gateway.reach->failures.empty()) continue;
    // A chunkserver that the master cannot reach either is the finding of `ports`.
    if (!gateway.cut_off && gateway.reach->failures.size() <= facts->unreachable.size()) continue;
    facts->gateway_problems.push_back(fmt::format(
        "{} {}{}", facts->peers.back().name, gateway.cut_off ? "is not ready: it " : "", gateway.reach->Describe()));
  }
}

void StatusService::AddCertificates(ClusterFacts* facts) const {
  facts->unsaved_authority = UnsavedAuthority(in_.principals.state());
  const auto& all = in_.principals.all();
  for (const Role role : {Role::kHost, Role::kMonitor}) {
    for (auto at = all.lower_bound({role, ""}); at != all.end() && at->first.first == role; ++at) {
      AddNewestCertificate(&at->second, fmt::format("{} '{}'", RoleName(role), at->first.second),
                           in_.settings.certificate_lifetime, facts);
    }
  }
  for (const auto& authority : in_.principals.state().authorities()) {
    const auto ca = pki::Inspect(authority.certificate());
    if (ca) facts->ca_expires_ns = std::max(facts->ca_expires_ns.value_or(0), ca->identity.expires_ns);
  }
}

}  // namespace picket
