// A sequential writer that goes back to bytes that it has written.
#include <gmock/gmock.h>

#include "tests/unit/client/fake_cluster.h"

namespace picket {
namespace {

class WriterOverwriteTest : public FakeCluster {
 protected:
  Status Overwrite(FileWriter* writer, uint64_t offset, const std::string& bytes) {
    return Run(writer->Overwrite({Rewrite{offset, Buffer::Copy(bytes)}}));
  }
};

TEST_F(WriterOverwriteTest, ChangesSealedAndOpenChunksAndGoesOnAtTheEnd) {
  std::string content = Pattern(kMiB + 100);
  const auto writer = Create("/f");
  ASSERT_TRUE(Run(writer->Write(Buffer::Copy(content))));
  ASSERT_TRUE(Overwrite(writer.get(), kMiB - 3, "across"));
  ASSERT_TRUE(Run(writer->Write(Buffer::Copy(std::string("end")))));
  ASSERT_TRUE(Run(writer->Close()));
  EXPECT_EQ(Stored("/f"), content.replace(kMiB - 3, 6, "across") + "end");
}

TEST_F(WriterOverwriteTest, ARangeBeyondTheEndLeavesTheWriterUsable) {
  const auto writer = Create("/f");
  ASSERT_TRUE(Run(writer->Write(Buffer::Copy(std::string("small")))));
  EXPECT_FALSE(Overwrite(writer.get(), 4, "xx"));
  EXPECT_FALSE(Overwrite(writer.get(), UINT64_MAX, "xx"));
  ASSERT_TRUE(Overwrite(writer.get(), 4, "L"));
  ASSERT_TRUE(Run(writer->Close()));
  EXPECT_EQ(Stored("/f"), "smalL");
}

TEST_F(WriterOverwriteTest, ARefusedChangeFailsTheClose) {
  const auto writer = Create("/f");
  ASSERT_TRUE(Run(writer->Write(Buffer::Copy(std::string("small")))));
  ASSERT_TRUE(Run(writer->Flush()));
  master.twists[proto::GRANT] = {Twist::Refuse(Error(Code::kPermissionDenied, "no"))};
  EXPECT_FALSE(Overwrite(writer.get(), 0, "S"));
  EXPECT_FALSE(Run(writer->Close()));
}

}  // namespace
}  // namespace picket
