// Coded chunks under the operator's commands, over racks, in safe mode and across a fail-over.
#include "proto/disks.pb.h"
#include "proto/fragments.pb.h"
#include "tests/sim/coding/repair_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;
using Admin = proto::ServerAdminRequest;

class CodedOperations : public FragmentScene {
 protected:
  CodedOperations() : FragmentScene(Servers(6)) {}

  void RestartMasterWithout(const std::vector<uint32_t>& indexes) {
    for (const uint32_t index : indexes) Destroy(HolderOf(index));
    cluster_.Stop(master());
    cluster_.Boot(&master());
    world_.RunFor(10s);
  }
};

// Servers 0, 3 and 6 are in one rack, and so on.
class CodedRacks : public FragmentScene {
 protected:
  CodedRacks() : FragmentScene(Shape()) {}
  static Cluster::Shape Shape() {
    Cluster::Shape shape = Servers(9);
    shape.racks = 3;
    return shape;
  }
};

class CodedTwoRacks : public FragmentScene {
 protected:
  CodedTwoRacks() : FragmentScene(Shape()) {}
  static Cluster::Shape Shape() {
    Cluster::Shape shape = Servers(6);
    shape.racks = 2;
    return shape;
  }
};

class CodedFailOver : public FragmentScene {
 protected:
  CodedFailOver() : FragmentScene(Shape()) {}
  static Cluster::Shape Shape() {
    Cluster::Shape shape = Servers(6);
    shape.masters = 3;
    return shape;
  }
  void FailOver() {
    Node* const old = &master();
    cluster_.Stop(*old);
    ASSERT_TRUE(world_.RunUntil([&] { return &master() != old && Cluster::RoleOf(master())->active(); }, 20s));
  }
};

// I386.
TEST_F(CodedOperations, DecommissioningCopiesTheFragmentWithoutDecoding) {
  CodedFile(kRs32, kBytes);
  const size_t leaving = HolderOf(0);
  Capture(proto::BUILD_FRAGMENT);
  LoseRequests(proto::CLONE_REPLICA, "");
  Administer(leaving, Admin::DECOMMISSION);
  ASSERT_TRUE(Eventually([&] { return MayStop(leaving); }, 2min));
  Destroy(leaving);
  EXPECT_TRUE(IsHealthy());
  EXPECT_THAT(TakeCaptured(proto::BUILD_FRAGMENT), IsEmpty());

  const size_t next = HolderOf(1);
  Administer(next, Admin::DECOMMISSION);
  world_.RunFor(30s);
  const proto::ServerAdminResponse::State state = Administer(next, Admin::SHOW);
  EXPECT_FALSE(state.may_stop());
  EXPECT_TRUE(state.too_few_servers());
  EXPECT_EQ(state.held_count(), 1U);
  EXPECT_EQ(state.held().at(0).path(), kFile);
}

TEST_F(CodedOperations, MaintenanceCopiesOnlyWhatKeepsOneMoreThanKAvailable) {
  CodedFile(kRs32, kBytes);
  const size_t first = HolderOf(0);
  const size_t second = HolderOf(1);
  Administer(first, Admin::MAINTAIN);
  ASSERT_TRUE(Eventually([&] { return MayStop(first); }, 10s));
  Destroy(first);
  world_.RunFor(2min);
  EXPECT_EQ(RepairStatus().clones_done(), 0U);

  Administer(second, Admin::MAINTAIN);
  ASSERT_TRUE(Eventually([&] { return MayStop(second); }, 1min));
  world_.RunFor(1min);
  EXPECT_EQ(RepairStatus().clones_done(), 1U);
}

TEST_F(CodedOperations, TheLastFragmentsKeepTheirDisksFromBeingRemoved) {
  CodedFile(kRs32, kBytes);
  LoseRequests(proto::BUILD_FRAGMENT, "", SIZE_MAX);
  const uint64_t id = cluster_.server_id(HolderOf(2)).value;
  const std::string disk = Do(fs_->admin().Disks({.server = id})).value().disks(0).path();
  const auto remove = [&] {
    const auto removed = Do(fs_->admin().Disks({.server = id, .action = DiskCommand::Action::kRemove, .path = disk}));
    return removed ? std::string() : removed.error().message;
  };
  // The server itself refuses to give up its only directory, but the master does not mind.
  EXPECT_THAT(remove(), testing::Not(HasSubstr(kFile)));
  Destroy(HolderOf(0));
  Destroy(HolderOf(1));
  world_.RunFor(1min);
  EXPECT_THAT(remove(), HasSubstr(kFile));
}

TEST_F(CodedOperations, SafeModeEndsAtOnceWhenAllFragmentsAreReported) {
  CodedFile(kRs32, kBytes);
  RestartMasterWithout({});
  EXPECT_EQ(SafeModeStatus().mode(), proto::SafeModeResponse::OFF);
}

// I387.
TEST_F(CodedOperations, SafeModeNeedsKFragments) {
  CodedFile(kRs32, kBytes);
  const size_t holder = HolderOf(0);
  RestartMasterWithout({0, 1, 2});
  world_.RunFor(2min);
  const proto::SafeModeResponse status = SafeModeStatus();
  EXPECT_EQ(status.mode(), proto::SafeModeResponse::STARTING);
  EXPECT_EQ(status.chunks(), 1U);
  EXPECT_EQ(status.reported(), 0U);
  EXPECT_EQ(status.missing().at(0).path(), kFile);
  Revive(holder);
  EXPECT_TRUE(Eventually([&] { return SafeModeStatus().mode() == proto::SafeModeResponse::OFF; }, 1min));
  EXPECT_TRUE(Eventually([&] { return Marks("fragment_rebuilt") == 1; }, 1min));
}

// I384.
TEST_F(CodedRacks, ARebuildKeepsTheRackRule) {
  CodedFile(kRs32, kBytes);
  EXPECT_EQ(MostInOneRack(), 2U);
  // The rack that has one fragment loses it, and for a while no server is left there.
  std::vector<size_t> in_rack(3);
  for (uint32_t index = 0; index < 5; ++index) ++in_rack[HolderOf(index) % 3];
  const auto rack = static_cast<size_t>(std::ranges::min_element(in_rack) - in_rack.begin());
  for (size_t i = rack; i < 9; i += 3) Destroy(i);
  ExpectFile(kBytes, kFile);
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_EQ(MostInOneRack(), 3U) << "any fragment is better than none";

  // A server without the old fragment returns first, so the rule is mended by a move.
  const proto::ChunkLocation chunk = Coded();
  const auto is_empty = [&](size_t i) {
    return std::ranges::none_of(chunk.coding().fragments(), [&](const proto::Coding::Fragment& fragment) {
      return std::ranges::count(OnDisks(ChunkId(fragment.id())), i) > 0;
    });
  };
  Revive(is_empty(rack) ? rack : rack + 3);
  EXPECT_TRUE(Eventually([&] { return IsHealthy() && MostInOneRack() == 2; }, 2min));
  EXPECT_EQ(Marks("fragment_rebuilt"), 1U);
}

TEST_F(CodedRacks, BalancingMovesFragmentsAndKeepsTheRackRule) {
  world_.mutable_config().disk_capacity_bytes = 1100 << 20;  // most of it is the reserve
  for (const size_t i : {3, 6, 7, 8}) Destroy(i);
  world_.RunFor(30s);
  const std::vector<std::string> paths = {"/cold/a", "/cold/b", "/cold/c"};
  for (const std::string& path : paths) CodedFile(kRs32, kBytes, path);
  for (const size_t i : {3, 6, 7, 8}) Revive(i);
  world_.RunFor(10s);
  Capture(proto::BUILD_FRAGMENT);
  proto::BalanceRequest request;
  request.set_action(proto::BalanceRequest::RUN);
  request.set_threshold(0.0005);
  proto::BalanceResponse last;
  ASSERT_TRUE(Eventually([&] { return (last = Do(fs_->admin().Balance(request)).value()).finished(); }));
  EXPECT_GE(last.moved(), 4U);
  EXPECT_THAT(TakeCaptured(proto::BUILD_FRAGMENT), IsEmpty());
  for (const std::string& path : paths) {
    EXPECT_TRUE(IsHealthy(path));
    EXPECT_EQ(MostInOneRack(path), 2U);
    ExpectFile(kBytes, path);
  }
}

// I384. Five fragments in two racks would not survive the loss of one, as the three replicas do.
TEST_F(CodedTwoRacks, NothingIsConvertedUntilTheRackRuleIsWaived) {
  PutFile(kBytes);
  proto::CodingPolicy policy = PolicyOf(kRs32);
  EXPECT_THAT(TrySetPolicy(policy).value().warning(), HasSubstr("at least 3 racks"));
  EXPECT_FALSE(AwaitCoded(kFile, 0, 2min));
  policy.set_ignore_racks(true);
  EXPECT_EQ(TrySetPolicy(policy).value().warning(), "");
  EXPECT_TRUE(AwaitHealthy());
}

// I388. No server completes its report to the new master. One is down, so the others must locate and decode.
TEST_F(CodedFailOver, DegradedReadsNeedNoFullReport) {
  CodedFile(kRs32, kBytes);
  world_.RunFor(10s);
  Destroy(HolderOf(0));
  for (size_t i = 0; i < 6; ++i) WithholdReports(i);
  Capture(proto::LOCATE_FRAGMENTS);
  FailOver();
  const Nanos begun = world_.now();
  ExpectFile(kBytes, kFile);
  EXPECT_LT(world_.now() - begun, 10s);
  EXPECT_THAT(TakeCaptured(proto::LOCATE_FRAGMENTS), testing::Not(IsEmpty()));
}

TEST_F(CodedFailOver, TheNextMasterFinishesTheRebuildAndTheCleanUp) {
  const ChunkId chunk = JustCoded();
  Destroy(HolderOf(0));
  FailOver();
  EXPECT_EQ(OnDisks(chunk).size(), 3U);
  EXPECT_TRUE(AwaitHealthy());
  ExpectFile(kBytes, kFile);
}

}  // namespace
}  // namespace picket::sim
