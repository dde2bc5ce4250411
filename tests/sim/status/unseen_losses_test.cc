// Losses that no heartbeat has told of yet (I1060), files that are removed under a server (I1061), and disks that
// damage their replicas (I1065).
#include "tests/sim/status/status_scene.h"

namespace picket::sim {
namespace {

class UnseenLosses : public StatusScene {
 protected:
  UnseenLosses() : StatusScene(Shape()) {}
  static Cluster::Shape Shape() {
    Cluster::Shape shape{.chunkservers = 3, .clients = 0};
    shape.master.write_probe_interval = 24h;
    return shape;
  }

  void Put(const std::string& path) { ASSERT_TRUE(Do(fs_->WriteFile(path, PatternBuffer(1, 0, kSmallBytes), {}))); }
  void Scrub() {
    proto::ScrubRequest request;
    request.set_now(true);
    ASSERT_TRUE(Do(fs_->admin().Scrub(request)));
  }
  void RemoveFromAll(const std::string& directory) {
    for (Node* node : cluster_.servers()) {
      for (const std::string& path : node->disk().Files()) {
        if (path.starts_with(directory + "/")) EXPECT_TRUE(node->disk().Unlink(path));
      }
    }
  }
  void RestartAll() {
    for (Node* node : cluster_.servers()) Reboot(*node);
    world_.RunFor(5s);
  }
  // As a reader of the first server does that finds a wrong checksum.
  void Verify(ChunkId chunk, const std::string& path) {
    proto::VerifyReplicaRequest request;
    request.set_chunk(chunk.value);
    request.set_version(Chunk(0, path).version());
    request.set_length(1 << 20);
    Channel channel(me(), Endpoint(server(0).host(), Cluster::kChunkserverPort));
    const auto verdict = Do(channel.Call<proto::VerifyReplicaResponse>(proto::VERIFY_REPLICA, request, 10s));
    ASSERT_TRUE(verdict) << verdict.error().ToString();
    EXPECT_TRUE(verdict->corrupt());
  }

  static constexpr size_t kSmallBytes = 70'000;
};

Task<> StartServer(Chunkserver* server) { EXPECT_TRUE(co_await server->Start()); }

TEST_F(UnseenLosses, AReplacedServerCountsAsDeadAtOnce) {
  ClosedFile(100);
  ASSERT_EQ(Ask().margin().servers().losses(), 2U);
  Node& node = world_.AddNode("new");
  ASSERT_TRUE(RunTask(world_, node, InitChunkserver(&node, "/picket", cluster_.secret())).value());
  node.Crash(Node::Death::kProcess);
  cluster_.Stop(server(0), Node::Death::kPower);
  ChunkserverOptions options;
  options.dir = "/picket";
  options.listen = Endpoint(node.host(), Cluster::kChunkserverPort);
  options.advertise = Endpoint(server(0).host(), Cluster::kChunkserverPort);
  options.master = cluster_.master_endpoint();
  node.Start([options](Env& env) {
    auto process = std::make_unique<Running<Chunkserver>>(env, options);
    env.Spawn(StartServer(&process->object));
    return process;
  });
  world_.RunFor(2s);
  const proto::ClusterStatusResponse status = Ask();
  EXPECT_EQ(status.margin().servers().losses(), 1U);
  EXPECT_EQ(CheckIn(status, "replication").failures(), 1U);
}

TEST_F(UnseenLosses, AWipedDiskIsNoticedByTheNextStatus) {
  ClosedFile(100);
  ASSERT_EQ(Ask().margin().servers().losses(), 2U);
  server(0).disk().Wipe();
  EXPECT_LT(Ask().margin().servers().losses(), 2U);
  world_.RunFor(1s);
  EXPECT_THAT(Findings("disks"), HasSubstr("unmounted or wiped"));
}

TEST_F(UnseenLosses, NothingIsAddedToARemovedSegment) {
  Put("/old");
  RemoveFromAll("/picket/puts");
  Put("/new");
  RestartAll();
  ExpectFile(kSmallBytes, "/new");
}

TEST_F(UnseenLosses, AScrubRescuesASegmentThatIsOpen) {
  Put("/old");
  RestartAll();  // which ends the segment
  Scrub();       // which opens it again
  world_.RunFor(5s);
  RemoveFromAll("/picket/puts");
  Scrub();
  world_.RunFor(10s);
  EXPECT_EQ(Findings("disks"), "");
  RestartAll();
  ExpectFile(kSmallBytes, "/old");
  EXPECT_EQ(Ask().margin().servers().losses(), 2U);
}

TEST_F(UnseenLosses, TheNewestSegmentIsRescuedWithoutAScrubAndWithoutItsDirectory) {
  Put("/old");
  RemoveFromAll("/picket/puts");
  for (Node* node : cluster_.servers()) ASSERT_TRUE(node->disk().RemoveDir("/picket/puts"));
  world_.RunFor(20s);
  RestartAll();
  ExpectFile(kSmallBytes, "/old");
}

TEST_F(UnseenLosses, ASegmentThatCannotBeRescuedIsNamed) {
  Put("/old");
  RemoveFromAll("/picket/puts");
  server(0).disk().faults.full = true;
  world_.RunFor(20s);
  EXPECT_THAT(Findings("disks"), HasSubstr("were removed"));
  server(0).disk().faults.full = false;
  world_.RunFor(2min);
  EXPECT_EQ(Findings("disks"), "");
}

TEST_F(UnseenLosses, AnOpenReplicaWhoseFileIsRemovedIsNotSealed) {
  const ChunkId chunk = OpenFile(1000);
  ASSERT_TRUE(server(1).disk().Unlink(FileOf(chunk, "data")));
  ASSERT_TRUE(Close());
  EXPECT_FALSE(Counted(Chunk(), 1) && !server(1).disk().Exists(FileOf(chunk, "data")));
  ExpectFile(1000);
}

TEST_F(UnseenLosses, AScrubReadsTheFileThatHasReplacedAnOpenOne) {
  const ChunkId chunk = ClosedFile(1000);
  SimDisk& disk = server(0).disk();
  ASSERT_TRUE(disk.Open("/empty", OpenMode::kCreateNew));
  ASSERT_TRUE(disk.Rename("/empty", FileOf(chunk, "data")));
  Scrub();
  world_.RunFor(5min);
  EXPECT_EQ(Bytes(0, chunk), Bytes(1, chunk));
}

TEST_F(UnseenLosses, FilesThatOnlyAStartNeedsAreMissed) {
  ASSERT_TRUE(server(0).disk().Unlink("/picket/server_state"));
  ASSERT_TRUE(server(1).disk().Unlink("/picket/cluster-secret.toml"));
  world_.RunFor(20s);
  EXPECT_THAT(Findings("disks"), HasSubstr(server(0).host() + ":7500: /picket: server_state was removed"));
  EXPECT_THAT(Findings("disks"), HasSubstr(server(1).host() + ":7500: /picket: cluster-secret.toml was removed"));
}

TEST_F(UnseenLosses, ALogThatIsRemovedUnderTheMasterIsNamed) {
  EXPECT_EQ(Findings("metadata_writable"), "");
  for (const std::string& path : master().disk().Files()) {
    if (path.ends_with(".log")) ASSERT_TRUE(master().disk().Unlink(path));
  }
  world_.RunFor(15s);
  EXPECT_THAT(Findings("metadata_writable"), HasSubstr("/picket/meta/*.log* has been removed"));
}

// The parameter is a part of the names that are removed.
class RemovedMetadata : public UnseenLosses, public testing::WithParamInterface<const char*> {};

TEST_P(RemovedMetadata, EndsTheAcknowledgingAtOnce) {
  ASSERT_TRUE(Do(fs_->Mkdir("/kept", false, 0755)));
  Reboot(master());  // which writes a table
  size_t removed = 0;
  for (const std::string& path : master().disk().Files()) {
    if (path.starts_with("/picket/meta/") && path.contains(GetParam())) removed += master().disk().Unlink(path) ? 1 : 0;
  }
  ASSERT_GT(removed, 0U);
  for (const char* path : {"/lost", "/lost-too"}) {
    const auto refused = Do(fs_->Mkdir(path, false, 0755));
    ASSERT_EQ(CodeOf(refused), Code::kReadOnly);
    EXPECT_THAT(refused.error().next_step, HasSubstr("'picket admin backup DIR' before you stop the master"));
    EXPECT_EQ(CodeOf(Do(fs_->Stat(path))), Code::kNotFound);
  }
  EXPECT_THAT(Findings("metadata_writable"), HasSubstr("was removed"));
  EXPECT_TRUE(Do(fs_->Stat("/kept")));
}

INSTANTIATE_TEST_SUITE_P(Files, RemovedMetadata, testing::Values(".log", "MANIFEST", "CURRENT", ".ldb"));

TEST_F(UnseenLosses, RoomOnFullDisksShowsAtTheNextHeartbeat) {
  for (Node* node : cluster_.servers()) node->disk().foreign_bytes = node->disk().Space().free_bytes;
  EXPECT_FALSE(Do(fs_->WriteFile("/refused", PatternBuffer(1, 0, 4 << 20), {})));
  EXPECT_NE(Findings("space_left"), "");
  for (Node* node : cluster_.servers()) node->disk().foreign_bytes = 0;
  world_.RunFor(2 * cluster_.master_options().heartbeat);
  EXPECT_EQ(Findings("space_left") + Findings("any_chunkserver") + Findings("write_replicas") + Findings("disks"), "");
}

TEST_F(UnseenLosses, ADiskThatKeepsDamagingReplicasIsNamedAfterTheirRepair) {
  const ChunkId chunk = ClosedFile(1 << 20);
  for (int round = 0; round < 3; ++round) {
    EXPECT_EQ(Findings("damaged_disks"), "");
    ASSERT_TRUE(server(0).disk().FlipBit(FileOf(chunk, "data"), 1000, 1));
    round == 0 ? Scrub() : Verify(chunk, "/f");
    world_.RunFor(2min);
    ASSERT_TRUE(Counted(Chunk(), 0));
  }
  const std::string finding = server(0).host() + ":7500 has found 3 damaged replicas in /picket";
  EXPECT_THAT(Findings("damaged_disks"), HasSubstr(finding));
  EXPECT_EQ(CheckIn(Ask(), "damaged_disks").failures(), 1U);
  Reboot(server(0));
  Reboot(master());
  EXPECT_THAT(Findings("damaged_disks"), HasSubstr(finding));
}

}  // namespace
}  // namespace picket::sim
