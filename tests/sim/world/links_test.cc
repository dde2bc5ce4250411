// Links and disks of finite bandwidth, against rates and delays that follow from their settings.
#include "tests/sim/world/links.h"

#include <gtest/gtest.h>

#include "tests/sim/world/node.h"

namespace picket::sim {
namespace {

class SimLinksTest : public testing::Test {
 protected:
  static constexpr uint64_t kRate = Mbit(8);
  static constexpr double kGoodput = kRate * 1448.0 / 1514;
  static constexpr size_t kFrameBytes = 1 << 20;

  struct Connection {
    std::unique_ptr<FrameConn> sender;
    std::unique_ptr<FrameConn> receiver;
  };

  SimLinksTest() : world_({.tail_chance = 0, .link_bytes_per_s = kRate}) {
    for (int i = 0; i < 4; ++i) world_.AddNode(std::to_string(i)).Start();
  }

  Node& node(size_t i) { return world_.node(i); }

  Connection Connect(size_t from, size_t to) {
    const auto listener = node(to).net().Listen(Endpoint("", 0)).value();
    auto sender = RunTask(world_, node(from), node(from).net().Connect({node(to).host(), listener->port()}, 5s));
    return {std::move(sender->value()), std::move(RunTask(world_, node(to), listener->Accept())->value())};
  }

  Connection Flood(size_t from, size_t to) {
    Connection connection = Connect(from, to);
    const Buffer bytes = Buffer::Zeros(kFrameBytes);
    for (int i = 0; i < 8; ++i) connection.sender->Send(Frame("", bytes));
    return connection;
  }

  // Of kGoodput, once the queues have settled.
  double Share(const Connection& connection) {
    world_.RunFor(300ms);
    const uint64_t before = connection.receiver->ReceivedBytes();
    world_.RunFor(500ms);
    return static_cast<double>(connection.receiver->ReceivedBytes() - before) * 2 / kGoodput;
  }

  Nanos TimeToDeliver(const Connection& connection, Frame frame = Frame("ping", {})) {
    const Nanos start = world_.now();
    connection.sender->Send(std::move(frame));
    EXPECT_TRUE(world_.RunUntil([&] { return connection.sender->UnacknowledgedBytes() == 0; }));
    return world_.now() - start;
  }

  World world_;
};

TEST_F(SimLinksTest, AFrameArrivesGradually) {
  const Connection c = Connect(0, 1);
  c.sender->Send(Frame("", Buffer::Zeros(kFrameBytes)));
  EXPECT_NEAR(Share(c), 1, 0.02);
  EXPECT_EQ(c.receiver->ReceivedBytes() + c.sender->UnacknowledgedBytes(), kFrameBytes);
  EXPECT_LT(c.sender->QueuedBytes(), c.sender->UnacknowledgedBytes());
  EXPECT_EQ(RunTask(world_, node(1), c.receiver->Recv())->value().payload.size(), kFrameBytes);
  EXPECT_EQ(c.receiver->ReceivedBytes(), kFrameBytes);
}

TEST_F(SimLinksTest, EachDirectionIsSharedEqually) {
  const std::array in{Flood(1, 0), Flood(1, 0), Flood(2, 0)};
  const std::array out{Flood(0, 1), Flood(0, 3)};
  for (const Connection& c : in) EXPECT_NEAR(Share(c), 1.0 / 3, 0.02);
  for (const Connection& c : out) EXPECT_NEAR(Share(c), 0.5, 0.02);
}

TEST_F(SimLinksTest, AFlowLeavesWhatItCannotUseToOthers) {
  const Connection slow = Flood(0, 1);
  const Connection fast = Flood(0, 2);
  world_.links().SetRate(node(1), kRate / 10);
  EXPECT_NEAR(Share(slow), 0.1, 0.02);
  EXPECT_NEAR(Share(fast), 0.9, 0.02);
  world_.links().SetRate(node(1), kRate);
  EXPECT_NEAR(Share(slow), 0.5, 0.02);
}

TEST_F(SimLinksTest, TheTrunkLimitsOnlyTrafficBetweenSwitches) {
  world_.links().SetTrunk({&node(2), &node(3)}, kRate / 2);
  const std::array across{Flood(0, 2), Flood(1, 3)};
  for (const Connection& c : across) EXPECT_NEAR(Share(c), 0.25, 0.02);
  EXPECT_NEAR(Share(Flood(0, 1)), 0.75, 0.02);
}

TEST_F(SimLinksTest, ALongPathDelaysButIsFilled) {
  world_.mutable_config().latency_min = world_.mutable_config().latency_max = 100ms;
  EXPECT_EQ(TimeToDeliver(Connect(0, 1)) / 1ms, 100);
  EXPECT_NEAR(Share(Flood(0, 1)), 1, 0.02);
}

TEST_F(SimLinksTest, BulkTrafficDelaysOtherConnectionsByTheQueue) {
  const Connection small = Connect(2, 0);
  EXPECT_LT(TimeToDeliver(small), 1ms);
  const std::array bulk{Flood(1, 0), Flood(3, 0)};
  world_.RunFor(500ms);
  EXPECT_EQ(TimeToDeliver(small) / 1ms, 20);
}

TEST_F(SimLinksTest, ClosingEitherEndFreesTheLink) {
  const std::array c{Flood(1, 0), Flood(2, 0), Flood(3, 0)};
  world_.RunFor(100ms);
  c[0].receiver->Close();
  c[1].sender->Close();
  EXPECT_NEAR(Share(c[2]), 1, 0.02);
  EXPECT_FALSE(c[0].sender->Send(Frame("late", {})));
  EXPECT_EQ(RunTask(world_, node(0), c[1].receiver->Recv())->error().code, Code::kConnectionLost);
}

TEST_F(SimLinksTest, BufferedFramesArriveInOrderAfterClose) {
  Connection c = Connect(0, 1);
  for (size_t i = 0; i < 100; ++i) c.sender->Send(Frame(std::string(i, 'x'), {}));
  c.sender.reset();
  for (size_t i = 0; i < 100; ++i) EXPECT_EQ(RunTask(world_, node(1), c.receiver->Recv())->value().header.size(), i);
  EXPECT_EQ(RunTask(world_, node(1), c.receiver->Recv())->error().code, Code::kConnectionLost);
}

TEST_F(SimLinksTest, ACutStopsProgressAndFinallyBreaksTheConnection) {
  const Connection c = Flood(0, 1);
  world_.Cut(node(0), node(1));
  EXPECT_EQ(Share(c), 0);
  world_.HealAll();
  world_.RunFor(1s);
  EXPECT_NEAR(Share(c), 1, 0.02);
  world_.Cut(node(0), node(1));
  world_.RunFor(30s);
  EXPECT_FALSE(c.sender->Send(Frame("late", {})));
}

TEST_F(SimLinksTest, AReceiverThatDoesNotReadStallsTheFlow) {
  world_.mutable_config().socket_buffer_bytes = kFrameBytes;
  const Connection c = Flood(0, 1);
  world_.RunFor(2s);
  EXPECT_EQ(Share(c), 0);
  EXPECT_LT(world_.links().egress(node(0)).carried_bytes(), kFrameBytes * 11 / 10);
  ASSERT_TRUE(*RunTask(world_, node(1), c.receiver->Recv()));
  EXPECT_NEAR(Share(c), 1, 0.02);
}

TEST_F(SimLinksTest, LocalConnectionsUseNoLinkAndCountBytesToo) {
  EXPECT_FALSE(Connect(0, 1).sender->Local());
  const Connection c = Connect(0, 0);
  EXPECT_TRUE(c.sender->Local());
  EXPECT_LT(TimeToDeliver(c, Frame("", Buffer::Zeros(kFrameBytes))), 5ms);
  EXPECT_EQ(c.receiver->ReceivedBytes(), kFrameBytes);
}

TEST_F(SimLinksTest, DiskOperationsWaitForEachOther) {
  SimDisk& disk = node(0).disk();
  disk.device = {.bytes_per_s = 1'000'000, .sync_time = 20ms};
  EXPECT_EQ(disk.QueueAccess(100'000) / 1ms, 100);
  EXPECT_EQ(disk.QueueAccess(100'000) / 1ms, 200);
  EXPECT_EQ(disk.QueueSync(), 220ms);
  EXPECT_EQ(disk.QueueSync(), 220ms);
  world_.RunFor(210ms);
  EXPECT_EQ(disk.QueueSync(), 30ms);
}

TEST_F(SimLinksTest, AFileSliceAndTheFramesBehindItWaitForTheDisk) {
  const std::shared_ptr<File> file =
      std::move(RunTask(world_, node(0), node(0).fs().Open("/f", OpenMode::kCreate))->value());
  ASSERT_TRUE(*RunTask(world_, node(0), file->WriteAt(0, Buffer::Zeros(1000))));
  node(0).disk().device = {.bytes_per_s = 1000};
  const Connection c = Connect(0, 1);
  c.sender->Send(Frame("", FileSlice{.file = file, .size = 1000}));
  EXPECT_EQ(TimeToDeliver(c) / 100ms, 10);
}

}  // namespace
}  // namespace picket::sim
