// The master learns the length that a writer has synced (I614).
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

class MountSyncedLength : public MountScene {
 protected:
  uint64_t Listed() {
    const proto::FileStatus status = Do(fs_->Stat("/m/log")).value();
    return std::max(status.length(), status.published_length());
  }
  void Append(size_t bytes, bool data_only) {
    Must(a_, a_->Write(log_, 0, Pattern(1, bytes)));
    Must(a_, a_.mount().Fsync({}, log_.opened.handle, data_only));
    length_ += bytes;
  }

  const File log_ = Open(a_, "log", {.write = true, .append = true});
  uint64_t length_ = 0;
};

TEST_F(MountSyncedLength, ItIsListedAfterEachSync) {
  for (const size_t bytes : {size_t{5}, size_t{5000}, kMiB, size_t{1}}) {
    Append(bytes, false);
    EXPECT_EQ(Listed(), length_);
  }
  Must(a_, a_->Write(log_, 0, "unasked"));
  world_.RunFor(30s);
  EXPECT_EQ(Listed(), length_ + 7);
  Must(a_, a_->Truncate(log_, 3));
  EXPECT_EQ(Listed(), 3U);
}

TEST_F(MountSyncedLength, ASeriesOfDataSyncsCostsOneRequestASecond) {
  Capture(proto::PUBLISH_LENGTH);
  const Nanos begun = world_.now();
  for (int i = 0; i < 50; ++i) Append(10, true);
  world_.RunFor(1500ms);
  EXPECT_EQ(Listed(), length_);
  EXPECT_LE(TakeCaptured(proto::PUBLISH_LENGTH).size(), static_cast<size_t>(1 + (world_.now() - begun) / 1s));
}

TEST_F(MountSyncedLength, ASyncSucceedsWhileTheLengthCannotBeSent) {
  LoseRequests(proto::PUBLISH_LENGTH, "", SIZE_MAX);
  for (int i = 0; i < 3; ++i) Append(10, true);
  NothingIsLostAnyMore();
  world_.RunFor(1min);
  EXPECT_EQ(Listed(), length_);
}

}  // namespace
}  // namespace picket::sim
