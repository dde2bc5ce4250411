// What a mount that lists or uses a directory costs the clients that change it.
#include <fmt/format.h>

#include "proto/name_leases.pb.h"
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

class MountBesideChanges : public MountScene {
 protected:
  static constexpr int kFiles = 40;
  static constexpr Nanos kNoWait = 25ms;

  MountBesideChanges() {
    world_.RunFor(2s);
    for (const auto method : {proto::STAT, proto::LIST, proto::NAME_LEASE}) Capture(method);
  }
  mount::NodeId MakeDirectory(const std::string& name, int files) {
    EXPECT_TRUE(Do(fs_->Mkdir("/m/" + name, false, 0777)));
    for (int i = 0; i < files; ++i) EXPECT_TRUE(Do(fs_->WriteFile(fmt::format("/m/{}/{}", name, i), Buffer(), {})));
    return Must(b_, b_->Resolve({}, name));
  }
  // Returns for how many files the kernel has got a node.
  int List(mount::NodeId directory) {
    const mount::HandleId handle = Must(b_, b_.mount().OpenDirectory({}, directory));
    const auto all = [](const std::string&) { return true; };
    int entered = 0;
    for (const auto& listed : Must(b_, b_.mount().ReadDirectory({}, handle, 2, true, all))) {
      if (listed.entry.node == 0) continue;
      b_->Remember(directory, listed.name, listed.entry);
      ++entered;
    }
    b_.mount().ReleaseDirectory(handle);
    return entered;
  }
  // Returns how long it took.
  Nanos Rename(const std::string& directory, int file) {
    const Nanos begun = world_.now();
    const std::string path = fmt::format("/m/{}/{}", directory, file);
    EXPECT_TRUE(Do(fs_->Rename(path, path + "x", false)));
    return world_.now() - begun;
  }
  size_t Questions() { return TakeCaptured(proto::STAT).size() + TakeCaptured(proto::LIST).size(); }
};

TEST_F(MountBesideChanges, AListingOfNamesCostsRenamesOneRecallAndNoWait) {
  const mount::NodeId directory = MakeDirectory("d", kFiles);
  List(directory);
  EXPECT_EQ(Try(b_, b_->Resolve({}, "d/missing")), "NOT_FOUND");
  EXPECT_EQ(List(directory), 0);
  EXPECT_LT(Rename("d", 0), kNoWait);
  List(directory);
  TakeCaptured(proto::NAME_LEASE);
  for (int i = 1; i < kFiles; ++i) Rename("d", i);
  EXPECT_LE(TakeCaptured(proto::NAME_LEASE).size(), 3U);
}

TEST_F(MountBesideChanges, AListingBringsItsFilesWhileLookupsFollowListings) {
  const mount::NodeId directory = MakeDirectory("d", kFiles);
  List(directory);
  Must(b_, b_->Resolve({}, "d/0"));
  EXPECT_EQ(List(directory), kFiles);
  EXPECT_GT(b_->TimeOf(directory, "1"), 0ns);
  world_.RunFor(11s);
  EXPECT_EQ(List(directory), 0);
}

TEST_F(MountBesideChanges, LookupsAfterTheListingOfABusyDirectoryTakeFewRequests) {
  const mount::NodeId directory = MakeDirectory("d", kFiles);
  List(directory);
  Rename("d", 0);
  List(directory);
  Questions();
  for (int i = 1; i < kFiles; ++i) Must(b_, b_->Resolve({}, fmt::format("d/{}", i)));
  EXPECT_LE(Questions(), 10U);
}

TEST_F(MountBesideChanges, UnusedBriefPromisesAreGivenUpAfterAFewRecalls) {
  const mount::NodeId directory = MakeDirectory("d", kFiles);
  List(directory);
  Must(b_, b_->Resolve({}, "d/0"));
  Rename("d", 0);
  ASSERT_EQ(List(directory), kFiles);
  world_.RunFor(50ms);
  TakeCaptured(proto::NAME_LEASE);
  for (int i = 1; i < kFiles; ++i) Rename("d", i);
  EXPECT_THAT(TakeCaptured(proto::NAME_LEASE).size(), testing::AllOf(testing::Ge(8U), testing::Le(11U)));
  for (int i = 0; i < kFiles; ++i) EXPECT_EQ(Try(b_, b_.mount().Lookup({}, directory, std::to_string(i))), "NOT_FOUND");
}

TEST_F(MountBesideChanges, ARenameDoesNotWaitForTheInvalidationOfANameThatHasNoTime) {
  const mount::NodeId directory = MakeDirectory("d", 2);
  List(directory);
  Rename("d", 0);
  world_.RunFor(200ms);
  Must(b_, b_->Resolve({}, "d/1"));
  b_->invalidations_wait = true;
  EXPECT_LT(Rename("d", 1), kNoWait);
  EXPECT_EQ(Try(b_, b_->Resolve({}, "d/1")), "NOT_FOUND");
}

TEST_F(MountBesideChanges, AnHonestMountKeepsItsPromisesThroughManyRecalls) {
  constexpr int kDirectories = 60;
  MakeDirectory("quiet", 1);
  for (int i = 0; i < kDirectories; ++i) MakeDirectory(std::to_string(i), 1);
  Must(b_, b_->Resolve({}, "quiet/0"));
  Nanos waited{};
  for (int i = 0; i < kDirectories; ++i) {
    world_.RunFor(50ms);
    Must(b_, b_->Resolve({}, fmt::format("{}/0", i)));
    waited += Rename(std::to_string(i), 0);
  }
  EXPECT_THAT(waited, testing::AllOf(testing::Gt(1500ms), testing::Lt(3s)));
  Must(b_, b_->Resolve({}, "quiet/0"));
  Questions();
  world_.RunFor(200ms);
  const mount::NodeId quiet = Must(b_, b_->Resolve({}, "quiet"));
  Must(b_, b_->Resolve({}, "quiet/0"));
  EXPECT_EQ(Questions(), 0U);
  EXPECT_EQ(b_->TimeOf(quiet, "0"), 0ns);

  world_.RunFor(1min);
  for (int i = 0; i < 2; ++i) {
    world_.RunFor(200ms);
    Must(b_, b_->Resolve({}, "quiet/0"));
  }
  EXPECT_GT(b_->TimeOf(quiet, "0"), 0ns);
}

}  // namespace
}  // namespace picket::sim
