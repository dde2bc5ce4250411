// Every check of an order that a chunkserver makes, in a whole cluster: each order is right but for one thing, nothing
// of it is executed, and the code of the refusal is that check's own.
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class OrderFence : public FenceScene {
 protected:
  // The first server of three that has a replica, or has none.
  size_t ServerWith(const proto::ChunkLocation& chunk, bool replica) {
    for (size_t i = 0; i < 3; ++i) {
      if (Counted(chunk, i) == replica) return i;
    }
    ADD_FAILURE() << "no such server";
    return 0;
  }
  proto::ChunkLocation CreateSealed(uint32_t replication) {
    CreateFileOptions options;
    options.replication = replication;
    Create(options);
    WriteAndFlush(0, 1000);
    EXPECT_TRUE(Close());
    return Chunk();
  }
  proto::DeleteReplicaRequest DeleteFor(size_t to, const proto::ChunkLocation& chunk) {
    auto order = OrderFor<proto::DeleteReplicaRequest>(to, chunk);
    const proto::ReplicaReport replica = Replica(to, ChunkId(chunk.chunk())).replica();
    order.set_version(replica.version());
    order.set_instance(replica.instance());
    return order;
  }
};

TEST_F(OrderFence, WhoseOrderForWhom) {
  proto::ListQuarantineRequest good;
  *good.mutable_header() = HeaderFor(0);
  const auto refusal = [&](auto change) {
    return AskWith(0, proto::LIST_QUARANTINE, good, [&](auto& r) { change(*r.mutable_header()); });
  };
  EXPECT_EQ(Ask(0, proto::LIST_QUARANTINE, good), Code::kOk);
  EXPECT_EQ(Ask(0, proto::LIST_QUARANTINE, good, "signed by nobody"), Code::kPermissionDenied);
  EXPECT_EQ(refusal([](auto& h) { h.set_cluster("0123456789abcdef"); }), Code::kWrongCluster);
  EXPECT_EQ(refusal([](auto& h) { h.set_server(h.server() ^ 1); }), Code::kConflict);
  EXPECT_EQ(refusal([](auto& h) { h.set_incarnation(h.incarnation() + 1); }), Code::kConflict);
  EXPECT_EQ(refusal([](auto& h) { h.mutable_epoch()->set_number(h.epoch().number() - 1); }), Code::kStaleEpoch);
  EXPECT_EQ(refusal([](auto& h) { h.mutable_epoch()->set_nonce(h.epoch().nonce() ^ 1); }), Code::kHistoryLost);
}

TEST_F(OrderFence, ANewVersion) {
  Create();
  WriteAndFlush(0, 1000);
  const proto::ChunkLocation chunk = Chunk();
  const auto from_present = [&](const proto::ChunkLocation& at) {
    auto order = OrderFor<proto::AdvanceVersionRequest>(0, at);
    order.set_from(at.version());
    order.set_to(at.version() + 1);
    order.set_generation(at.generation());
    return order;
  };
  auto good = from_present(chunk);
  const auto refusal = [&](auto change) { return AskWith(0, proto::ADVANCE_VERSION, good, change); };
  EXPECT_EQ(refusal([](auto& r) { r.set_to(r.from()); }), Code::kInvalidArgument);
  EXPECT_EQ(refusal([](auto& r) { r.set_from(r.to()), r.set_to(r.to() + 1); }), Code::kReplicaBehind);
  EXPECT_EQ(refusal([](auto& r) { r.set_from(r.from() - 1); }), Code::kStaleVersion);
  EXPECT_EQ(refusal([](auto& r) { r.set_generation(r.generation() - 1); }), Code::kStaleGeneration);
  WriteAndFlush(1000, 500);
  ASSERT_TRUE(Close());
  good = from_present(Chunk());
  EXPECT_EQ(refusal([](auto& r) { r.mutable_set()->set_length(0); }), Code::kConflict);
  ExpectFile(1500);
}

TEST_F(OrderFence, ANewReplicaInPlaceOfOne) {
  const proto::ChunkLocation chunk = CreateSealed(3);
  auto good = OrderFor<proto::CreateReplicaRequest>(0, chunk);
  good.set_inode(chunk.inode());
  good.set_version(chunk.version() + 1);
  good.set_generation(chunk.generation());
  good.set_chunk_size(1 << 20);
  const auto refusal = [&](auto change) { return AskWith(0, proto::CREATE_REPLICA, good, change); };
  EXPECT_EQ(refusal([](auto& r) { r.set_version(r.version() - 1); }), Code::kStaleVersion);
  EXPECT_EQ(refusal([](auto& r) { r.set_generation(r.generation() - 1); }), Code::kStaleGeneration);
  ExpectFile(1000);
}

TEST_F(OrderFence, TheBeginningOfARecovery) {
  Create();
  WriteAndFlush(0, 1000);
  BreakConnections(me());
  WriteAndFlush(1000, 500);
  const proto::ChunkLocation chunk = Chunk();
  auto good = OrderFor<proto::BeginRecoveryRequest>(0, chunk);
  good.set_from(chunk.version());
  good.set_to(chunk.version() + 1);
  good.set_generation(chunk.generation());
  const auto refusal = [&](auto change) { return AskWith(0, proto::BEGIN_RECOVERY, good, change); };
  EXPECT_EQ(refusal([](auto& r) { r.set_to(r.from()); }), Code::kInvalidArgument);
  EXPECT_EQ(refusal([](auto& r) { r.set_to(r.from() - 1), r.set_from(r.from() - 2); }), Code::kStaleVersion);
  EXPECT_EQ(refusal([](auto& r) { r.set_from(r.to()), r.set_to(r.to() + 1); }), Code::kReplicaBehind);
  EXPECT_EQ(refusal([](auto& r) { r.set_generation(r.generation() - 1); }), Code::kStaleGeneration);
  // Raised by a grant, not by a recovery.
  EXPECT_EQ(refusal([](auto& r) { r.set_to(r.from()), r.set_from(r.from() - 1); }), Code::kConflict);
  WriteAndFlush(1500, 500);
  ASSERT_TRUE(Close());
  ExpectFile(2000);
}

TEST_F(OrderFence, TheEndOfARecovery) {
  Create();
  WriteAndFlush(0, 1000);
  world_.RunFor(1s);  // what is acknowledged is announced
  const proto::ChunkLocation open = Chunk();
  auto early = OrderFor<proto::FinishRecoveryRequest>(0, open);
  early.set_version(open.version());
  early.set_generation(open.generation());
  early.mutable_set()->set_length(1000);
  EXPECT_EQ(Ask(0, proto::FINISH_RECOVERY, early), Code::kConflict);

  Capture(proto::FINISH_RECOVERY);
  LoseRequests(proto::FINISH_RECOVERY, "", 1000);
  ASSERT_TRUE(Do(fs_->RecoverLease("/f", false)));
  std::vector<Captured> orders;
  ASSERT_TRUE(world_.RunUntil([&] { return !(orders = TakeCaptured(proto::FINISH_RECOVERY)).empty(); }, 1min));
  proto::FinishRecoveryRequest good;
  ASSERT_TRUE(good.ParseFromString(orders[0].body));
  const size_t to = IndexOf(orders[0].to);
  world_.Cut(master(), server(to));
  NothingIsLostAnyMore();
  const auto refusal = [&](auto change) { return AskWith(to, proto::FINISH_RECOVERY, good, change); };
  EXPECT_EQ(refusal([](auto& r) { r.set_version(r.version() - 1); }), Code::kStaleVersion);
  EXPECT_EQ(refusal([](auto& r) { r.set_generation(r.generation() - 1); }), Code::kStaleGeneration);
  EXPECT_EQ(refusal([](auto& r) { r.mutable_set()->set_length(999); }), Code::kIntegrity);
  EXPECT_EQ(refusal([](auto& r) { r.set_digest(r.digest() ^ 1); }), Code::kInvalidArgument);
  world_.Heal(master(), server(to));
  Recover();
  ExpectFile(1000);
}

// A replica that is still to be filled has nothing to tell.
TEST_F(OrderFence, AReplicaThatIsBeingFilled) {
  const proto::ChunkLocation chunk = CreateSealed(2);
  const size_t spare = ServerWith(chunk, false);
  auto joiner = OrderFor<proto::CreateReplicaRequest>(spare, chunk);
  joiner.set_inode(chunk.inode());
  joiner.set_version(chunk.version());
  joiner.set_generation(chunk.generation());
  joiner.set_chunk_size(1 << 20);
  joiner.set_joiner(true);
  ASSERT_EQ(Ask(spare, proto::CREATE_REPLICA, joiner), Code::kOk);
  auto begin = OrderFor<proto::BeginRecoveryRequest>(spare, chunk);
  begin.set_from(chunk.version());
  begin.set_to(chunk.version() + 1);
  begin.set_generation(chunk.generation());
  EXPECT_EQ(Ask(spare, proto::BEGIN_RECOVERY, begin), Code::kReplicaBehind);
  auto advance = OrderFor<proto::AdvanceVersionRequest>(spare, chunk);
  advance.set_from(chunk.version());
  advance.set_to(chunk.version() + 1);
  advance.set_generation(chunk.generation());
  EXPECT_EQ(Ask(spare, proto::ADVANCE_VERSION, advance), Code::kReplicaBehind);
  proto::ReadRequest read;
  read.set_chunk(chunk.chunk());
  read.set_version(chunk.version());
  read.set_length(1);
  EXPECT_EQ(Ask(spare, proto::READ, read), Code::kReplicaBehind);
  proto::ReadReplicaRequest source;
  source.set_chunk(chunk.chunk());
  source.set_version(chunk.version());
  EXPECT_EQ(Ask(spare, proto::READ_REPLICA, source), Code::kConflict);
  ExpectFile(1000);
}

TEST_F(OrderFence, ACopy) {
  const proto::ChunkLocation chunk = CreateSealed(2);
  const size_t member = ServerWith(chunk, true);
  const auto there = CopyFor(member, chunk);
  const auto refusal = [&](auto change) { return AskWith(member, proto::CLONE_REPLICA, there, change); };
  EXPECT_EQ(refusal([](auto& r) { r.set_version(r.version() - 1); }), Code::kStaleVersion);
  EXPECT_EQ(refusal([](auto& r) { r.set_generation(r.generation() - 1); }), Code::kStaleGeneration);
  EXPECT_EQ(refusal([](auto& r) { r.set_digest(r.digest() ^ 1); }), Code::kConflict);
  EXPECT_EQ(Ask(member, proto::CLONE_REPLICA, there), Code::kOk) << "it is there";

  const size_t spare = ServerWith(chunk, false);
  EXPECT_EQ(AskWith(spare, proto::CLONE_REPLICA, CopyFor(spare, chunk), [](auto& r) { r.set_digest(r.digest() ^ 1); }),
            Code::kCorrupt);
  const auto copy = CopyFor(spare, chunk);
  ASSERT_EQ(Ask(spare, proto::CLONE_REPLICA, copy), Code::kOk);
  ASSERT_EQ(Ask(spare, proto::DELETE_REPLICA, DeleteFor(spare, chunk)), Code::kOk);
  EXPECT_EQ(Ask(spare, proto::CLONE_REPLICA, copy), Code::kStaleVersion) << "the order comes late";
  ExpectFile(1000);
}

TEST_F(OrderFence, ADeletion) {
  const proto::ChunkLocation chunk = CreateSealed(3);
  const auto good = DeleteFor(0, chunk);
  const auto refusal = [&](auto change) { return AskWith(0, proto::DELETE_REPLICA, good, change); };
  EXPECT_EQ(refusal([](auto& r) { r.set_version(r.version() - 1); }), Code::kStaleVersion);
  EXPECT_EQ(refusal([](auto& r) { r.set_version(r.version() + 1); }), Code::kReplicaBehind);
  EXPECT_EQ(refusal([](auto& r) { r.set_instance(r.instance() ^ 1); }), Code::kConflict);
  ExpectEqualReplicas(1000);
}

// A replica in quarantine comes back neither beside another one nor below a mark.
class Quarantine : public OrderFence {
 protected:
  // How the one replica that this server set aside would be restored.
  proto::RestoreReplicaRequest RestoreFor(size_t to) {
    EXPECT_TRUE(world_.RunUntil([&] { return world_.marks().contains("repair_in_place"); }, 10min));
    world_.RunFor(10s);
    proto::ListQuarantineRequest list;
    *list.mutable_header() = HeaderFor(to);
    auto listed = SendAgain({proto::LIST_QUARANTINE, list.SerializeAsString(), "", server(to).name()});
    proto::ListQuarantineResponse kept;
    EXPECT_TRUE(listed && kept.ParseFromString(listed->body));
    EXPECT_EQ(kept.replicas_size(), 1);
    proto::RestoreReplicaRequest restore;
    *restore.mutable_header() = list.header();
    if (kept.replicas_size() > 0) restore.set_name(kept.replicas(0).name());
    return restore;
  }
};

TEST_F(Quarantine, OfAnOlderVersion) {
  Create();
  WriteAndFlush(0, 1000);
  const size_t to = SetOf(Chunk()).others[0];
  LoseRequests(proto::SEAL, server(to).name(), 1000);
  ASSERT_TRUE(Close());
  NothingIsLostAnyMore();
  const auto restore = RestoreFor(to);
  EXPECT_EQ(Ask(to, proto::RESTORE_REPLICA, restore), Code::kConflict);
  ASSERT_EQ(Ask(to, proto::DELETE_REPLICA, DeleteFor(to, Chunk())), Code::kOk);
  EXPECT_EQ(Ask(to, proto::RESTORE_REPLICA, restore), Code::kStaleVersion);
  ExpectFile(1000);
}

TEST_F(Quarantine, OfAnOlderWriter) {
  world_.mutable_config().sector_survival = 0;
  world_.mutable_config().writeback_chance = 0;
  Create({.sync = false});
  WriteAndFlush(0, 100'000);
  ASSERT_TRUE(Close());
  for (size_t i : {0, 1}) server(i).Crash(Node::Death::kPower);
  const auto restore = RestoreFor(0);
  const proto::ChunkLocation chunk = Chunk();
  ASSERT_EQ(Ask(0, proto::DELETE_REPLICA, DeleteFor(0, chunk)), Code::kOk);
  auto newer = CopyFor(0, chunk);
  newer.set_generation(newer.generation() + 1);
  ASSERT_EQ(Ask(0, proto::CLONE_REPLICA, newer), Code::kOk);
  ASSERT_EQ(Ask(0, proto::DELETE_REPLICA, DeleteFor(0, chunk)), Code::kOk);
  EXPECT_EQ(Ask(0, proto::RESTORE_REPLICA, restore), Code::kStaleGeneration);
  ExpectFile(100'000);
}

}  // namespace
}  // namespace picket::sim
