// The checks of CLUSTER_STATUS, the known gateways, the event of a fail-over, and bounded directory sizes.
#include "common/base/clock_offset.h"
#include "common/obs/health_checks.h"
#include "master/operations/machines/etcd_rules.h"
#include "master/operations/status/standby_probe.h"
#include "master/operations/status/verdict.h"
#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

std::string FailedChecks(const proto::ClusterStatusResponse& status) {
  std::string text = status.verdict();
  for (const proto::CheckResult& check : status.checks()) {
    if (check.failures() > 0) text += " " + check.name();
  }
  return text;
}

const proto::CheckResult& CheckNamed(const proto::ClusterStatusResponse& status, checks::Id id) {
  return status.checks(static_cast<int>(id.index));
}

// Just inside every threshold.
ClusterFacts BarelyHealthyFacts() {
  constexpr int64_t kDayNs = Nanos(24h).count();
  ClusterFacts facts;
  facts.now_ns = 1000 * kDayNs;
  facts.activity.mutable_cluster()->set_software("1.0");
  facts.activity.mutable_cluster()->set_uptime_ms(24h * 30 / 1ms);
  facts.activity.set_live_servers(3);
  facts.servers_in_service = facts.servers_for_a_write = facts.servers_with_room = 2;
  facts.default_replication = 3;
  facts.activity.set_total_bytes(100);
  facts.activity.set_free_bytes(16);
  facts.metadata_free_bytes = uint64_t{2} << 30;
  facts.backups.last_ns = 993 * kDayNs;
  facts.census = ChunkCensus::Counts();
  facts.group.set_group("group");
  facts.group.add_members()->set_address("standby:1");
  facts.group.set_etcd_managed(true);
  for (int i = 0; i < 3; ++i) facts.group.add_etcd_members();
  facts.group.set_etcd_used_bytes(50);
  facts.etcd_quota = 100;
  facts.gateways.emplace_back();
  facts.peers = {{"chunkserver a:1", "1.0", -10'000}};
  facts.certificates = {{"chunkserver a:1", 940 * kDayNs, 1030 * kDayNs}};
  facts.ca_expires_ns = 1180 * kDayNs;
  return facts;
}

proto::S3Certificate* AddS3Certificate(ClusterFacts* facts, int days_past, int days_left) {
  proto::S3Certificate& certificate = facts->s3_certificates["gateway a:1"];
  certificate.set_valid_from_ns(facts->now_ns - Nanos(24h * days_past).count());
  certificate.set_valid_until_ns(facts->now_ns + Nanos(24h * days_left).count());
  return &certificate;
}

TEST(ClusterVerdict, EachCheckFailsForItsOwnCause) {
  const std::vector<std::pair<std::string, void (*)(ClusterFacts&)>> cases{
      {"healthy", [](ClusterFacts& f) { f.group.Clear(); }},
      {"healthy", [](ClusterFacts& f) { f.backups.period = 84h; }},
      {"healthy",
       [](ClusterFacts& f) {
         f.backups = {.period = 1h};
         f.activity.mutable_cluster()->set_uptime_ms(1000);
       }},
      {"critical active_master", [](ClusterFacts& f) { f.not_active = "lapsed"; }},
      {"critical metadata_writable", [](ClusterFacts& f) { f.read_only = "full"; }},
      {"critical history", [](ClusterFacts& f) { f.history_lost = "lost"; }},
      {"critical any_chunkserver", [](ClusterFacts& f) { f.activity.set_live_servers(0); }},
      {"critical chunks_readable", [](ClusterFacts& f) { f.census->chunks[proto::Health::LOST] = 1; }},
      {"critical space_left space space_headroom", [](ClusterFacts& f) { f.activity.set_free_bytes(0); }},
      {"degraded chunkservers", [](ClusterFacts& f) { f.activity.set_missed_servers(1); }},
      {"degraded write_replicas", [](ClusterFacts& f) { --f.servers_in_service; }},
      {"degraded ports", [](ClusterFacts& f) { f.unreachable["chunkserver a:1"] = "refused"; }},
      {"degraded standbys", [](ClusterFacts& f) { f.joining_masters = {"new:1"}; }},
      {"degraded failover", [](ClusterFacts& f) { f.group.mutable_etcd_members(2)->set_learner(true); }},
      {"degraded failover standbys", [](ClusterFacts& f) { f.group.mutable_members(0)->set_problem("full"); }},
      {"degraded etcd", [](ClusterFacts& f) { f.group.mutable_etcd_members(2)->set_problem("down"); }},
      {"degraded etcd", [](ClusterFacts& f) { f.group.add_warnings("slow"); }},
      {"degraded etcd", [](ClusterFacts& f) { f.group.mutable_etcd_members(2)->set_version("3.5.6"); }},
      {"degraded gateways", [](ClusterFacts& f) { f.gateways[0].set_state(proto::KnownGateway::STOPPED); }},
      {"degraded safe_mode", [](ClusterFacts& f) { f.safe_mode = "manual"; }},
      {"degraded disks", [](ClusterFacts& f) { f.disk_problems = {"failed"}; }},
      {"degraded metadata_scrub", [](ClusterFacts& f) { f.metadata_scrub = "unreadable"; }},
      {"degraded metadata_current", [](ClusterFacts& f) { f.census->ahead = 1; }},
      {"degraded last_replica", [](ClusterFacts& f) { f.chunks_with_last_replica = 1; }},
      {"degraded replication", [](ClusterFacts& f) { f.census->chunks[proto::Health::UNDER_GOAL] = 1; }},
      {"degraded repair", [](ClusterFacts& f) { f.blocked_repairs = 1; }},
      {"degraded open_chunks", [](ClusterFacts& f) { f.census->chunks[proto::Health::STUCK] = 1; }},
      {"degraded space space_headroom", [](ClusterFacts& f) { f.activity.set_free_bytes(9); }},
      {"degraded metadata_space", [](ClusterFacts& f) { --*f.metadata_free_bytes; }},
      {"degraded etcd_space", [](ClusterFacts& f) { f.group.set_etcd_used_bytes(51); }},
      {"degraded certificates", [](ClusterFacts& f) { f.certificates[0].expires_ns -= 3; }},
      {"healthy", [](ClusterFacts& f) { f.certificates[0].issued_ns = f.now_ns + Nanos(1h).count(); }},
      {"degraded certificates", [](ClusterFacts& f) { f.certificates[0].issued_ns = f.now_ns + Nanos(2h).count(); }},
      {"healthy", [](ClusterFacts& f) { AddS3Certificate(&f, 60, 20); }},
      {"healthy", [](ClusterFacts& f) { AddS3Certificate(&f, 3000, 30); }},
      {"degraded certificates", [](ClusterFacts& f) { AddS3Certificate(&f, 61, 20); }},
      {"degraded certificates", [](ClusterFacts& f) { AddS3Certificate(&f, 3000, 29); }},
      {"degraded certificates", [](ClusterFacts& f) { AddS3Certificate(&f, 1, 89)->set_problem("unreadable"); }},
      {"degraded clocks", [](ClusterFacts& f) { --f.peers[0].clock_offset_ms; }},
      {"degraded scheduled_backup", [](ClusterFacts& f) { f.backups.period = 83h; }},
      {"degraded scheduled_backup", [](ClusterFacts& f) { f.backups = {f.now_ns, 1h, "full"}; }},
      {"degraded audit_log", [](ClusterFacts& f) { f.audit_log = "full"; }},
      {"critical space_left", [](ClusterFacts& f) { --f.servers_with_room; }},
      {"degraded space", [](ClusterFacts& f) { ++f.servers_in_service; }},
      {"degraded chunkservers", [](ClusterFacts& f) { f.vanished_servers = {"chunkserver a:1"}; }},
      {"degraded chunkservers", [](ClusterFacts& f) { f.unreported_servers = {"chunkserver a:1"}; }},
      {"degraded open_chunks", [](ClusterFacts& f) { f.waiting_recoveries = 1; }},
      {"degraded placement", [](ClusterFacts& f) { f.census->misplaced = f.census->levels[1].misplaced = 1; }},
      {"degraded census", [](ClusterFacts& f) { f.census_problem = "counting"; }},
      {"degraded background_tasks", [](ClusterFacts& f) { f.task_troubles = {{"stopped", ""}}; }},
      {"degraded scrub", [](ClusterFacts& f) { f.scrub_problems = {"off"}; }},
      {"degraded write_probe", [](ClusterFacts& f) { f.probe_failures = f.writer_failures = {"cut"}; }},
      {"degraded client_writes", [](ClusterFacts& f) { f.writer_failures = {"cut"}; }},
      {"degraded saved_key", [](ClusterFacts& f) { f.unsaved_authority = "ca"; }},
      {"degraded census", [](ClusterFacts& f) { f.census_is_outdated = true; }},
      {"degraded metadata_scrub", [](ClusterFacts& f) { f.standbys.emplace_back().set_scrub_failure("unreadable"); }},
      {"degraded scrub", [](ClusterFacts& f) { f.standbys.emplace_back().set_scrub_delay("off"); }},
      {"degraded background_tasks", [](ClusterFacts& f) { f.standbys.emplace_back().add_task_troubles("failing"); }},
      {"degraded archive", [](ClusterFacts& f) { f.archive.problem = "behind"; }},
      {"degraded first_backup backup",
       [](ClusterFacts& f) {
         f.group.Clear();
         f.backups.last_ns = 0;
       }},
      {"healthy backup", [](ClusterFacts& f) { --f.backups.last_ns; }},
      {"healthy backup", [](ClusterFacts& f) { f.backups.last_ns = 0; }},
      {"degraded locks", [](ClusterFacts& f) { f.suspended_locks = "some"; }},
      {"degraded safe_clock", [](ClusterFacts& f) { f.deletion_delay = "ahead"; }},
      {"healthy s3_expiry", [](ClusterFacts& f) { f.expiry_problems = {"paused"}; }},
      {"healthy snapshot_schedules", [](ClusterFacts& f) { f.failing_schedules = 1; }},
      {"degraded mirrors", [](ClusterFacts& f) { f.mirrors_behind = 1; }},
      {"healthy user_mirrors", [](ClusterFacts& f) { f.user_mirrors_behind = 1; }},
      {"healthy volumes", [](ClusterFacts& f) { f.volume_problems = {"full"}; }},
      {"healthy", [](ClusterFacts& f) { f.damage.emplace_back().second.set_replicas(2); }},
      {"degraded damaged_disks", [](ClusterFacts& f) { f.damage.emplace_back().second.set_replicas(3); }},
      {"degraded gateways", [](ClusterFacts& f) { f.gateway_problems = {"cut off"}; }},
      {"healthy",
       [](ClusterFacts& f) {
         EncryptionReports unknown;
         unknown.Add();
         f.encryption.Add("gateway a:1", unknown);
       }},
      {"degraded encryption",
       [](ClusterFacts& f) {
         f.encryption = EncryptionSurvey(/*required=*/true);
         EncryptionReports unknown;
         unknown.Add();
         f.encryption.Add("gateway a:1", unknown);
       }},
      {"healthy slow_disks", [](ClusterFacts& f) { f.slow_disks = {"slow"}; }},
      {"healthy takeovers",
       [](ClusterFacts& f) { f.group.mutable_takeover()->mutable_failures_ns()->Resize(3, f.now_ns); }},
      {"healthy versions", [](ClusterFacts& f) { f.peers[0].software = "0.9"; }},
      {"healthy ca", [](ClusterFacts& f) { --*f.ca_expires_ns; }},
      {"healthy space_headroom", [](ClusterFacts& f) { f.activity.set_free_bytes(14); }},
      {"healthy coding", [](ClusterFacts& f) { f.census->blocked_conversions = 1; }},
  };
  std::string covered;
  for (const auto& [expected, change] : cases) {
    ClusterFacts facts = BarelyHealthyFacts();
    change(facts);
    EXPECT_EQ(FailedChecks(JudgeCluster(facts)), expected);
    covered += expected + " ";
  }
  for (const auto& check : checks::kAll) EXPECT_TRUE(covered.contains(fmt::format(" {} ", check.name))) << check.name;
}

TEST(ClusterVerdict, AMarginThatIsNotKnownIsNotZero) {
  ClusterFacts facts = BarelyHealthyFacts();
  facts.census.reset();
  const proto::ClusterStatusResponse status = JudgeCluster(facts);
  EXPECT_FALSE(status.has_margin());
  EXPECT_THAT(status.margin_text(), testing::HasSubstr("not known"));
}

TEST(ClusterVerdict, TheMarginNamesWhatTheDataDoesNotSurvive) {
  ClusterFacts facts = BarelyHealthyFacts();
  facts.census->total = 1;
  facts.census->levels[kServerLevel].margin = 1;
  EXPECT_EQ(JudgeCluster(facts).margin_text(),
            "All data survives the loss of any 1 server, but not of a host or a rack.");
}

TEST(ClusterVerdict, AReplacedServerIsNamedByItsIdAndNeedsNoAction) {
  ClusterFacts facts = BarelyHealthyFacts();
  facts.activity.set_missed_servers(1);
  facts.activity.add_servers()->mutable_report()->mutable_hop()->set_server(1);
  facts.successors[ServerId(1)] = ServerId(2);
  EXPECT_EQ(CheckNamed(JudgeCluster(facts), "chunkservers").failures(), 0U);
  facts.census->chunks[proto::Health::MISSING] = 1;
  const proto::CheckResult check = CheckNamed(JudgeCluster(facts), "chunkservers");
  EXPECT_THAT(check.findings(0), testing::StartsWith("chunkserver 0000000000000001 "));
  EXPECT_THAT(check.remedy(), testing::StartsWith("Wait"));
}

TEST(ClusterVerdict, AServerWithoutADiskIsReportedOnce) {
  ClusterFacts facts = BarelyHealthyFacts();
  facts.activity.set_missed_servers(2);
  facts.activity.add_servers()->mutable_report()->mutable_hop()->set_server(1);  // the other one is not named
  facts.without_disk = {{ServerId(1), "no disk"}, {ServerId(2), "no disk"}};
  const proto::ClusterStatusResponse status = JudgeCluster(facts);
  EXPECT_EQ(FailedChecks(status), "degraded disks");
  EXPECT_THAT(CheckNamed(status, "disks").remedy(), testing::StartsWith("Mount or repair the disk"));
  facts.activity.set_missed_servers(3);
  EXPECT_EQ(CheckNamed(JudgeCluster(facts), "chunkservers").failures(), 1U);
}

TEST(ClusterVerdict, TheRemediesInSafeModeFollowItsCause) {
  using Cause = ClusterFacts::SafeModeCause;
  ClusterFacts facts = BarelyHealthyFacts();
  facts.safe_mode = "safe mode";
  facts.census->highest_unmet_goal = 2;
  facts.repair_starts_in = 80s;
  const auto remedy = [&facts](Cause cause, checks::Id check) {
    facts.safe_mode_cause = cause;
    return CheckNamed(JudgeCluster(facts), check).remedy();
  };
  EXPECT_THAT(remedy(Cause::kStartup, "safe_mode"), testing::StartsWith("Wait"));
  EXPECT_THAT(remedy(Cause::kStartup, "replication"), testing::HasSubstr("in 80 s"));
  EXPECT_THAT(remedy(Cause::kOperator, "safe_mode"), testing::HasSubstr("safemode leave"));
  EXPECT_THAT(remedy(Cause::kOperator, "replication"), testing::StartsWith("End safe mode"));
  EXPECT_THAT(remedy(Cause::kAbsentServers, "safe_mode"), testing::StartsWith("Start the missing"));
  EXPECT_THAT(remedy(Cause::kLostChunks, "safe_mode"), testing::HasSubstr("force-exit"));
}

TEST(ClusterVerdict, TheRemedyForOpenChunksDoesNotPointAtTheRepairQueue) {
  ClusterFacts facts = BarelyHealthyFacts();
  facts.census->highest_unmet_goal = 2;
  facts.census->chunks[proto::Health::UNDER_GOAL] = 2;
  facts.census->open_under_goal = 1;
  EXPECT_EQ(CheckNamed(JudgeCluster(facts), "replication").command(), "picket admin repair status");
  facts.census->open_under_goal = 2;
  EXPECT_THAT(CheckNamed(JudgeCluster(facts), "replication").remedy(), testing::HasSubstr("open for writing"));
}

TEST(EtcdRules, NoMasterJoinsAnEtcdWithoutLearners) {
  std::vector<EtcdMember> members = {{.id = 1, .address = {"a", 1}, .version = "3.4.3"}};
  EXPECT_TRUE(CheckCanGrow(members));
  members.push_back({.id = 2, .address = {"b", 1}, .version = "3.3.25"});
  const Status grows = CheckCanGrow(members);
  ASSERT_FALSE(grows);
  EXPECT_TRUE(grows.error().message.contains("b:1 has version 3.3.25")) << grows.error().message;
}

TEST(ClusterVerdict, ManyFailuresAreCountedButNotAllNamed) {
  ClusterFacts facts = BarelyHealthyFacts();
  facts.peers.assign(1000, {"gateway", "0.9"});
  const proto::CheckResult check = CheckNamed(JudgeCluster(facts), "versions");
  EXPECT_EQ(check.failures(), 1000);
  ASSERT_EQ(check.findings_size(), 10);
  EXPECT_EQ(check.findings(9), "and 991 more");
}

TEST(ClusterVerdict, ADelayInEitherDirectionIsNoClockOffset) {
  const auto offset = [](Nanos peer) { return ClockOffsetMs(Nanos(160s).count(), 60s, peer.count()); };
  for (const Nanos peer : {0s, 100s, 130s, 160s}) EXPECT_EQ(offset(peer), 0);
  EXPECT_EQ(offset(99s), 1000);
  EXPECT_EQ(offset(161s), -1000);
}

class ScrubbingStandby : public Scene {
 protected:
  ScrubbingStandby() : Scene(WithFrequentScrubs(), /*seed=*/11) {}

  static Cluster::Shape WithFrequentScrubs() {
    Cluster::Shape shape{.chunkservers = 1, .clients = 0, .masters = 2};
    shape.master.metadata_scrub_period = 5s;
    return shape;
  }
};

TEST_F(ScrubbingStandby, AnUnreadableTableIsInTheStatus) {
  world_.RunFor(10s);
  SimDisk& disk = cluster_.masters()[1]->disk();
  for (const std::string& path : disk.Files()) {
    if (path.ends_with(".ldb")) disk.SpoilSector(path, disk.Find(path)->size() - 1);
  }
  world_.RunFor(15s);
  const proto::ClusterStatusResponse status = Do(fs_->admin().ClusterStatus(false)).value();
  EXPECT_THAT(CheckNamed(status, "metadata_scrub").findings(), testing::ElementsAre(testing::StartsWith("standby ")))
      << FailedChecks(status);
}

class SlowMasterDisk : public Scene {
 protected:
  auto FindingsAfterChangesFor(Nanos time) {
    for (const Nanos end = world_.now() + time; world_.now() < end; world_.RunFor(200ms)) {
      EXPECT_TRUE(Do(fs_->Mkdir("/" + std::to_string(world_.now().count()), false, 0755)));
    }
    return CheckNamed(Do(fs_->admin().ClusterStatus(false)).value(), "slow_disks").findings();
  }
};

TEST_F(SlowMasterDisk, IsInTheStatusWhileItLasts) {
  master().disk().faults.extra_latency = 250ms;
  EXPECT_THAT(FindingsAfterChangesFor(10s), testing::IsEmpty());
  EXPECT_THAT(FindingsAfterChangesFor(50s), testing::ElementsAre(testing::StartsWith("the active master's disk")));
  master().disk().faults.extra_latency = 0ms;
  EXPECT_THAT(FindingsAfterChangesFor(30s), testing::IsEmpty());
}

class ClusterChecks : public GroupScene {
 protected:
  proto::CheckResult ResultOf(checks::Id id) { return CheckNamed(Do(fs_->admin().ClusterStatus(false)).value(), id); }
  void AnnounceGatewayAt(uint32_t port, int64_t clock_offset_ms = 0) {
    proto::GatewaysRequest request;
    proto::GatewayInfo& self = *request.mutable_self();
    self.set_host("gw");
    self.set_ip("127.0.0.1");
    self.set_rpc_port(port);
    self.set_data_port(1);
    self.set_http_port(1);
    request.set_clock_offset_ms(clock_offset_ms);
    ASSERT_TRUE(Do(fs_->Ask<proto::GatewaysResponse>(proto::GATEWAYS, request)));
  }
  void HandOverTo(size_t index) {
    const uint32_t before = epoch();
    ASSERT_TRUE(FailOver(AddressOf(member(index)).ToString()));
    ASSERT_TRUE(AwaitEpochAfter(before));
    Settle();
  }
  proto::FencingEvent FirstEvent() { return Do(fs_->admin().Events({})).value().events(0); }
};

TEST_F(ClusterChecks, ADeadGatewayIsMissedAfterFailoversUntilItIsForgotten) {
  AnnounceGatewayAt(1);
  world_.RunFor(20s);
  AnnounceGatewayAt(2);
  EXPECT_EQ(Do(fs_->Gateways()).value().gateways_size(), 1);
  world_.RunFor(1s);
  HandOverTo(1);
  EXPECT_THAT(ResultOf("gateways").findings(), testing::ElementsAre(testing::StartsWith("gateway gw:1 went silent")));
  EXPECT_EQ(Do(fs_->Gateways()).value().gateways_size(), 0);
  world_.RunFor(20s);
  EXPECT_EQ(ResultOf("gateways").failures(), 2);

  EXPECT_EQ(CodeOf(Do(fs_->admin().ForgetGateway("gw"))), Code::kInvalidArgument);
  EXPECT_EQ(CodeOf(Do(fs_->admin().ForgetGateway("gw:1"))), Code::kOk);
  HandOverTo(2);
  EXPECT_EQ(ResultOf("gateways").failures(), 1);
  AnnounceGatewayAt(2);
  EXPECT_EQ(ResultOf("gateways").failures(), 0);
  EXPECT_EQ(CodeOf(Do(fs_->admin().ForgetGateway("gw"))), Code::kConflict);
}

TEST_F(ClusterChecks, AStandbyThatHasJustEndedIsNotCalledReady) {
  LoseRequests(proto::GROUP_STATUS, member(1).name());  // one failure is no alarm
  for (int i = 0; i < 30; ++i) {
    EXPECT_EQ(ResultOf("standbys").failures(), 0);
    world_.RunFor(500ms);
  }
  world_.RunFor(StandbyProbe::kFreshFor);
  cluster_.Stop(member(1));
  const proto::CheckResult check = ResultOf("standbys");
  EXPECT_THAT(check.findings(), testing::ElementsAre(testing::HasSubstr("does not answer")));
  EXPECT_EQ(check.summary(), "1 standby is ready to take over");
  cluster_.Boot(&member(1));
  Settle();
  EXPECT_EQ(ResultOf("standbys").failures(), 0);
}

TEST_F(ClusterChecks, RunningServersThatCannotBeReachedAreReported) {
  LoseRequests(proto::HELLO, server(0).name(), 1000);
  for (size_t i = 1; i < 3; ++i) world_.Cut(member(0), member(i));
  world_.RunFor(2min);
  EXPECT_EQ(ResultOf("chunkservers").failures(), 0);
  EXPECT_EQ(ResultOf("ports").failures(), 3);
  EXPECT_EQ(ResultOf("standbys").failures(), 2);
  EXPECT_EQ(ResultOf("failover").failures(), 1);
  NothingIsLostAnyMore();
  world_.HealAll();
  world_.RunFor(40s);
  LoseRequests(proto::HELLO, server(0).name());  // one failure is no alarm
  for (int i = 0; i < 30; ++i) {
    EXPECT_EQ(ResultOf("ports").failures(), 0);
    world_.RunFor(3s);
  }
}

TEST_F(ClusterChecks, ADeadChunkserverWithoutReplicasIsMissedAfterFailovers) {
  ClosedFile(100, 1);
  const size_t dead = (Holder() + 1) % 3;
  cluster_.Stop(server(dead));
  for (size_t i = 1; i < 3; ++i) {
    const uint32_t before = epoch();
    ASSERT_TRUE(FailOver(AddressOf(member(i)).ToString()));
    ASSERT_TRUE(AwaitEpochAfter(before));
    world_.RunFor(20s);
    Node& other = server((dead + 1) % 3);  // a registration makes the master update its records
    cluster_.Stop(other);
    world_.RunFor(1s);
    cluster_.Boot(&other);
    world_.RunFor(10s);
    EXPECT_EQ(ResultOf("chunkservers").failures(), 1);
    EXPECT_EQ(ResultOf("safe_mode").failures(), 0);
  }
  cluster_.Boot(&server(dead));
  Settle();
  EXPECT_EQ(ResultOf("chunkservers").failures(), 0);
}

TEST_F(ClusterChecks, AKilledChunkserverIsNeverBlamedOnAFirewall) {
  // One of these rounds kills it shortly before its port is due for a test.
  for (int round = 0; round < 12; ++round) {
    cluster_.Stop(server(0));
    for (int second = 0; second < 20; ++second) {
      if (second == 14) cluster_.Boot(&server(0));
      world_.RunFor(1s);
      ASSERT_EQ(ResultOf("ports").failures(), 0) << round << " " << second;
    }
    world_.RunFor(3s);
  }
}

TEST_F(ClusterChecks, OneChunkserverIsTooFewForAWrite) {
  for (size_t i = 0; i < 2; ++i) {
    cluster_.Stop(server(i));
    world_.RunFor(1min);
    EXPECT_EQ(ResultOf("write_replicas").failures(), i);
  }
}

TEST_F(ClusterChecks, WrongClocksAndOtherReleasesAreNamed) {
  EXPECT_EQ(ResultOf("versions").failures(), 0);
  const auto set_clock = [this](Node& node, Nanos offset) {
    node.JumpWall(Nanos(master().WallNanos() - node.WallNanos()) + offset);
  };
  for (size_t i = 0; i < 3; ++i) {
    set_clock(member(i), i == 1 ? 5min : 0min);
    set_clock(server(i), i == 1 ? -7min : 0min);
  }
  world_.RunFor(10s);
  AnnounceGatewayAt(1, 30'000);
  using testing::ContainsRegex;
  EXPECT_THAT(ResultOf("clocks").findings(), testing::ElementsAre(ContainsRegex("of master .* is 5 min ahead"),
                                                                  ContainsRegex("of chunkserver .* is 7 min behind"),
                                                                  ContainsRegex("of gateway gw:1 is 30 s ahead")));
  EXPECT_THAT(ResultOf("versions").findings(), testing::ElementsAre(ContainsRegex("gw:1 runs an earlier release")));
  set_clock(member(1), 0min);
  set_clock(server(1), 0min);
  world_.RunFor(10s);
  AnnounceGatewayAt(1);
  EXPECT_THAT(ResultOf("clocks").findings(), testing::IsEmpty());
}

TEST_F(ClusterChecks, AFailoverNamesBothMastersAndItsCause) {
  const std::string first = AddressOf(member(0)).ToString();
  const std::string second = AddressOf(member(1)).ToString();
  HandOverTo(1);
  EXPECT_THAT(FirstEvent().detail(),
              testing::ContainsRegex(fmt::format("to {} from {}, .* at the request of user", second, first)));
  const uint32_t before = epoch();
  Stop(1);
  ASSERT_TRUE(AwaitEpochAfter(before));
  EXPECT_THAT(FirstEvent().detail(), testing::HasSubstr(second + ", because it did not renew its lease"));
  EXPECT_EQ(FirstEvent().token(), before);
  world_.RunFor(10s);
  EXPECT_THAT(ResultOf("standbys").findings(), testing::ElementsAre(testing::HasSubstr(second)));
  EXPECT_EQ(ResultOf("failover").failures(), 0);
}

TEST_F(ClusterChecks, ABoundedSummaryStopsAtItsLimit) {
  ASSERT_TRUE(Do(fs_->Mkdir("/a/b/c/d/e/f", true, 0755)));
  const auto part = Do(fs_->admin().BoundedSummary("/a", 2)).value();
  EXPECT_TRUE(part.partial());
  EXPECT_EQ(part.directories(), 3);
  const auto whole = Do(fs_->admin().BoundedSummary("/a", 6)).value();
  EXPECT_FALSE(whole.partial());
  EXPECT_EQ(whole.directories(), 6);
}

}  // namespace
}  // namespace picket::sim
