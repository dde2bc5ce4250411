// An overwrite with keep_attributes.
#include <gtest/gtest.h>

#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class KeptAttributes : public FenceScene {};

TEST_F(KeptAttributes, AnotherUserGainsNoRight) {
  FileSystemOptions as_bob;
  as_bob.master = cluster_.master_endpoint();
  as_bob.user = "bob";
  FileSystem bob(me(), as_bob);
  ASSERT_TRUE(Do(fs_->Mkdir("/shared", false, 0777)));
  // An empty file takes a write session, and the other one is committed whole.
  for (const char* content : {"", "new"}) {
    CreateFileOptions options;
    options.overwrite = true;
    options.mode = 04752;
    const auto old = Do(fs_->WriteFile("/shared/f", Buffer::Copy("old"), options));
    ASSERT_TRUE(old);
    options.keep_attributes = true;
    options.mode = 06777;
    const auto now = Do(bob.WriteFile("/shared/f", Buffer::Copy(content), options));
    ASSERT_TRUE(now);
    EXPECT_EQ(now->owner(), old->owner());
    EXPECT_EQ(now->mode(), 0752U);
  }
}

}  // namespace
}  // namespace picket::sim
