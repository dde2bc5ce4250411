// The master's disk fills, and empties: nothing is lost, nothing half happens, and it goes on by itself.
#include "master/metadata/txn/metadata_room.h"

#include "common/env/one_shot.h"
#include "master/metadata/metadata.h"
#include "tests/support/test_duty.h"
#include "tests/unit/master/store_world.h"

namespace picket::test {
namespace {

constexpr uint64_t kReserve = 16 << 20;

struct RoomProcess {
  explicit RoomProcess(Env& env)
      : store(env, MetaStore::Options{"meta", 1 << 20}),
        metadata(env, {.disk_reserve = kReserve}, store, secret, "meta") {}
  MetaStore store;
  ClusterSecret secret;
  Metadata metadata;
  Serving& serving = metadata.serving;
  MetadataRoom& room = metadata.room;
};

class MetadataRoomTest : public ::testing::Test {
 protected:
  static sim::Config SmallDisk() {
    sim::Config config;
    config.disk_capacity_bytes = 64 << 20;
    return config;
  }
  MetadataRoomTest() {
    w.MustOpen();
    w.process().metadata.AddTasks();
    w.process().metadata.tasks.Start();
    w.world.RunFor(1s);
  }
  // Somebody else's file, which leaves that much room.
  void LeaveFree(uint64_t bytes) {
    auto file = w.node.disk().Open("others", OpenMode::kCreate);
    ASSERT_TRUE(file && w.node.disk().Truncate(**file, 0));
    ASSERT_TRUE(w.node.disk().Reserve(**file, w.node.disk().Space().free_bytes - bytes));
    w.world.RunFor(2 * MetadataRoom::kInterval);
  }
  Code Committed(std::string key) {
    auto committed = w.Commit(One(std::move(key), std::string(5000, 'v')));
    return !committed ? Code::kInternal : *committed ? Code::kOk : committed->error().code;
  }

  StoreWorldOf<RoomProcess> w{SmallDisk()};
};

TEST_F(MetadataRoomTest, BelowTheReserveNothingIsBegunAndWhatHadBegunEnds) {
  EXPECT_TRUE(w.store().CheckWritable());
  LeaveFree(kReserve - (1 << 20));
  const Status refused = w.store().CheckWritable();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kReadOnly);
  EXPECT_TRUE(refused.error().message.contains("the master's disk is full")) << refused.error().message;
  EXPECT_TRUE(w.process().serving.quiet());
  EXPECT_FALSE(w.store().failed());
  EXPECT_EQ(Committed("begun"), Code::kOk);

  // Not at the first byte more: it would be full again at once.
  LeaveFree(kReserve + (1 << 20));
  EXPECT_FALSE(w.store().CheckWritable());
  LeaveFree(2 * kReserve);
  EXPECT_TRUE(w.store().CheckWritable());
  EXPECT_FALSE(w.process().serving.quiet());
}

TEST_F(MetadataRoomTest, AWriteWithoutRoomHasNotHappenedAndTheStoreGoesOnWithoutARestart) {
  ASSERT_EQ(Committed("before"), Code::kOk);
  const uint64_t revision = w.store().durable_revision();
  int read_anew = 0;
  w.store().OnFailure([&] { ++read_anew; });
  w.node.disk().faults.full = true;
  EXPECT_EQ(Committed("lost"), Code::kReadOnly);
  EXPECT_EQ(read_anew, 1);
  EXPECT_TRUE(w.store().out_of_room());
  EXPECT_FALSE(w.store().failed());
  w.world.RunFor(5s);
  EXPECT_EQ(Committed("refused"), Code::kReadOnly);
  EXPECT_TRUE(w.store().Get("before")->has_value());

  w.node.disk().faults.full = false;
  ASSERT_TRUE(w.world.RunUntil([&] { return w.store().CheckWritable().has_value(); }, 5s));
  EXPECT_EQ(read_anew, 2);
  EXPECT_EQ(w.store().durable_revision(), revision);
  EXPECT_FALSE(w.store().Get("lost")->has_value());
  EXPECT_EQ(Committed("after"), Code::kOk);
  w.Restart();
  EXPECT_TRUE(w.store().Get("before")->has_value());
  EXPECT_TRUE(w.store().Get("after")->has_value());
  EXPECT_FALSE(w.store().Get("lost")->has_value());
  EXPECT_EQ(w.store().epoch().number, 2u);
}

// Writers that never stop, a disk that is full again and again, and a loss of power at the end.
TEST_F(MetadataRoomTest, WhatWasAcknowledgedOutlivesAnyNumberOfFullDisks) {
  struct Writer {
    static Task<> Run(Env* env, MetaStore* store, int* next, std::vector<int>* acknowledged) {
      for (;;) {
        co_await env->Sleep(1ms);
        const int i = (*next)++;
        auto committed = co_await TestDuty::Of(*store).Commit(One("k" + std::to_string(i), std::string(3000, 'x')));
        if (committed) acknowledged->push_back(i);
      }
    }
  };
  int next = 0;
  std::vector<int> acknowledged;
  for (int i = 0; i < 3; ++i) w.node.Spawn(Writer::Run(&w.node, &w.store(), &next, &acknowledged));
  for (int round = 0; round < 6; ++round) {
    const size_t before = acknowledged.size();
    w.world.RunFor(100ms);
    EXPECT_GT(acknowledged.size(), before) << "round " << round;
    w.node.disk().faults.full = true;
    ASSERT_TRUE(w.world.RunUntil([&] { return w.store().out_of_room(); }, 5s));
    w.world.RunFor(1500ms);
    w.node.disk().faults.full = false;
    ASSERT_TRUE(w.world.RunUntil([&] { return w.store().CheckWritable().has_value(); }, 10s));
  }
  w.Restart();
  for (const int i : acknowledged) EXPECT_TRUE(w.store().Get("k" + std::to_string(i))->has_value()) << i;
}

}  // namespace
}  // namespace picket::test
