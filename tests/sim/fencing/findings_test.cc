// The traces by which a model checker once broke the protocol's wording, each as a scene with the real roles:
// one message lost, late or twice at the worst moment. The name of a test is that of its finding; tests/invariants
// says which rule answers it. Those of recoveries are in recovery_findings_test.cc.
#include <gmock/gmock.h>

#include <set>

#include "tests/sim/cluster/scene.h"
#include "tests/sim/world/inode.h"

namespace picket::sim {
namespace {

using Finding = Scene;

// A replica that raised its mark, but whose answer was lost, is at the committed version and lacks what is
// acknowledged next.
TEST_F(Finding, F1AVersionIsNotMembership) {
  Create();
  WriteAndFlush(0, 1000);
  const Set set = SetOf(Chunk());
  const size_t c = set.others[0];
  GrantWithoutTheAnswerOf(c);
  WriteAndFlush(1000, 500);
  NothingIsLostAnyMore();
  const proto::ChunkLocation chunk = Chunk();
  const ChunkId id(chunk.chunk());
  EXPECT_EQ(Replica(c, id).replica().version(), chunk.version());
  EXPECT_EQ(Replica(c, id).replica().length(), 1000u);
  EXPECT_FALSE(Counted(chunk, c));
  // The worse end: the next grant takes the short replica's word and cuts the others.
  BreakConnections(me());
  WriteAndFlush(1500, 100);
  ASSERT_TRUE(Close());
  ExpectFile(1600);
}

// The order that makes replicas equal arrives again after bytes were acknowledged at its version.
TEST_F(Finding, F2AReconciliationIsNotExecutedTwice) {
  Capture(proto::ADVANCE_VERSION);
  Create();
  WriteAndFlush(0, 1000);
  const Set set = SetOf(Chunk());
  // Applied at the primary only: the members' answers differ.
  LoseRequests(proto::WRITE_PACKET, server(set.others[0]).name(), 1);
  BeginFlush(1000, 500);
  world_.RunFor(100ms);
  BreakConnections(me());
  AwaitFlush();
  WriteAndFlush(1500, 500);
  const ChunkId chunk(Chunk().chunk());
  size_t sets = 0;
  for (const Captured& order : TakeCaptured(proto::ADVANCE_VERSION)) {
    proto::AdvanceVersionRequest request;
    ASSERT_TRUE(request.ParseFromString(order.body));
    if (request.has_set()) ++sets;
    // The one whose mark is there is answered again, from the present state.
    const bool repeat = Replica(IndexOf(order.to), chunk).replica().version() == request.to();
    EXPECT_EQ(SendAgain(order).has_value(), repeat);
  }
  EXPECT_GT(sets, 0u);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(Bytes(i, chunk).substr(0, 2000).size(), 2000u) << i;
  ASSERT_TRUE(Close());
  ExpectFile(2000);
}

// A replica that lost power has its old mark, and not the bytes.
TEST_F(Finding, F4ARestartedReplicaIsNoSource) {
  Create();
  WriteAndFlush(0, 100'000);
  server(SetOf(Chunk()).primary).Crash(Node::Death::kPower);
  ASSERT_TRUE(world_.RunUntil([&] { return cluster_.AllRegistered(); }, 2min));
  WriteAndFlush(100'000, 10);
  ASSERT_TRUE(Close());
  ExpectFile(100'010);
}

// Every member answers the grant, then loses power: what it reported must be there.
TEST_F(Finding, F5AnAnswerIsAPromise) {
  Create();
  WriteAndFlush(0, 100'000);
  const Version before(Chunk().version());
  std::set<Node*> raised;
  world_.AddObserver([&](Node& node, const ProtocolEvent& e) {
    if (e.kind != ProtocolEvent::Kind::kMarkRaised || e.version <= before || !raised.insert(&node).second) return;
    world_.After(20ms, [&node] {
      if (node.alive()) node.Crash(Node::Death::kPower);
    });
  });
  BreakConnections(me());
  LoseRequests(proto::WRITE_PACKET, "", 1000);  // what came after the promise could be lost by right
  BeginFlush(100'000, 10);
  world_.RunFor(1s);
  NothingIsLostAnyMore();
  AwaitFlush();
  EXPECT_EQ(raised.size(), 3u);
  ASSERT_TRUE(Close());
  ExpectFile(100'010);
}

// What the secondaries know to be acknowledged lags behind what the client was told.
TEST_F(Finding, F6WhatIsAppliedCountsNotWhatIsKnownToBeAcknowledged) {
  Capture(proto::ADVANCE_VERSION);
  Create();
  WriteAndFlush(0, 1000);
  const Set set = SetOf(Chunk());
  LoseRequests(proto::WRITE_PACKET, server(set.others[0]).name(), 1000);
  BeginFlush(1000, 500);
  world_.RunFor(50ms);
  NothingIsLostAnyMore();
  AlterAnswers<proto::AdvanceVersionResponse>(proto::ADVANCE_VERSION,
                                              [](auto& promise, Message&) { promise.clear_known_acked(); });
  BreakConnections(me());
  AwaitFlush();
  ASSERT_TRUE(Close());
  for (const Captured& order : TakeCaptured(proto::ADVANCE_VERSION)) {
    proto::AdvanceVersionRequest request;
    ASSERT_TRUE(request.ParseFromString(order.body));
    if (request.has_set()) EXPECT_GE(request.set().length(), 1000u);
  }
  ExpectFile(1500);
}

// As F1; then the writer seals the members and closes. The one outside is at the sealed version, open.
TEST_F(Finding, F9ASealedChunkCountsByDigestToo) {
  Create();
  WriteAndFlush(0, 1000);
  const size_t c = SetOf(Chunk()).others[0];
  GrantWithoutTheAnswerOf(c);
  WriteAndFlush(1000, 500);
  ASSERT_TRUE(Close());
  NothingIsLostAnyMore();
  world_.RunFor(10s);  // reports
  const proto::ChunkLocation chunk = Chunk();
  EXPECT_TRUE(chunk.sealed());
  EXPECT_EQ(Replica(c, ChunkId(chunk.chunk())).replica().version(), chunk.version());
  EXPECT_FALSE(Counted(chunk, c));
  ExpectFile(1500);
}

// One more replica says that it is sealed, at the right version and length: its bytes are others.
TEST_F(Finding, F9AReplicaThatIsSealedWithOtherBytesDoesNotCount) {
  CreateFileOptions options;
  options.replication = 2;
  Create(options);
  WriteAndFlush(0, 1000);
  const Set set = SetOf(Chunk());
  ASSERT_EQ(set.others.size(), 1u);
  ASSERT_TRUE(Close());
  const proto::ChunkLocation chunk = Chunk();
  const size_t other = 3 - set.primary - set.others[0];
  proto::ReplicaReport replica = Replica(set.primary, ChunkId(chunk.chunk())).replica();
  replica.set_instance(77);
  replica.set_digest(replica.digest() ^ 1);
  ReportFalsely(other, replica);
  EXPECT_FALSE(Counted(Chunk(), other));
  replica.set_digest(replica.digest() ^ 1);
  ReportFalsely(other, replica);
  EXPECT_TRUE(Counted(Chunk(), other));
}

// The master's disk comes back as it was some versions ago.
TEST_F(Finding, F12RestoredMetadataIsNoticed) {
  Create();
  WriteAndFlush(0, 1000);
  std::map<std::string, std::string> backup;
  for (const std::string& path : master().disk().Files()) backup[path] = *master().disk().Contents(path);
  BreakConnections(me());  // a grant: numbers that the backup does not know
  WriteAndFlush(1000, 500);
  world_.RunFor(10s);

  master().Crash(Node::Death::kPower);
  master().Start();  // nothing runs there yet but the disk
  master().disk().Wipe();
  for (const auto& [path, bytes] : backup) {
    for (size_t slash = path.find('/', 1); slash != std::string::npos; slash = path.find('/', slash + 1)) {
      std::ignore = master().disk().MakeDir(path.substr(0, slash));
    }
    auto file = master().disk().Open(path, OpenMode::kCreate);
    ASSERT_TRUE(file) << file.error().ToString();
    ASSERT_TRUE(master().disk().Write(**file, 0, std::as_bytes(std::span(bytes))));
    ASSERT_TRUE(master().disk().SyncInode(**file, true));
  }
  master().Crash(Node::Death::kProcess);
  std::string state;
  for (int i = 0; i < 30 && state.find("HISTORY_LOST") == std::string::npos; ++i) {
    world_.RunFor(1s);
    auto report = Do(fs_->Report());
    if (report) state = report->state();
  }
  EXPECT_THAT(state, testing::HasSubstr("HISTORY_LOST"));
  auto refused = Do(fs_->Create("/g", {}));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kHistoryLost);
}

// The order of a master to copy what is sealed.
proto::CloneReplicaRequest CopyOrder(const proto::HelloResponse& target, const proto::ChunkLocation& chunk,
                                     uint32_t attempt) {
  proto::CloneReplicaRequest order;
  order.mutable_header()->set_cluster(target.cluster());
  *order.mutable_header()->mutable_epoch() = target.epoch();
  order.mutable_header()->set_server(target.server());
  order.mutable_header()->set_incarnation(target.incarnation());
  order.mutable_header()->set_attempt(uint64_t{target.epoch().number()} << 32 | attempt);
  order.set_chunk(chunk.chunk());
  order.set_inode(chunk.inode());
  order.set_version(chunk.version());
  order.set_generation(chunk.generation());
  order.set_chunk_size(4 << 20);
  order.set_length(chunk.length());
  order.set_digest(chunk.digest());
  *order.mutable_source() = chunk.replicas(0).hop();
  return order;
}

// A copy is under way while its chunk is opened again and written: at the version that is current then it would
// lack what is acknowledged.
TEST_F(Finding, F14ACopyDoesNotOutliveTheVersionOfItsBytes) {
  CreateFileOptions options;
  options.replication = 2;
  options.chunk_size = 4 << 20;
  Create(options);
  WriteAndFlush(0, 2'500'000);
  ASSERT_TRUE(Close());
  const proto::ChunkLocation sealed = Chunk();
  const ChunkId id(sealed.chunk());
  ASSERT_EQ(sealed.replicas_size(), 2);
  const size_t source = IndexOf(ServerId(sealed.replicas(0).hop().server()));
  const size_t target = 3 - source - IndexOf(ServerId(sealed.replicas(1).hop().server()));
  Channel channel(me(), Endpoint(server(target).host(), Cluster::kChunkserverPort));
  auto hello = Do(channel.Call<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), 5s));
  ASSERT_TRUE(hello);

  proto::CloneReplicaRequest order = CopyOrder(*hello, sealed, 1'000'000);
  order.set_bytes_per_second(1 << 20);
  const auto proof = [this](const proto::CloneReplicaRequest& r) {
    return Payload(Buffer::Copy(Proof(proto::CLONE_REPLICA, r.SerializeAsString())));
  };
  auto copy = channel.Start(proto::CLONE_REPLICA, order.SerializeAsString(), proof(order), 1min);
  world_.RunFor(500ms);  // the first of three frames is there, the next one waits for the limit
  ASSERT_EQ(Replica(target, id).replica().state(), proto::CREATING);
  ASSERT_EQ(Replica(target, id).replica().length(), 1u << 20);
  Append();
  WriteAndFlush(2'500'000, 1000);
  auto ended = Do(copy->Wait());
  ASSERT_FALSE(ended);
  EXPECT_EQ(ended.error().code, Code::kStaleVersion);
  EXPECT_EQ(ended.error().server, cluster_.server_id(source).value);
  EXPECT_EQ(Replica(target, id).replica().state(), proto::TOMBSTONE);
  EXPECT_FALSE(Counted(Chunk(), target));
  ASSERT_TRUE(Close());

  // The order again, late; then one for what is sealed now.
  auto late = Do(channel.Call(proto::CLONE_REPLICA, order.SerializeAsString(), proof(order), 1min));
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().code, Code::kStaleVersion);
  const proto::ChunkLocation again = Chunk();
  ASSERT_GT(again.version(), sealed.version());
  order = CopyOrder(*hello, again, 1'000'001);
  auto copied = Do(channel.Call(proto::CLONE_REPLICA, order.SerializeAsString(), proof(order), 1min));
  ASSERT_TRUE(copied) << copied.error().ToString();
  channel.Disconnect();
  for (int beat = 0; beat < 10 && !Counted(Chunk(), target); ++beat) world_.RunFor(1s);
  EXPECT_TRUE(Counted(Chunk(), target));
  EXPECT_EQ(Bytes(target, id), Bytes(IndexOf(ServerId(again.replicas(0).hop().server())), id));
  ExpectFile(2'501'000);
}

}  // namespace
}  // namespace picket::sim
