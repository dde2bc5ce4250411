// Range locks (I341, I342, I344).
#include <array>
#include <random>

#include "common/base/inode_path.h"
#include "master/writing/attachments/lock_table.h"
#include "tests/sim/attachments/test_mount.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

constexpr auto kUnlocked = proto::RangeLock::UNLOCK;
constexpr auto kSharedLock = proto::RangeLock::SHARED;
constexpr auto kExclusiveLock = proto::RangeLock::EXCLUSIVE;

// The reference is a type for each owner and byte. It is tried at both ends of the range of offsets.
TEST(LockRanges, SplitAndMergeAsASetOfBytesDoes) {
  constexpr uint64_t kBytes = 12;
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed): a test must repeat
  for (const uint64_t base : {uint64_t{0}, UINT64_MAX - kBytes + 1}) {
    std::array<std::array<proto::RangeLock::Type, kBytes>, 2> bytes{};
    std::vector<LockedRange> locks;
    for (int step = 0; step < 3000; ++step) {
      const uint64_t owner = random() % 2;
      const uint64_t first = random() % kBytes;
      const uint64_t last = first + random() % (kBytes - first);
      const auto type = static_cast<proto::RangeLock::Type>(random() % 3);
      locks = WithLock(locks, {{.id = owner}, base + first, base + last, type});
      for (uint64_t i = first; i <= last; ++i) bytes[owner][i] = type;
      std::vector<LockedRange> expected;
      for (uint64_t id = 0; id < 2; ++id) {
        for (uint64_t i = 0; i < kBytes; ++i) {
          if (bytes[id][i] == kUnlocked) continue;
          if (i == 0 || bytes[id][i - 1] != bytes[id][i]) expected.push_back({{.id = id}, base + i, 0, bytes[id][i]});
          expected.back().last = base + i;
        }
      }
      ASSERT_EQ(locks, expected) << "step " << step;
    }
  }
}

class RangeLocks : public Scene {
 protected:
  uint64_t Prepare() {
    EXPECT_TRUE(Do(fs_->SetMode("/", 0777)));
    return a_.Put("/f");
  }
  uint64_t LocksOfA() { return a_.List().attachments(0).locks(); }

  TestMount a_{world_, cluster_, "a", "ann"};
  TestMount b_{world_, cluster_, "b", "bob"};
  const uint64_t file_ = Prepare();
};

TEST_F(RangeLocks, ExcludeEachOtherAndSurviveAPowerCut) {
  proto::RangeLock held = Range(kExclusiveLock, 10, 19);
  held.set_pid(77);
  EXPECT_EQ(a_.Request(file_, held)->status().length(), 3U);
  ASSERT_EQ(a_.Lock(file_, Range(kSharedLock, 20, 29)), "OK");
  Reboot(master(), Node::Death::kPower);
  held.set_attachment(a_.id());
  EXPECT_EQ(b_.Request(file_, Range(kSharedLock), false, proto::TEST_LOCK)->conflict().DebugString(),
            held.DebugString());
  EXPECT_EQ(b_.Lock(file_, Range(kSharedLock, 19, 25)), "held");
  EXPECT_EQ(a_.Lock(file_, Range(kSharedLock, 19, 25, 2)), "held") << "another process of the same mount";
  EXPECT_EQ(b_.Lock(file_, Range(kExclusiveLock, 29, 40)), "held");
  EXPECT_EQ(b_.Lock(file_, Range(kSharedLock, 20, 40)), "OK");
  EXPECT_EQ(a_.Lock(file_, Range(kUnlocked, 12, 13)), "OK");
  EXPECT_EQ(b_.Lock(file_, Range(kExclusiveLock, 12, 13)), "OK");

  proto::RangeLock whole = Range(kExclusiveLock, 0, 0);
  whole.set_flock(true);
  EXPECT_EQ(b_.Lock(file_, whole), "OK");
  whole.set_first(500);
  EXPECT_EQ(a_.Lock(file_, whole), "held");
  EXPECT_EQ(a_.Lock(file_, Range(kSharedLock, 5, 4)), "INVALID_ARGUMENT");
}

TEST_F(RangeLocks, ARequestThatChangesNothingWritesNothingAndStaysWithoutEffect) {
  const uint64_t revision = a_.Request(file_, Range(kExclusiveLock))->revision();
  EXPECT_EQ(a_.Request(file_, Range(kExclusiveLock, 5, 6))->revision(), revision);
  EXPECT_EQ(b_.Request(file_, Range(kUnlocked))->revision(), revision);
  Capture(proto::LOCK_RANGE);
  EXPECT_EQ(b_.Lock(file_), "held");
  const Captured late = TakeCaptured(proto::LOCK_RANGE).at(0);
  EXPECT_EQ(a_.Request(file_, Range(kUnlocked))->revision(), revision + 1);
  EXPECT_EQ(Outcome(SendAgain(late)), "OK");
  EXPECT_EQ(a_.Lock(file_), "OK");
}

TEST_F(RangeLocks, NeedTheRightToReadOrWrite) {
  EXPECT_EQ(b_.Lock(a_.Put("/readable", 0644)), "OK");
  EXPECT_EQ(b_.Lock(a_.Put("/writable", 0622)), "OK");
  const uint64_t secret = a_.Put("/secret", 0);
  EXPECT_EQ(b_.Lock(secret), "PERMISSION_DENIED");
  EXPECT_EQ(Outcome(b_.Request(secret, Range(kSharedLock), false, proto::TEST_LOCK)), "PERMISSION_DENIED");
  EXPECT_EQ(a_.Lock(secret), "OK");
  ASSERT_TRUE(a_.Do(a_.fs->Mkdir("/private", false, 0700)));
  EXPECT_EQ(b_.Lock(a_.Put("/private/f")), "PERMISSION_DENIED");

  ASSERT_EQ(b_.Lock(file_), "OK");
  ASSERT_TRUE(a_.Do(a_.fs->SetMode("/f", 0600)));
  EXPECT_EQ(b_.Lock(file_, Range(kUnlocked)), "OK");
  EXPECT_EQ(a_.Lock(file_), "OK");
}

TEST_F(RangeLocks, AreBoundedAndGoWithTheirFile) {
  for (uint64_t i = 0; i < RangeLockTable::kMaxOfFileAndAttachment; ++i) {
    ASSERT_EQ(a_.Lock(file_, Range(kSharedLock, 4 * i + 2, 4 * i + 4)), "OK");
  }
  EXPECT_EQ(a_.Request(file_, Range(kSharedLock, 0, 0)).error().detail, ErrorDetail::kTooManyLocks);
  EXPECT_EQ(a_.Request(file_, Range(kUnlocked, 3, 3)).error().detail, ErrorDetail::kTooManyLocks);
  EXPECT_EQ(a_.Lock(file_, Range(kSharedLock, 5, 5)), "OK");
  EXPECT_EQ(LocksOfA(), RangeLockTable::kMaxOfFileAndAttachment - 1);
  ASSERT_TRUE(Do(fs_->Remove("/f", false, true)));
  EXPECT_EQ(b_.Lock(file_), "NOT_FOUND");
  world_.RunFor(5s);
  EXPECT_EQ(LocksOfA(), 0U);
}

TEST_F(RangeLocks, WorkOnDirectoriesAndOnKeptFilesUntilTheAttachmentEnds) {
  const uint64_t root = Do(fs_->Stat("/"))->inode();
  EXPECT_EQ(a_.Lock(root), "OK");
  ASSERT_EQ(a_.Append("/f", "1"), "OK");
  proto::DeleteRequest unlink;
  unlink.set_path("/f");
  unlink.set_keep(true);
  unlink.set_skip_trash(true);
  ASSERT_EQ(a_.Do(a_.fs->Change<proto::DeleteResponse>(proto::DELETE, unlink))->kept_inode(), file_);
  EXPECT_EQ(a_.Lock(file_), "OK");
  EXPECT_EQ(b_.Lock(file_), "NOT_FOUND");
  world_.RunFor(5s);
  EXPECT_EQ(LocksOfA(), 2U);
  EXPECT_EQ(a_.List().attachments(0).kept_files(), 1U);
  EXPECT_EQ(b_.Lock(root), "held");

  ASSERT_EQ(a_.Detach(), "OK");
  EXPECT_EQ(b_.Lock(root), "OK");
  world_.RunFor(1s);
  EXPECT_EQ(a_.List().attachments_size(), 0);
  EXPECT_EQ(Outcome(a_.Do(a_.fs->Stat(PathAt(file_)))), "NOT_FOUND");
}

TEST_F(RangeLocks, ADeadlockIsReportedOnlyWhileBothWait) {
  const uint64_t other = a_.Put("/g");
  ASSERT_EQ(a_.Lock(file_), "OK");
  ASSERT_EQ(b_.Lock(other), "OK");
  const proto::RangeLock lock = Range(kExclusiveLock);
  EXPECT_EQ(Outcome(a_.Request(other, lock, true)), "held");
  EXPECT_EQ(Outcome(b_.Request(file_, lock, true)), "held");
  EXPECT_EQ(Outcome(b_.Request(file_, lock, true)), "held") << "the first waiter may have given up";
  const auto refused = a_.Request(other, lock, true);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().detail, ErrorDetail::kDeadlock);
  EXPECT_EQ(Outcome(b_.Request(file_, lock, true)), "held") << "one refusal breaks the cycle";
}

}  // namespace
}  // namespace picket::sim
