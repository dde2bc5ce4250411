// Paths that begin at an inode.
#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

class InodePathTest : public MetadataTest {
 protected:
  InodePathTest() {
    EXPECT_TRUE(Mkdir("/d"));
    Put("/d/secret");
    directory = "inode:" + std::to_string(Stat("/d")->inode());
    file = "inode:" + std::to_string(Stat("/d/secret")->inode());
  }
  std::string directory;
  std::string file;
};

TEST_F(InodePathTest, FollowsRenamesButNotIntoTheTrash) {
  ASSERT_TRUE(Rename("/d", "/e"));
  EXPECT_EQ(Stat(directory).value().name(), "e");
  EXPECT_EQ(Stat(directory + "/secret").value().inode(), Stat(file).value().inode());
  for (const char* bad : {"inode:", "inode:1x", "inode:-1", "inode:99999999999999999999", "inode:1/.."}) {
    EXPECT_EQ(CodeOf(Stat(bad)), Code::kInvalidArgument) << bad;
  }
  ASSERT_TRUE(Delete("/e", true, false));
  EXPECT_EQ(CodeOf(Stat(file)), Code::kNotFound);
}

TEST_F(InodePathTest, RevealsNoNameThatAListingHides) {
  proto::StatRequest stat;
  stat.mutable_caller()->set_user("bob");
  stat.set_path(file);
  EXPECT_TRUE(Call<proto::StatResponse>(proto::STAT, stat));
  proto::SetAttributesRequest chmod;
  Identify(chmod.mutable_mutation());
  chmod.set_path(directory);
  chmod.set_mode(0711);
  ASSERT_TRUE(Call<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, chmod));
  const auto refused = Call<proto::StatResponse>(proto::STAT, stat);
  ASSERT_EQ(CodeOf(refused), Code::kPermissionDenied);
  EXPECT_FALSE(refused.error().ToString().contains("secret"));
}

}  // namespace
}  // namespace picket::test
