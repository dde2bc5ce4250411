// Disks that fail, hang, are wiped or are unmounted under idle servers, and disks that come back or are replaced.
#include <fmt/ranges.h>
#include <gmock/gmock.h>

#include "proto/cluster_status.pb.h"
#include "proto/disks.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class DeadDisks : public Scene {
 protected:
  static constexpr Nanos kNoticedWithin = 30s;

  struct Server final : Process {
    Server(Env& env, ChunkserverOptions options) : role(env, std::move(options)) { env.Spawn(Run(this)); }
    static Task<> Run(Server* self) {
      const Status started = co_await self->role.Start();
      EXPECT_TRUE(started);
    }
    Chunkserver role;
  };

  DeadDisks() : Scene(4) {}
  void SetUp() override {
    world_.RunFor(2min);  // the master's patience after its start
    ClosedFile(100'000);
    victim_ = Holder();
    world_.RunFor(15s);
  }

  SimDisk& disk() { return server(victim_).disk(); }
  static void SetMounted(SimDisk& disk, bool mounted, const std::string& dir = "/picket") {
    const std::string file = dir + "/picket.toml";
    ASSERT_TRUE(mounted ? disk.Rename("/unmounted", file) : disk.Rename(file, "/unmounted"));
  }
  // The findings of that check; empty if it passes.
  std::string Findings(std::string_view name) {
    Channel channel(me(), Endpoint(master().host(), Cluster::kMasterPort));
    const auto status =
        Do(channel.Call<proto::ClusterStatusResponse>(proto::CLUSTER_STATUS, proto::ClusterStatusRequest(), 10s));
    if (!status) return status.error().ToString();
    std::string text;
    for (const proto::CheckResult& check : status->checks()) {
      if (check.name() == name) text = fmt::format("{}", fmt::join(check.findings(), "; "));
    }
    return text;
  }
  void ExpectNoticed(const std::string& text) {
    world_.RunFor(kNoticedWithin);
    EXPECT_THAT(Findings("disks"), testing::HasSubstr(text));
  }
  void ExpectRepairedElsewhere(Nanos within) {
    world_.RunFor(within);
    const proto::ChunkLocation chunk = Chunk();
    for (size_t i = 0; i < cluster_.servers().size(); ++i) EXPECT_TRUE(i == victim_ || Counted(chunk, i)) << i;
    ExpectFile(100'000);
  }
  void ExpectBack() {
    world_.RunFor(kNoticedWithin);
    EXPECT_EQ(Findings("disks") + Findings("chunkservers"), "");
  }
  // Starts the victim with options that the cluster does not give.
  void StartVictim(ChunkserverOptions options) {
    Node& node = server(victim_);
    cluster_.Stop(node);
    options.dir = "/picket";
    options.listen = Endpoint(node.host(), Cluster::kChunkserverPort);
    options.master = cluster_.master_endpoint();
    node.Start([options](Env& env) { return std::make_unique<Server>(env, options); });
    world_.RunFor(5s);
  }
  void ReplaceVictim() {
    Node& node = server(victim_);
    cluster_.Stop(node);
    node.disk().Wipe();
    ASSERT_TRUE(RunTask(world_, node, InitChunkserver(&node, "/picket", cluster_.secret())).value());
    StartVictim({});
  }
  Code Decommission(const std::string& name) {
    proto::ServerAdminRequest request;
    request.set_action(proto::ServerAdminRequest::DECOMMISSION);
    request.set_server(name);
    return CodeOf(Do(fs_->admin().ServerAdmin(request)));
  }

  size_t victim_ = 0;
};

TEST_F(DeadDisks, AnOnlyDiskThatFailsIsRepairedElsewhereAndUsedAgain) {
  disk().faults.fail_reads = disk().faults.fail_writes = true;
  ExpectNoticed("has no working disk: /picket: it cannot be read");
  EXPECT_THAT(Findings("disks"), testing::HasSubstr(ToString(cluster_.server_id(victim_))));
  EXPECT_EQ(Findings("chunkservers"), "") << "it runs, so starting it is no remedy";
  ExpectRepairedElsewhere(30s);
  master().Restart();
  world_.RunFor(20s);
  EXPECT_NE(Findings("chunkservers"), "") << "it must not register with the next master";
  disk().faults = {};
  ExpectBack();
}

TEST_F(DeadDisks, AServerWhoseOnlyDiskFailsSoonAfterItsStartIsDeadAtOnce) {
  Reboot(server(victim_));
  world_.RunFor(2s);
  disk().faults.fail_reads = disk().faults.fail_writes = true;
  ExpectNoticed("has no working disk");
  ExpectRepairedElsewhere(20s);
}

TEST_F(DeadDisks, AnOnlyDiskThatIsWipedOrUnmounted) {
  SetMounted(disk(), false);
  ExpectNoticed("unmounted or wiped");
  SetMounted(disk(), true);
  ExpectBack();
  disk().Wipe();
  ExpectNoticed("unmounted or wiped");
  ExpectRepairedElsewhere(30s);
}

TEST_F(DeadDisks, AnOlderCopyInItsPlaceIsNoticed) {
  const std::string older = disk().Contents("/picket/trial").value();
  world_.RunFor(25s);
  ASSERT_TRUE(disk().Write(*disk().Find("/picket/trial"), 0, std::as_bytes(std::span(older))));
  ExpectNoticed("a copy has replaced it");
}

// So a disk looks that was pulled while its files are cached.
TEST_F(DeadDisks, AnOnlyDiskThatCannotBeWrittenIsTheSourceOfItsOwnRepair) {
  SetGoal(1);
  world_.RunFor(10min);
  victim_ = Holder();
  disk().faults.fail_writes = true;
  ExpectNoticed("it cannot be written");
  EXPECT_EQ(Findings("chunkservers"), "");
  world_.RunFor(30s);
  cluster_.Stop(server(victim_));
  ExpectFile(100'000);
}

// Its free space is still answered, as a real file system does from memory.
TEST_F(DeadDisks, AnOnlyDiskThatCannotBeWrittenIsStillReportedByTheNextMaster) {
  disk().faults.fail_writes = true;
  ExpectNoticed("cannot be written");
  master().Restart();
  ExpectNoticed("cannot be written");
  world_.RunFor(3min);
  EXPECT_THAT(Findings("disks"), testing::HasSubstr(ToString(cluster_.server_id(victim_))));
  EXPECT_EQ(Findings("safe_mode") + Findings("replication"), "");
}

TEST_F(DeadDisks, AnOnlyDiskThatHangs) {
  disk().device = SimDisk::Device{.sync_time = 150s};
  ExpectNoticed("it hangs");
  ExpectRepairedElsewhere(80s);
  disk().device.reset();
  world_.RunFor(1min);
  ExpectBack();
}

TEST_F(DeadDisks, APausedServerDoesNotBlameItsDisk) {
  disk().device = SimDisk::Device{.sync_time = 9s};
  for (int i = 0; i < 4; ++i) {
    world_.RunFor(6s);
    server(victim_).Pause();
    world_.RunFor(1min);
    server(victim_).Resume();
  }
  EXPECT_THAT(world_.log(), testing::Not(testing::Contains(testing::HasSubstr("fails its test"))));
}

TEST_F(DeadDisks, AServerStartsAgainAndDoesNotClaimToHaveKeptUnsyncedBytes) {
  OpenFile(1000, 4, "/open");
  bool asked = false;
  ChunkserverOptions options;
  options.restart = [&asked] { asked = true; };
  StartVictim(options);
  SetMounted(disk(), false);
  world_.RunFor(15s);
  ASSERT_TRUE(asked);
  SetMounted(disk(), true);
  options.after_disk_failure = true;
  StartVictim(options);
  uint64_t powered_since = 0;
  AlterAnswers<proto::BeginRecoveryResponse>(proto::BEGIN_RECOVERY, [&](auto& answer, Message& message) {
    if (&message.from == &server(victim_)) powered_since = answer.promise().powered_since();
  });
  Recover("/open");
  EXPECT_EQ(powered_since, dynamic_cast<Server&>(*server(victim_).process()).role.incarnation().value);
  ExpectFile(1000, "/open");
  cluster_.Stop(server(victim_));
}

TEST_F(DeadDisks, AServerDoesNotStartAgainWhileItsDiskIsFull) {
  const auto asked = std::make_shared<bool>(false);
  ChunkserverOptions options;
  options.restart = [asked] { *asked = true; };
  StartVictim(options);
  disk().faults.fail_writes = true;
  ExpectNoticed("it cannot be written");
  disk().faults.fail_writes = false;
  disk().faults.full_overwrites = true;
  world_.RunFor(kNoticedWithin);
  EXPECT_FALSE(*asked);
  disk().faults.full_overwrites = false;
  world_.RunFor(kNoticedWithin);
  EXPECT_TRUE(*asked);
  cluster_.Stop(server(victim_));
}

TEST_F(DeadDisks, OneOfSeveralIsNoticedAndTakenBack) {
  ASSERT_TRUE(Do(fs_->admin().Disks({cluster_.server_id(victim_).value, DiskCommand::Action::kAdd, "/second"})));
  SetMounted(disk(), false, "/second");
  world_.RunFor(15s);
  EXPECT_THAT(Findings("disks"), testing::HasSubstr("has lost /second"));
  EXPECT_EQ(Findings("chunkservers"), "");
  SetMounted(disk(), true, "/second");
  world_.RunFor(10s);
  EXPECT_NE(Findings("disks"), "") << "one test is not enough";
  ExpectBack();
}

TEST_F(DeadDisks, AReplacedServerIsForgottenAndItsAddressMeansNeither) {
  const std::string old = ToString(cluster_.server_id(victim_));
  ReplaceVictim();
  world_.RunFor(20s);
  EXPECT_EQ(Decommission(Endpoint(server(victim_).host(), Cluster::kChunkserverPort).ToString()), Code::kConflict);
  world_.RunFor(100s);
  EXPECT_EQ(Findings("chunkservers") + Findings("replication"), "");
  EXPECT_EQ(Decommission(old), Code::kNotFound);
}

TEST_F(DeadDisks, AReplacementEndsTheMaintenance) {
  proto::ServerAdminRequest maintain;
  maintain.set_action(proto::ServerAdminRequest::MAINTAIN);
  maintain.set_server(ToString(cluster_.server_id(victim_)));
  maintain.set_maintenance_ms(1h / 1ms);
  ASSERT_TRUE(Do(fs_->admin().ServerAdmin(maintain)));
  ReplaceVictim();
  world_.RunFor(2min);
  EXPECT_EQ(Findings("chunkservers") + Findings("replication"), "");
  EXPECT_EQ(Decommission(maintain.server()), Code::kNotFound);
}

TEST_F(DeadDisks, AReplacedServerStaysListedWhileAChunkIsMissing) {
  ClosedFile(1000, 1, "/single");
  victim_ = Holder("/single");
  ReplaceVictim();
  world_.RunFor(3min);
  EXPECT_THAT(Findings("chunkservers"), testing::HasSubstr(ToString(cluster_.server_id(victim_))));
}

TEST_F(DeadDisks, TheMastersOwn) {
  master().disk().faults.fail_writes = true;
  world_.RunFor(15s);
  EXPECT_THAT(Findings("metadata_writable"), testing::HasSubstr("it cannot be written"));
  master().disk().faults = {};
  world_.RunFor(15s);
  EXPECT_EQ(Findings("metadata_writable"), "");
  SetMounted(master().disk(), false);
  world_.RunFor(15s);
  EXPECT_THAT(Findings("metadata_writable"), testing::HasSubstr("unmounted or wiped"));
  EXPECT_EQ(CodeOf(Do(fs_->Mkdir("/lost", false, 0755))), Code::kReadOnly);
  ExpectFile(100'000);
}

}  // namespace
}  // namespace picket::sim
