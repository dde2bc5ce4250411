// The rebuilding of fragments, and the end of whole replicas and of fragments.
#include "proto/fragments.pb.h"
#include "proto/scrub.pb.h"
#include "tests/sim/coding/repair_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

class FragmentRepair : public FragmentScene {
 protected:
  FragmentRepair() : FragmentScene(Shape()) {}
  static Cluster::Shape Shape() {
    Cluster::Shape shape = Servers(7);
    shape.master.repair_max_clones = 1;
    return shape;
  }
};

// Every server has a fragment, so there is no spare one.
class FragmentsOnEveryServer : public FragmentScene {
 protected:
  FragmentsOnEveryServer() : FragmentScene(Shape()) {}
  static Cluster::Shape Shape() {
    Cluster::Shape shape = Servers(5);
    shape.master.token_key_rotation = 2min;
    return shape;
  }
};

class FragmentOrphans : public FragmentScene {
 protected:
  FragmentOrphans() : FragmentScene(Shape()) {}
  static Cluster::Shape Shape() {
    Cluster::Shape shape = Servers(5);
    shape.master.stale_interval = shape.master.orphan_grace = 1s;
    return shape;
  }
  size_t SealedReplicas() {
    size_t sealed = 0;
    for (size_t i = 0; i < 5; ++i) {
      for (const auto& [id, replica] : cluster_.ReplicasOf(i))
        sealed += replica.slot.state == cs::ReplicaState::kSealed;
    }
    return sealed;
  }
};

TEST_F(FragmentOrphans, ThoseOfARunningConversionStayAndThoseOfAFailedOneGo) {
  PutFile(kBytes);
  LoseAnswers(proto::BUILD_FRAGMENT, server(0).name(), SIZE_MAX);
  SetPolicy(kRs32);
  ASSERT_TRUE(Arrives(proto::BUILD_FRAGMENT, 5min));
  EXPECT_FALSE(Arrives(proto::DELETE_REPLICA, 15s));
  EXPECT_EQ(SealedReplicas(), 3U + 5U);
  ASSERT_TRUE(Arrives(proto::DELETE_REPLICA, 2min));
  ASSERT_FALSE(IsCoded());
  NothingIsLostAnyMore();
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_TRUE(Eventually([&] { return SealedReplicas() == 5; }, 2min));
  ExpectFile(kBytes, kFile);
}

TEST_F(FragmentRepair, ReleasedClientsSeeReplicasOfTheWholeChunk) {
  CodedFile(kRs32, kBytes);
  const proto::ChunkLocation chunk = Coded();
  ASSERT_EQ(chunk.replicas_size(), 5);
  for (const proto::ReplicaLocation& replica : chunk.replicas()) {
    EXPECT_TRUE(replica.readable());
    EXPECT_EQ(replica.version(), chunk.version());
    EXPECT_EQ(replica.length(), kBytes);
    EXPECT_EQ(ChunkId(replica.fragment()), FragmentId(chunk, replica.fragment_index()));
  }
  EXPECT_EQ(CountedEntries(), 3U);
  LoseRequests(proto::BUILD_FRAGMENT, "", SIZE_MAX);
  Destroy(HolderOf(0));
  EXPECT_TRUE(Eventually([&] { return CountedEntries() == 2; }, 1min));
}

TEST_F(FragmentRepair, LostFragmentsAreRebuiltUnderTheirIds) {
  const ChunkId chunk = CodedFile(kRs32, kBytes);
  const std::string coding = Coded().coding().SerializeAsString();
  Destroy(HolderOf(1));
  Destroy(HolderOf(3));
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_EQ(Marks("fragment_rebuilt"), 2U);
  EXPECT_EQ(Coded().coding().SerializeAsString(), coding);
  EXPECT_THAT(OnDisks(chunk), IsEmpty());
  // Now the file cannot be read without both.
  Destroy(HolderOf(0));
  Destroy(HolderOf(4));
  ExpectFile(kBytes, kFile);
}

TEST_F(FragmentRepair, AFragmentThatComesBackIsExcess) {
  CodedFile(kRs32, kBytes);
  const size_t holder = HolderOf(2);
  Destroy(holder);
  ASSERT_TRUE(AwaitHealthy());
  const ChunkId fragment = FragmentId(Coded(), 2);
  ASSERT_THAT(OnDisks(fragment), SizeIs(2));
  Revive(holder);
  EXPECT_TRUE(Eventually([&] { return OnDisks(fragment).size() == 1; }, 1min));
  world_.RunFor(1min);
  EXPECT_TRUE(IsHealthy());
}

// I382. There are five replicas of fragments, but only four fragments.
TEST_F(FragmentRepair, ASecondCopyIsNoSubstituteForALostFragment) {
  CodedFile(kRs32, kBytes);
  const size_t first = HolderOf(0);
  Destroy(first);
  ASSERT_TRUE(AwaitHealthy());
  Destroy(HolderOf(1));
  cluster_.Stop(master());
  cluster_.Boot(&master());
  Revive(first);
  EXPECT_TRUE(AwaitHealthy(kFile, 0, 3min));
  ExpectFile(kBytes, kFile);
}

TEST_F(FragmentRepair, ARebuildIsCancelledWhenTheFragmentIsBack) {
  CodedFile(kRs32, kBytes);
  const size_t holder = HolderOf(0);
  LoseRequests(proto::BUILD_FRAGMENT, "", SIZE_MAX);
  Destroy(holder);
  ASSERT_TRUE(Arrives(proto::BUILD_FRAGMENT, 2min));
  Revive(holder);
  ASSERT_TRUE(Arrives(proto::CANCEL_CLONE, 10s));
  proto::CancelCloneRequest cancel;
  ASSERT_TRUE(cancel.ParseFromString(TakeCaptured(proto::CANCEL_CLONE).at(0).body));
  EXPECT_EQ(ChunkId(cancel.chunk()), FragmentId(Coded(), 0));
}

TEST_F(FragmentRepair, AFailedRebuildIsTriedElsewhere) {
  CodedFile(kRs32, kBytes);
  Capture(proto::BUILD_FRAGMENT);
  LoseRequests(proto::BUILD_FRAGMENT, "");
  Destroy(HolderOf(0));
  ASSERT_TRUE(AwaitHealthy());
  const std::vector<Captured> commands = TakeCaptured(proto::BUILD_FRAGMENT);
  ASSERT_THAT(commands, SizeIs(2));
  EXPECT_NE(commands[0].to, commands[1].to);
}

TEST_F(FragmentRepair, TheChunkThatSurvivesTheFewestLossesGoesFirst) {
  ASSERT_TRUE(Do(fs_->Mkdir("/small", false, 0755)));
  CodedFile(kRs32, kBytes);
  const ChunkId weakest = CodedFile(kRs21, 2 * kMiB, "/small/f");
  std::vector<size_t> of_both;
  for (uint32_t index = 0; index < 5; ++index) {
    for (uint32_t other = 0; other < 3; ++other) {
      if (HolderOf(index) == HolderOf(other, "/small/f")) of_both.push_back(HolderOf(index));
    }
  }
  Capture(proto::BUILD_FRAGMENT);
  Destroy(of_both.at(0));
  ASSERT_TRUE(AwaitHealthy() && AwaitHealthy("/small/f"));
  proto::BuildFragmentRequest first;
  ASSERT_TRUE(first.ParseFromString(TakeCaptured(proto::BUILD_FRAGMENT).at(0).body));
  EXPECT_EQ(ChunkId(first.of().chunk()), weakest);
}

// I383. A server in maintenance may be stopped at any moment.
TEST_F(FragmentRepair, WholeReplicasStayUntilEveryFragmentIsAvailable) {
  const ChunkId chunk = JustCoded();
  Administer(HolderOf(1), proto::ServerAdminRequest::MAINTAIN);
  world_.RunFor(1min);
  EXPECT_THAT(OnDisks(chunk), SizeIs(3));
  Administer(HolderOf(1), proto::ServerAdminRequest::RECOMMISSION);
  EXPECT_TRUE(AwaitHealthy(kFile, 0, 15s));
}

TEST_F(FragmentRepair, WholeReplicasRebuildMoreThanMLostFragments) {
  const ChunkId chunk = JustCoded();
  const proto::ChunkLocation coded = Coded();
  // Safe mode keeps the whole replicas until the damage is known.
  ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::ENTER)));
  for (uint32_t index = 0; index < 3; ++index) Corrupt(HolderOf(index), FragmentId(coded, index), 100'000);
  proto::ScrubRequest scrub;
  scrub.set_now(true);
  ASSERT_TRUE(Do(fs_->admin().Scrub(scrub)));
  ASSERT_TRUE(Eventually([&] { return CountedEntries() == 2; }));
  world_.RunFor(1min);
  ExpectFile(kBytes, kFile);
  ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::LEAVE)));
  Capture(proto::CLONE_REPLICA);
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_EQ(Marks("fragment_rebuilt"), 3U);
  EXPECT_THAT(TakeCaptured(proto::CLONE_REPLICA), IsEmpty());
  EXPECT_THAT(OnDisks(chunk), IsEmpty());
  ExpectFile(kBytes, kFile);
}

TEST_F(FragmentRepair, FragmentsGoWithTheFileThoughAWholeReplicaIsOnADeadServer) {
  const ChunkId chunk = JustCoded();
  const proto::ChunkLocation coded = Coded();
  const size_t dead = OnDisks(chunk).at(0);
  Destroy(dead);
  ASSERT_TRUE(Do(fs_->Remove(kFile, false, true)));
  const auto left_on_others = [&](size_t other) {
    return std::ranges::any_of(coded.coding().fragments(), [&](const proto::Coding::Fragment& fragment) {
      return std::ranges::any_of(OnDisks(ChunkId(fragment.id())), [other](size_t i) { return i != other; });
    });
  };
  EXPECT_TRUE(Eventually([&] { return !left_on_others(dead); }, 2min));
  EXPECT_EQ(Marks("fragment_rebuilt"), 0U);
  Revive(dead);
  EXPECT_TRUE(Eventually([&] { return !left_on_others(SIZE_MAX) && OnDisks(chunk).empty(); }, 3min));
}

TEST_F(FragmentsOnEveryServer, ACorruptFragmentIsRebuiltInPlace) {
  CodedFile(kRs32, kBytes);
  const size_t holder = HolderOf(4);
  const ChunkId fragment = FragmentId(Coded(), 4);
  const std::string bytes = Bytes(holder, fragment);
  Corrupt(holder, fragment, 100'000);
  proto::ScrubRequest scrub;
  scrub.set_server(cluster_.server_id(holder).value);
  scrub.set_now(true);
  ASSERT_TRUE(Do(fs_->admin().Scrub(scrub)));
  ASSERT_TRUE(Eventually([&] { return Marks("fragment_rebuilt") == 1; }));
  EXPECT_EQ(Marks("repair_in_place"), 1U);
  EXPECT_TRUE(Bytes(holder, fragment) == bytes);
  scrub.set_now(false);
  EXPECT_EQ(Do(fs_->admin().Scrub(scrub))->servers(0).status().findings().at(0).path(), kFile);
}

TEST_F(FragmentsOnEveryServer, ALostServerBlocksRepairUntilOneIsAdded) {
  CodedFile(kRs32, kBytes);
  const size_t holder = HolderOf(0);
  Destroy(holder);
  ASSERT_TRUE(Eventually([&] { return RepairStatus().blocked_count() == 1; }, 2min));
  EXPECT_EQ(RepairStatus().blocked(0).path(), kFile);
  EXPECT_THAT(RepairStatus().blocked(0).reason(), HasSubstr("4 of 5 fragments"));
  ExpectFile(kBytes, kFile);
  Revive(holder);
  EXPECT_TRUE(Eventually([&] { return RepairStatus().blocked_count() == 0; }, 20s));
}

// I385.
TEST_F(FragmentsOnEveryServer, QuarantineKeepsWholeReplicasWhileAFragmentIsLost) {
  const size_t whole = OnDisks(JustCoded()).at(0);
  ASSERT_TRUE(AwaitHealthy());
  const size_t lost = (whole + 1) % 5;
  Destroy(lost);
  world_.RunFor(1min);
  const auto refused = Quarantine(whole, proto::QuarantineRequest::PURGE).entries().at(0);
  EXPECT_THAT(refused.refused(), HasSubstr("4 of 5 fragments"));
  EXPECT_FALSE(refused.last_hope());
  SkipTime(25h);
  world_.RunFor(11min);
  EXPECT_EQ(Quarantined(whole), 1U);
  Revive(lost);
  EXPECT_TRUE(Eventually([&] { return Quarantined(whole) == 0; }));
}

TEST_F(FragmentsOnEveryServer, TheTombstonesOfWholeReplicasGoAndTheFenceStays) {
  Capture(proto::CREATE_REPLICA);
  const ChunkId chunk = PutFile(kBytes);
  const Captured create = TakeCaptured(proto::CREATE_REPLICA).at(0);
  SetPolicy(kRs32);
  ASSERT_TRUE(AwaitHealthy());
  ASSERT_EQ(CodeOf(SendAgain(create)), Code::kStaleVersion);
  world_.RunFor(70min);  // the keys retire, and an hour later old commands are refused
  EXPECT_FALSE(cluster_.ReplicasOf(IndexOf(create.to)).contains(chunk));
  EXPECT_EQ(CodeOf(SendAgain(create)), Code::kSuperseded);
  ExpectFile(kBytes, kFile);
}

}  // namespace
}  // namespace picket::sim
