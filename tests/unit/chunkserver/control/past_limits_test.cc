// A chunkserver with more replicas than its pages hold, or with little free space.
#include "chunkserver/control/standby_reports.h"
#include "chunkserver/disk/replica_index.h"
#include "chunkserver/maintenance/scrubber.h"
#include "common/rpc/server.h"
#include "proto/disks.pb.h"
#include "proto/group.pb.h"
#include "tests/unit/chunkserver/clone_rig.h"
#include "tests/unit/chunkserver/disk_rig.h"

namespace picket::cs::past_limits_test {
namespace {

TEST(ClonePastLimits, NeedsSpaceOnlyForItsLength) {
  for (const size_t length : {1000, 500'000}) {
    clone_test::Rig rig(1, length);
    rig.SealedAt(clone_test::kSource, rig.content_);
    rig.c_.world.mutable_config().disk_capacity_bytes = kChunkSize / 2;
    rig.c_.world.RunFor(1s);
    const auto copied = rig.Clone(rig.Order());
    ASSERT_TRUE(copied) << copied.error().ToString();
    EXPECT_TRUE(rig.c_.Read(clone_test::kTarget, 0, clone_test::kMiB).value().bytes == rig.content_);
  }
}

TEST(IndexPastLimits, ResumesAfterAFullDiskAndAfterARestartThatFollowsAnError) {
  disk_test::Rig rig(1);
  Slot slot = rig.NewSlot();
  slot.state = ReplicaState::kSealed;
  slot.chunk = ChunkId(kChunk);
  std::shared_ptr<ReplicaIndex> index;
  const auto reopen = [&] {
    int entries = 0;
    index = std::make_shared<ReplicaIndex>(rig.node, "d", "c1");
    EXPECT_TRUE(rig.Run(index->Load([&](const Slot&, uint32_t) { return ++entries > 0; })).value());
    return entries;
  };
  const auto add = [&] {
    const uint32_t position = index->Add(slot);
    rig.world.RunFor(2 * ReplicaIndex::kWriteAfter);
    return position;
  };
  ASSERT_EQ(reopen(), 0);
  rig.node.disk().faults.full = true;
  add();
  rig.node.disk().faults.full = false;
  const uint32_t position = add();
  EXPECT_GE(reopen(), 1);
  rig.node.disk().faults.fail_writes = true;
  add();
  rig.node.disk().faults.fail_writes = false;
  EXPECT_TRUE(rig.Run(index->Remove(position)).value());
  EXPECT_EQ(reopen(), 0);
  add();
  EXPECT_EQ(reopen(), 1);
}

// The store of a stopped server, for filling it without requests.
class StorePastLimits : public testing::Test {
 protected:
  StorePastLimits() {
    node_.Crash(Node::Death::kProcess);
    node_.Start();
    EXPECT_TRUE(RunTask(c_.world, node_, state_.Open("data/server_state", c_.ids[0])).value());
    store_.emplace(node_, ReplicaStore::Options{.dir = "data", .cluster = c_.secret.cluster});
    EXPECT_TRUE(RunTask(c_.world, node_, store_->Open(&state_)).value());
  }
  // Replicas of one byte.
  void Fill(uint64_t count) {
    std::vector<Task<Status>> puts;
    for (uint64_t i = 1; i <= count; ++i) {
      WholeReplica whole;
      whole.slot.version = kFirst;
      whole.slot.generation = kSession;
      whole.slot.state = ReplicaState::kOpen;
      whole.slot.raised_in = state_.incarnation();
      whole.slot.instance = InstanceId(i);
      whole.slot.chunk_size = kChunkSize;
      whole.data = Buffer::Copy("x");
      whole.crcs = PieceCrcs(0, "x");
      whole.sync = true;
      puts.push_back(store_->Put(store_->FindOrAdd(ChunkId(kChunk + i)), std::move(whole)));
      if (i % 200 != 0 && i != count) continue;
      ASSERT_TRUE(RunTask(c_.world, node_, AllSucceed(&node_, std::exchange(puts, {}))).value());
    }
  }
  void Restart() {
    node_.Crash(Node::Death::kProcess);
    store_.reset();
    c_.Boot(0);
  }

  Cluster c_{1};
  Node& node_ = *c_.nodes[0];
  ServerState state_{node_};
  std::optional<ReplicaStore> store_;
};

TEST_F(StorePastLimits, DiskListsAndTheScrubberCoverEveryPage) {
  const uint64_t count = Scrubber::kPage + 100;
  Fill(count);
  Restart();
  proto::ManageDisksRequest request;
  *request.mutable_header() = c_.Header(0);
  const auto ask = [&] { return c_.Call<proto::ManageDisksResponse>(0, proto::MANAGE_DISKS, request).value(); };
  EXPECT_EQ(ask().disks(0).replica_count(), count);
  request.set_action(proto::ManageDisksRequest::CONTENT);
  request.set_path("data");
  for (const int size : {5000, 5000, 100}) {
    const auto page = ask();
    EXPECT_EQ(page.chunks_size(), size);
    EXPECT_EQ(page.more(), size == 5000);
    request.set_after(page.next());
  }
  c_.world.RunFor(Scrubber::kLookEvery + 1s);
  proto::ScrubReplicasRequest scrub;
  *scrub.mutable_header() = c_.Header(0);
  const auto status = c_.Call<proto::ScrubReplicasResponse>(0, proto::SCRUB_REPLICAS, scrub).value().status();
  EXPECT_EQ(status.pass_bytes() + status.left_bytes(), count) << status.ShortDebugString();
}

Task<Result<RpcReply>> AcceptStandbyReport() { co_return RpcReply(); }

TEST_F(StorePastLimits, AStandbyGetsEveryPageOfReplicasAndOfChanges) {
  const uint64_t count = 2200;
  Fill(count);
  std::set<uint64_t> known;
  c_.master.Start([](Env& env) { return std::make_unique<sim::Running<RpcServer>>(env); });
  RpcServer& standby = *c_.master.As<RpcServer>();
  standby.Handle(proto::STANDBY_REPORT, [&](const RpcRequest& request) {
    proto::StandbyReportRequest report;
    EXPECT_TRUE(report.ParseFromString(request.body));
    for (const auto& replica : report.replicas()) known.insert(replica.chunk());
    return AcceptStandbyReport();
  });
  const Endpoint address(c_.master.host(), 7401);
  EXPECT_TRUE(standby.Start(address));
  const Self self{};
  ChangeLog changes;
  StandbyReports reports(node_, self, c_.secret, *store_, changes, Endpoint(node_.host(), kPort), "rack");
  reports.ReportTo({address.ToString()});
  c_.world.RunFor(3s);
  EXPECT_EQ(known.size(), count);
  for (const uint64_t chunk : std::exchange(known, {})) changes.Changed(ChunkId(chunk));
  c_.world.RunFor(3s);
  EXPECT_EQ(known.size(), count);
  reports.ReportTo({});
  c_.world.RunFor(10s);
  c_.master.Crash(Node::Death::kProcess);
  Restart();
}

}  // namespace
}  // namespace picket::cs::past_limits_test
