// What comes to the master late, twice, or from somebody who is nobody: reports of chunkservers and requests of clients
// undo nothing that is newer, and are executed once.
#include "master/chunks/servers/registration.h"
#include "proto/chunkserver_master.pb.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class Reports : public FenceScene {
 protected:
  // The next beat of that server, as it is on its way.
  proto::HeartbeatRequest BeatOf(size_t i) {
    Capture(proto::HEARTBEAT);
    proto::HeartbeatRequest beat;
    const bool found = world_.RunUntil(
        [&] {
          for (const Captured& c : TakeCaptured(proto::HEARTBEAT)) {
            if (beat.ParseFromString(c.body) && ServerId(beat.server()) == cluster_.server_id(i)) return true;
          }
          return false;
        },
        1min);
    EXPECT_TRUE(found);
    world_.RunFor(10ms);
    return beat;
  }
};

TEST_F(Reports, ALateOneUndoesNothingNewer) {
  Create();
  WriteAndFlush(0, 1000);
  ASSERT_TRUE(Close());
  const ChunkId chunk(Chunk().chunk());
  const proto::ReplicaReport replica = Replica(0, chunk).replica();
  const proto::HeartbeatRequest beat = BeatOf(0);
  proto::HeartbeatRequest gone = beat;
  gone.set_beat(beat.beat() + 100);
  gone.clear_changed();
  gone.add_removed(chunk.value);
  ASSERT_EQ(AskMaster(proto::HEARTBEAT, gone), Code::kOk);
  ASSERT_FALSE(Counted(Chunk(), 0));
  proto::HeartbeatRequest late = beat;
  late.set_beat(beat.beat() + 99);
  *late.add_changed() = replica;
  ASSERT_EQ(AskMaster(proto::HEARTBEAT, late), Code::kOk);
  EXPECT_FALSE(Counted(Chunk(), 0)) << "a beat";
  proto::ChunkReportRequest page;
  page.set_server(beat.server());
  page.set_session(beat.session());
  *page.add_replicas() = replica;
  AskMaster(proto::CHUNK_REPORT, page);
  EXPECT_FALSE(Counted(Chunk(), 0)) << "a page of the first report";
}

// Whoever knows a server's id registers as it, but not its secret.
TEST_F(Reports, NobodyPassesForAServer) {
  proto::RegisterBeginRequest begin;
  begin.set_cluster(cluster_.secret().cluster);
  begin.set_server(4711);
  begin.set_nonce(std::string(32, 'n'));
  begin.set_protocol(Registration::kProtocol);
  ASSERT_EQ(AskMaster(proto::REGISTER_BEGIN, begin), Code::kOk);
  proto::RegisterCompleteRequest complete;
  complete.set_server(4711);
  complete.set_incarnation(1);
  complete.set_host("node-1");
  complete.set_port(1);
  complete.set_proof(std::string(32, 'p'));
  EXPECT_EQ(AskMaster(proto::REGISTER_COMPLETE, complete), Code::kPermissionDenied);
}

// The answer is lost, and the request repeated: it is done once, and answered as it was.
TEST_F(Reports, AChangeIsDoneOnceAndNeverAgain) {
  Capture(proto::RENAME);
  ASSERT_TRUE(Do(fs_->Mkdir("/a", false, 0755)));
  LoseAnswers(proto::RENAME, "");
  EXPECT_TRUE(Do(fs_->Rename("/a", "/b", false)));
  const auto sent = TakeCaptured(proto::RENAME);
  ASSERT_EQ(sent.size(), 2u);
  ASSERT_TRUE(Do(fs_->Mkdir("/a", false, 0755)));
  ASSERT_TRUE(Do(fs_->Remove("/b", true, true)));
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(Do(fs_->SetMode("/a", 0700)));
  EXPECT_EQ(CodeOf(SendAgain(sent[0])), Code::kDedupWindowExceeded);
  EXPECT_TRUE(Do(fs_->Stat("/a"))) << "a late duplicate moves nothing";
}

// The writer has been given another set since: the answer to its older question is no use any more.
TEST_F(Reports, AnOvertakenGrantIsNotGivenAgain) {
  Capture(proto::GRANT);
  Create();
  WriteAndFlush(0, 1000);
  BreakConnections(me());
  WriteAndFlush(1000, 500);
  const auto first = TakeCaptured(proto::GRANT);
  ASSERT_FALSE(first.empty());
  const uint64_t version = Chunk().version();
  // Somebody else asks in the writer's name, so that its own question is not over yet.
  EXPECT_EQ(AskMaster(proto::GRANT, Newest<proto::GrantRequest>(first), [&](auto& r) { r.set_version(version); }),
            Code::kOk);
  ASSERT_GT(Chunk().version(), version);
  auto again = SendAgain(first.back());
  if (again) {
    proto::WriteGrant grant;
    ASSERT_TRUE(grant.ParseFromString(again->body));
    EXPECT_EQ(grant.token().version(), Chunk().version());
  }
  WriteAndFlush(1500, 500);
  ASSERT_TRUE(Close());
  ExpectFile(2000);
}

// The master is so busy that requests wait for up to 200 ms, and their callers wait for 5.
TEST_F(Reports, NoChangeBeginsWhenItsCallerHasGivenUp) {
  Channel channel(me(), cluster_.master_endpoint());
  ASSERT_TRUE(Do(channel.Connect(10s)));
  world_.mutable_config().buggify_site = world_.mutable_config().buggify_fire = 1;
  std::vector<std::unique_ptr<PendingCall>> calls;
  for (uint64_t client = 1; client <= 20; ++client) {
    proto::SnapshotRequest request;
    request.mutable_mutation()->set_client(client);
    request.mutable_mutation()->set_sequence(1);
    request.mutable_mutation()->set_first_unacked(1);
    request.set_action(proto::SnapshotRequest::CREATE);
    request.set_path("/");
    request.set_name(std::to_string(client));
    calls.push_back(channel.Start(proto::SNAPSHOT, request.SerializeAsString(), Payload(), 5ms));
  }
  world_.RunFor(1s);
  proto::SnapshotRequest list;
  list.set_path("/");
  EXPECT_LT(Do(fs_->Snapshot(list))->snapshots_size(), 10);
}

}  // namespace
}  // namespace picket::sim
