// The row of a bucket's settings lasts as long as its directory.
#include "client/core/bucket.h"
#include "master/metadata/store/keys.h"
#include "tests/sim/rules/request_scene.h"

namespace picket::sim {
namespace {

class BucketRow : public RequestScene {
 protected:
  BucketRow() : RequestScene(false) {}
  size_t Rows() { return store().Scan(keys::kBuckets, "", 10).value().size(); }
};

TEST_F(BucketRow, GoesWithTheLastSettingOrWithTheDirectory) {
  Directory();
  Bucket bucket(fs_.get(), "/d");
  for (const auto acl : {proto::CANNED_PUBLIC_READ, proto::CANNED_PRIVATE, proto::CANNED_PUBLIC_READ}) {
    ASSERT_TRUE(Do(bucket.SetAcl("", acl)));
    EXPECT_EQ(Rows(), acl == proto::CANNED_PRIVATE ? 0U : 1U);
  }
  ASSERT_TRUE(Do(fs_->Remove("/d", /*recursive=*/true, /*skip_trash=*/true)));
  EXPECT_TRUE(world_.RunUntil([this] { return Rows() == 0; }, 10min));
}

}  // namespace
}  // namespace picket::sim
