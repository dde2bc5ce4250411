// A read waits for the staged changes that it has met, and for no others (I723).
#include "proto/objects.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class ReadsBesideSyncs : public Scene {
 protected:
  ReadsBesideSyncs() {
    EXPECT_TRUE(Do(fs_->Mkdir("/ann/old", true, 0755)));
    EXPECT_TRUE(Do(fs_->Mkdir("/bob", false, 0755)));
    ClosedFile(100, 3, "/bob/file");
    world_.RunFor(1s);
  }

  // The change stays staged until the scene ends.
  template <class T>
  void Stage(Task<T> change) {
    master().disk().faults.hung = true;
    EXPECT_TRUE(Waits(std::move(change)));
  }
  template <class T>
  bool Waits(Task<T> request) {
    const auto result = Spawn(std::move(request));
    world_.RunFor(200ms);
    return !result->value;
  }
  void TearDown() override {
    master().disk().faults.hung = false;
    world_.RunFor(5s);
  }
};

TEST_F(ReadsBesideSyncs, OtherFilesAreReadAtTheDurableRevision) {
  const uint64_t durable = Do(fs_->List("/bob", "", 0)).value().revision();
  Stage(fs_->Mkdir("/ann/new", false, 0755));
  EXPECT_FALSE(Waits(fs_->Stat("/bob/file")));
  EXPECT_FALSE(Waits(fs_->Stat("/bob/missing")));
  EXPECT_FALSE(Waits(fs_->GetXattrs("/bob/file")));
  EXPECT_FALSE(Waits(fs_->ReadFile("/bob/file", 100)));
  proto::ListKeysRequest keys;
  keys.set_path("/bob");
  EXPECT_FALSE(Waits(fs_->Ask<proto::ListKeysResponse>(proto::LIST_KEYS, keys)));
  EXPECT_EQ(Do(fs_->List("/bob", "", 0)).value().revision(), durable);
}

TEST_F(ReadsBesideSyncs, BothNamesOfARenameWait) {
  Stage(fs_->Rename("/bob", "/ann/bob", false));
  EXPECT_TRUE(Waits(fs_->Stat("/bob/file")));
  EXPECT_TRUE(Waits(fs_->Stat("/ann/bob/file")));
  EXPECT_TRUE(Waits(fs_->ReadFile("/ann/bob/file", 100)));
  EXPECT_TRUE(Waits(fs_->GetXattrs("/bob/file")));
  EXPECT_TRUE(Waits(fs_->List("/ann", "", 0)));
}

TEST_F(ReadsBesideSyncs, ANewSnapshotWaits) {
  proto::SnapshotRequest request;
  request.set_action(proto::SnapshotRequest::CREATE);
  request.set_path("/bob");
  request.set_name("s");
  Stage(fs_->Snapshot(request));
  EXPECT_TRUE(Waits(fs_->Stat("/bob/.snapshot/s/file")));
}

}  // namespace
}  // namespace picket::sim
