// The prefixes of another user's unfinished upload do not keep a mount from deleting a tree (I632).
#include "client/core/bucket.h"
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

class MountUploadPrefixes : public MountScene {
 protected:
  MountUploadPrefixes() {
    for (int i = 0; i < 20; ++i) EXPECT_TRUE(Do(bucket_.BeginUpload("x/y/" + std::to_string(i) + "/big", {})));
  }
  size_t Entries() {
    const auto handle = Must(a_, a_.mount().OpenDirectory({}, Must(a_, a_->Resolve({}, "x"))));
    return Must(a_, a_.mount().ReadDirectory({}, handle, 2, false, [](const std::string&) { return true; })).size();
  }
  std::string Remove() { return Try(a_, a_.mount().Rmdir({}, mount::kRootNode, "x")); }

  Bucket bucket_{fs_.get(), "/m"};
};

TEST_F(MountUploadPrefixes, TheOutermostLooksEmptyAndCanBeRemoved) {
  EXPECT_EQ(Entries(), 0U);
  EXPECT_EQ(Remove(), "ok");
  EXPECT_TRUE(Do(bucket_.ListUploads({}))->entries.empty());
}

TEST_F(MountUploadPrefixes, MoreThanOneStepCanCheckAreRemovedToo) {
  for (int i = 20; i < 220; ++i) ASSERT_TRUE(Do(bucket_.BeginUpload("x/y/" + std::to_string(i) + "/a/b/big", {})));
  ASSERT_TRUE(Do(bucket_.Put({"x/y/0/object"}, Buffer::Copy("x"), {})));
  EXPECT_EQ(Remove(), "NOT_EMPTY");
  ASSERT_TRUE(Do(bucket_.Delete("x/y/0/object", true)));
  EXPECT_EQ(Entries(), 0U);
  EXPECT_EQ(Remove(), "ok");
}

TEST_F(MountUploadPrefixes, AnObjectOrASettingIsNeitherHiddenNorRemoved) {
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Entries(), 0U);
  ASSERT_TRUE(Do(bucket_.Put({"x/y/9/object"}, Buffer::Copy("x"), {})));
  EXPECT_EQ(Entries(), 1U);
  EXPECT_EQ(Remove(), "NOT_EMPTY");
  ASSERT_TRUE(Do(bucket_.Delete("x/y/9/object", true)));
  EXPECT_EQ(Entries(), 0U);
  ASSERT_TRUE(Do(fs_->SetQuota("/m/x/y/9", {.max = 1000}, {})));
  EXPECT_EQ(Entries(), 1U);
  EXPECT_EQ(Remove(), "NOT_EMPTY");
}

}  // namespace
}  // namespace picket::sim
