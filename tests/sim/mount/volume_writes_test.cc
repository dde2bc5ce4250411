// The sessions of a volume's sole writer, what its syncs store, and its count of the size (I1005).
#include "tests/sim/mount/volume_scene.h"

namespace picket::sim {
namespace {

using mount::kRootNode;

class VolumeWrites : public VolumeMountScene {
 protected:
  static constexpr const char* kFull = "QUOTA_EXCEEDED";

  static Task<bool> ForgetAll(mount::Mount* mount, mount::NodeId node) {
    mount->Forget(node, UINT64_MAX);
    co_return true;
  }
  uint64_t Free() { return Must(holder_, mounted().StatFileSystem({})).free_bytes; }
  Task<Status> Allocate(const mount::Created& file, uint64_t length) {
    return mounted().Allocate({.pid = kPid}, file.opened.handle, 0, length);
  }
  // `shortage` begins or ends it.
  void ExpectSyncWaits(const std::function<void(bool)>& shortage) {
    const std::string bytes = Pattern(1, kMiB + 1000);
    const mount::Created file = Create("f");
    shortage(true);
    Must(holder_, WriteAt(file, 0, bytes));
    const auto syncing = Begin(holder_, Sync(file));
    world_.RunFor(3min);
    EXPECT_FALSE(syncing->value);
    shortage(false);
    EXPECT_EQ(Outcome(Await(syncing)), "ok");
    TakeOver();
    EXPECT_TRUE(Content("f") == bytes);
  }
};

TEST_F(VolumeWrites, ASyncWaitsForFullDisks) {
  ExpectSyncWaits([this](bool full) {
    for (Node* server : cluster_.servers()) server->disk().faults.full = full;
  });
}

TEST_F(VolumeWrites, ASyncWaitsForAReadOnlyMaster) {
  ExpectSyncWaits([this](bool read_only) {
    ASSERT_TRUE(
        Do(fs_->admin().SetSafeMode(read_only ? proto::SafeModeRequest::ENTER : proto::SafeModeRequest::LEAVE)));
  });
}

TEST_F(VolumeWrites, ACloseWaitsForFullDisks) {
  const mount::Created file = Create("f");
  for (Node* server : cluster_.servers()) server->disk().faults.full = true;
  Must(holder_, WriteAt(file, 0, "bytes"));
  const auto closing = Begin(holder_, host().Close(file.opened.handle));
  world_.RunFor(3min);
  EXPECT_FALSE(closing->value);
  for (Node* server : cluster_.servers()) server->disk().faults.full = false;
  EXPECT_EQ(Outcome(Await(closing)), "ok");
  TakeOver();
  EXPECT_EQ(Content("f"), "bytes");
}

TEST_F(VolumeWrites, ASyncStoresAHoleAtTheEnd) {
  const mount::Created file = Create("f");
  Must(holder_, WriteAt(file, 0, "head"));
  Resize(file, 10 * kMiB);
  EXPECT_EQ(Try(holder_, Sync(file)), "ok");
  TakeOver();
  EXPECT_TRUE(Content("f") == "head" + std::string(10 * kMiB - 4, '\0'));
}

TEST_F(VolumeWrites, AModeDoesNotWaitForTheGrowthOfAnUnwrittenFile) {
  const mount::Created file = Create("f");
  Resize(file, 4000);
  Must(holder_, mounted().SetAttributes({.pid = kPid}, file.entry.node, {.mode = 0777}));
  TakeOver();
  EXPECT_EQ(AttributesAt("f").mode & 0777, 0777U);
}

TEST_F(VolumeWrites, SessionsAreBoundedAndEndWhenIdle) {
  constexpr uint64_t kBound = 256;
  constexpr int kFiles = 300;
  for (int i = 0; i < kFiles; ++i) Must(holder_, WriteAt(Create(std::to_string(i)), 0, "bytes"));
  world_.RunFor(2s);
  EXPECT_LE(mounted().counters().write_sessions, kBound);
  Must(holder_, WriteAt(Create("last"), 0, "bytes"));
  world_.RunFor(2s);
  EXPECT_GE(mounted().counters().write_sessions, 1U);
  world_.RunFor(kBeyondIdle);
  EXPECT_EQ(mounted().counters().write_sessions, 0U);
  EXPECT_EQ(Ask(proto::VolumeRequest::GET).used(), 5U * (kFiles + 1));
}

TEST_F(VolumeWrites, AChunkThatIsWrittenAgainAfterItsSealCountsOnce) {
  const mount::Created other = Create("other");
  const mount::Created file = Create("f");
  Must(holder_, WriteAt(file, 0, Pattern(1, 2 * kMiB + 1)));
  Must(holder_, Sync(file));
  Must(holder_, WriteAt(file, 0, "again"));
  EXPECT_EQ(Free(), 2 * kMiB - 1);
  EXPECT_EQ(Try(holder_, WriteAt(other, 0, Pattern(2, 2 * kMiB - 1))), "ok");
  EXPECT_EQ(Free(), 0U);
  EXPECT_EQ(Try(holder_, WriteAt(other, 2 * kMiB - 1, "x")), kFull);
}

TEST_F(VolumeWrites, AChunkThatASnapshotHasJustSealedCountsOnce) {
  const mount::Created file = Create("f");
  // The first sync puts the chunk whole, and the second leaves it open.
  for (const uint64_t length : {uint64_t{1000}, kMiB / 2}) {
    Must(holder_, WriteAt(file, 0, Pattern(1, length)));
    Must(holder_, Sync(file));
  }
  ASSERT_EQ(Free(), kVolumeBytes - kMiB / 2);
  proto::SnapshotRequest request;
  request.set_action(proto::SnapshotRequest::CREATE);
  request.set_path(VolumeDataPath("v"));
  ASSERT_TRUE(Do(fs_->Snapshot(request)));
  EXPECT_EQ(Try(holder_, Allocate(Create("other"), kVolumeBytes - kMiB / 2)), "ok");
  EXPECT_EQ(Try(holder_, WriteAt(file, kMiB / 2, "x")), kFull);
}

TEST_F(VolumeWrites, ACutKeepsTheRoomThatWasReservedBelowIt) {
  constexpr uint64_t kKept = 700'000;
  const mount::Created file = Create("f");
  Must(holder_, WriteAt(file, 0, "head"));
  Must(holder_, Sync(file));
  Must(holder_, Allocate(file, 900'000));
  Resize(file, kKept);
  world_.RunFor(kBeyondIdle);
  EXPECT_EQ(Free(), kVolumeBytes - kKept);
  Must(holder_, Allocate(Create("rest"), Free()));
  EXPECT_EQ(Try(holder_, WriteAt(file, kKept - 4, "tail")), "ok");
}

TEST_F(VolumeWrites, TheRenameOfAForgottenDirectoryStoresItsFiles) {
  MakeDirectory("new");
  Must(holder_, WriteAt(Create("new/f"), 0, "bytes"));
  const mount::NodeId directory = Must(holder_, host().Lookup("new")).node;
  ASSERT_TRUE(On(holder_, ForgetAll(&mounted(), directory)));
  Must(holder_, host().Lookup("new"));
  Must(holder_, mounted().Rename({}, kRootNode, "new", kRootNode, "final", /*no_replace=*/false));
  TakeOver();
  EXPECT_EQ(Content("final/f"), "bytes");
}

}  // namespace
}  // namespace picket::sim
