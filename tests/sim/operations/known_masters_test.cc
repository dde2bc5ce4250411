// Clients and chunkservers learn and store the list of masters.
#include "common/rpc/known_masters.h"

#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

class MasterLists : public GroupScene {
 protected:
  static constexpr char kFile[] = "/known_masters";
  explicit MasterLists(bool form_group = true) : GroupScene({}, form_group) { RestartClient(); }

  // It is configured with the first master only.
  void RestartClient() {
    fs_.reset();
    me().Restart(Node::Death::kPower);
    EXPECT_TRUE(RunTask(world_, me(), KnownMasters::Install(me(), {AddressOf(member(0)), {kFile}}).Load()));
    fs_ = std::make_unique<FileSystem>(me(), FileSystemOptions{.master = AddressOf(member(0))});
    me().Spawn(RefreshMasters(&me(), &fs_->master().channel()));
  }
  MasterSet Stored() {
    world_.RunFor(1s);
    return MasterSet::Parse(me().disk().Contents(kFile).value_or("")).value_or(MasterSet());
  }
  std::vector<Endpoint> AllMasters() { return cluster_.master_endpoint().all(); }
};

class MasterListsFromSingle : public MasterLists {
 protected:
  MasterListsFromSingle() : MasterLists(/*form_group=*/false) {}
};

TEST_F(MasterListsFromSingle, AnIdleClientOutlivesTheFirstMasterAndItsOwnRestart) {
  EXPECT_EQ(MakeDirectory("/single"), Code::kOk);
  EXPECT_EQ(Stored(), MasterSet());
  Stop(0);
  ASSERT_TRUE(cluster_.CreateGroup(member(0)));
  Start(0);
  ASSERT_TRUE(AwaitEpochAfter(0));
  Rejoin(1);
  Rejoin(2);
  Settle();
  world_.RunFor(KnownMasters::kRefreshPeriod);
  EXPECT_EQ(Stored().masters, AllMasters());
  EXPECT_EQ(MasterSet::Parse(server(0).disk().Contents("/picket/known_masters").value()).value().masters, AllMasters());
  Stop(0, Node::Death::kPower);
  EXPECT_EQ(MakeDirectory("/running"), Code::kOk);
  RestartClient();
  EXPECT_TRUE(Exists("/running"));
}

TEST_F(MasterLists, OneOfAnEarlierTermOrAnotherClusterIsIgnored) {
  ASSERT_TRUE(Exists("/"));
  const MasterSet present = Stored();
  ASSERT_EQ(present.masters, AllMasters());
  const Endpoint other("node-99", 1);
  me().known_masters()->Learn({present.cluster, present.timeline, present.epoch - 1, {other}}, other);
  EXPECT_EQ(Stored(), present);
  me().known_masters()->Learn({"another", present.timeline, present.epoch + 1, {other}}, other);
  EXPECT_EQ(Stored(), present);
  me().known_masters()->Learn({present.cluster, present.timeline + 1, 1, {other}}, other);
  EXPECT_EQ(Stored().masters, std::vector{other}) << "a restored master outranks any epoch";
}

TEST_F(MasterLists, AStoredAddressOfAnotherClusterIsNotUsed) {
  const MasterSet earlier{.cluster = "another", .masters = AllMasters()};
  ASSERT_TRUE(Do(WriteFileAtomic(&me().fs(), kFile, earlier.Format())));
  Stop(0);
  RestartClient();
  EXPECT_EQ(MakeDirectory("/d"), Code::kUnavailable);
  Start(0);  // the configured address decides which cluster is meant
  EXPECT_EQ(MakeDirectory("/d"), Code::kOk);
  EXPECT_EQ(Stored().cluster, cluster_.secret().cluster);
}

TEST_F(MasterLists, RemovedMastersMakeRoomForNewOnes) {
  ASSERT_TRUE(Exists("/"));
  MasterSet set = Stored();
  for (uint16_t port = 1; port <= 100; ++port) {
    set.masters = {AddressOf(member(0)), {"node-99", port}};
    me().known_masters()->Learn(set, set.masters.front());
    ASSERT_TRUE(Exists("/"));
  }
  EXPECT_EQ(fs_->master().channel().Describe(), AddressOf(member(0)).ToString() + ",node-99:100");
}

TEST_F(MasterLists, ADamagedFileAndAFullDiskStopNothing) {
  ASSERT_TRUE(Do(WriteFileAtomic(&me().fs(), kFile, "masters = [\xff")));
  RestartClient();
  me().disk().faults.full = true;
  EXPECT_TRUE(Exists("/"));
  EXPECT_EQ(Stored().masters, AllMasters()) << "in the file's own block";
  EXPECT_THAT(me().disk().Files(), testing::ElementsAre(kFile));
  me().disk().faults.full = false;
  ASSERT_TRUE(Do(me().fs().Unlink(kFile)));
  RestartClient();
  me().disk().faults.full = true;
  EXPECT_TRUE(Exists("/"));
  EXPECT_THAT(me().disk().Files(), testing::IsEmpty());
  me().disk().faults.full = false;
  world_.RunFor(80s);
  EXPECT_EQ(Stored().masters, AllMasters());
}

}  // namespace
}  // namespace picket::sim
