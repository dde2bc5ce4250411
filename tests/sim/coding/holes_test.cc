// A chunk of mostly zeros stays thin, on the disks and on the network, through everything that copies it.
#include <memory>
#include <string>

#include "common/base/block.h"
#include "tests/sim/coding/conversion_scene.h"

namespace picket::sim {
namespace {

class ThinChunk : public ConversionScene {
 protected:
  ThinChunk() {
    content_[kMiB + 5] = content_.back() = 'x';
    EXPECT_TRUE(Do(fs_->WriteFile(kFile, Buffer::Copy(content_), {.chunk_size = 8 * kMiB})));
    world_.AddSendObserver(
        [sent = sent_](Node&, Node&, uint64_t, const Frame& frame) { *sent += frame.payload.size(); });
  }
  void ExpectThin(const std::string& path = kFile) {
    EXPECT_TRUE(Do(fs_->ReadFile(path, content_.size())).value().view() == content_);
    EXPECT_LT(std::exchange(*sent_, 0), kMiB);
    size_t files = 0;
    for (Node* node : cluster_.servers()) {
      for (const std::string& file : node->disk().Files()) {
        if (!file.ends_with(".data")) continue;
        ++files;
        EXPECT_LE(node->disk().Find(file)->charged_pages() * Inode::kPage, 3 * kBlockSize) << file;
      }
    }
    EXPECT_GT(files, 3U);
  }

  std::string content_ = std::string(6 * kMiB, '\0');
  const std::shared_ptr<uint64_t> sent_ = std::make_shared<uint64_t>(0);
};

TEST_F(ThinChunk, IsRepairedCodedRebuiltAndDecoded) {
  SetGoal(4, kFile);
  ASSERT_TRUE(AwaitReplicas(4));
  ExpectThin();
  SetPolicy(kRs21);
  ASSERT_TRUE(AwaitHealthy());
  ExpectThin();
  Destroy(HolderOf(0));
  ExpectThin();
  ASSERT_TRUE(AwaitHealthy());
  ExpectThin();
  SetPolicy(kNoCode);
  ASSERT_TRUE(Eventually([&] { return !IsCoded(); }));
  world_.RunFor(30s);
  ExpectThin();
}

TEST_F(ThinChunk, IsNotFilledFromTheReserve) {
  world_.mutable_config().disk_capacity_bytes = 400 * kMiB;  // the reserve is 1 GiB
  const auto writer = Do(fs_->OpenForWrite(kFile, {})).value();
  ASSERT_TRUE(Do(writer->WriteAt(kMiB + 5, Buffer::Copy("x"))) && Do(writer->Sync()));
  Status written = Do(writer->WriteAt(3 * kMiB, Buffer::Copy("y")));
  if (written) written = Do(writer->Sync());
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().detail, ErrorDetail::kClusterFull);
  ASSERT_TRUE(Do(fs_->RecoverLease(kFile, true)));
  EXPECT_TRUE(AwaitReplicas(3));
  EXPECT_TRUE(Do(fs_->ReadFile(kFile, content_.size())).value().view() == content_);
}

TEST_F(ThinChunk, IsCopiedOnWrite) {
  world_.RunFor(10s);
  ASSERT_TRUE(Reflinks(kFile, "/copy"));
  AppendBytes(content_.size(), 10, "/copy");
  content_ += PatternBuffer(1, content_.size(), 10).view();
  ExpectThin("/copy");
}

}  // namespace
}  // namespace picket::sim
