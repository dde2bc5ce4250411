// The mounts and file locks of a lock's holder end with that lock (I1006).
#include "common/identity/sequencer_text.h"
#include "proto/guards.pb.h"
#include "proto/links.pb.h"
#include "tests/sim/volumes/volume_scene.h"

namespace picket::sim {
namespace {

// The lock /lock guards /out, which has the file f.
class Holdings : public VolumeScene {
 protected:
  Holdings() : file_(Put(admin_, "/out/f", "rows")), mount_(Attach(admin_, "")), reader_(Attach(ann_, "")) {
    Must<proto::MAKE_NODE>(admin_, "path: '/lock' mode: 0666");
    Must<proto::GUARD>(admin_, "action: SET path: '/out' lock: '/lock'");
  }

  // Returns the sequencer. It takes the lock over from an earlier call.
  std::string TakeLock(Nanos limit = 1h) {
    const std::string text = fmt::format(
        "path: '/lock' mode: EXCLUSIVE lock: true holder: {0} writer_id: 'job' lock_delay_ms: 1 "
        "limits {{ soft_ms: {1} hard_ms: {1} }}",
        ++holders_, limit / 1ms);
    return SequencerText(Must<proto::OPEN_FILE>(admin_, text).sequencer());
  }
  std::string LockFile(const std::string& sequencer) {
    return Try(mount_, proto::LOCK_RANGE,
               fmt::format("inode: {} lock {{ type: EXCLUSIVE }} sequencers: '{}'", file_, sequencer));
  }
  bool IsFileLocked() {
    return Must<proto::TEST_LOCK>(reader_, fmt::format("inode: {} lock {{ type: SHARED }}", file_)).has_conflict();
  }

  uint64_t file_;
  Actor mount_;
  Actor reader_;
  uint64_t holders_ = 100;
};

TEST_F(Holdings, AFormerHolderLocksNoFileAndMountsNothing) {
  const std::string former = TakeLock();
  const std::string present = TakeLock();
  EXPECT_EQ(LockFile(former), "STALE_LOCK");
  EXPECT_EQ(Try(admin_, proto::ATTACH, "sequencers: '" + former + "'"), "STALE_LOCK");
  EXPECT_EQ(LockFile(present), "ok");
  world_.RunFor(5s);
  EXPECT_TRUE(IsFileLocked());
}

TEST_F(Holdings, TheyAreGoneWhenTheNextHolderHasTheLock) {
  const std::string former = TakeLock();
  const Actor bound = Attach(admin_, "sequencers: '" + former + "'");
  ASSERT_EQ(LockFile(former), "ok");
  TakeLock();
  EXPECT_FALSE(IsFileLocked());
  EXPECT_EQ(Renew(bound), "STALE_ATTACHMENT");
  EXPECT_EQ(Renew(mount_), "ok");
}

TEST_F(Holdings, WithoutASuccessorAFileLockEndsAfterTheSessions) {
  const std::string former = TakeLock(10s);
  const Actor bound = Attach(admin_, "sequencers: '" + former + "'");
  ASSERT_EQ(LockFile(former), "ok");
  const std::string under = " caller { sequencers: '" + former + "' }";
  const auto made = Must<proto::CREATE>(mount_, "path: '/out/open' holder: 7" + under);
  Must<proto::ADD_CHUNK>(
      mount_, fmt::format("inode: {} generation: {} holder: 7{}", made.status().inode(), made.generation(), under));
  StallRecoveries();
  world_.RunFor(20s);
  EXPECT_EQ(Renew(bound), "STALE_ATTACHMENT");
  EXPECT_TRUE(IsFileLocked());
  NothingIsLostAnyMore();
  for (int second = 0; second < 120 && IsFileLocked(); ++second) world_.RunFor(1s);
  EXPECT_FALSE(IsFileLocked());
  EXPECT_FALSE(Must<proto::STAT>(admin_, "path: '/out/open'").status().open());
}

}  // namespace
}  // namespace picket::sim
