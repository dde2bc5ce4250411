// Files that stay for a mount after their last name has gone (I328).
#include "master/metadata/namespace/access/visibility.h"
#include "master/writing/files/kept_files.h"
#include "tests/support/test_duty.h"
#include "tests/unit/master/links/links_fixture.h"

namespace picket::test {
namespace {

class KeptFileTest : public LinksFixture {
 protected:
  KeptFileTest() {
    MkdirWithQuota("/d");
    inode = PutBytes("/d/f", 100);
    file = PathAt(inode);
    As("ann", kMount);
  }
  uint64_t Unlink(const std::string& path) {
    return Ask<proto::DELETE>("path: '{}' keep: true", path).value().kept_inode();
  }
  KeptFiles kept() { return {half().store, half().names, half().purge}; }
  uint64_t inode = 0;
  std::string file;
};

TEST_F(KeptFileTest, StaysUsableWithItsSessionUntilItIsReleased) {
  const auto opened = Ask<proto::OPEN_FILE>("path: '{}' mode: EXCLUSIVE holder: 9", file).value();
  ASSERT_EQ(Unlink("/d/f"), inode);
  Restart();
  const uint64_t revision = half().store.revision();
  EXPECT_THAT(Names("/d"), testing::IsEmpty());
  const proto::FileStatus status = StatAs(file).value();
  EXPECT_TRUE(status.has_link_count() && status.link_count() == 0);
  EXPECT_TRUE(Ask<proto::CLOSE>("inode: {} generation: {} holder: 9", inode, opened.generation()));
  EXPECT_TRUE(Ask<proto::TRUNCATE>("path: '{}' length: 40 holder: 9", file));
  EXPECT_TRUE(Ask<proto::SET_ATTRIBUTES>("path: '{}' mode: 0600", file));
  EXPECT_TRUE(Ask<proto::OPEN_FILE>("path: '{}' mode: EXCLUSIVE holder: 9", file));
  EXPECT_THAT(EventsAfter(revision, EventKind::kAttributes), testing::IsEmpty());
  EXPECT_EQ(CodeOf(Link(file, "/d/again")), Code::kNotFound);
  EXPECT_EQ(CodeOf(Ask<proto::DELETE>("path: '{}'", file)), Code::kNotFound);
  EXPECT_EQ(QuotaOf("/d").bytes(), 40 * kReplicas);

  ASSERT_TRUE(Ask<proto::RELEASE_KEPT>("inodes: [{0}, {0}, 1, 99]", inode));
  WaitForReclaim();
  EXPECT_EQ(CodeOf(StatAs(file)), Code::kNotFound);
  EXPECT_EQ(QuotaOf("/d").bytes(), 0U);
}

TEST_F(KeptFileTest, NobodyElseMayUseOrReleaseIt) {
  ASSERT_EQ(Unlink("/d/f"), inode);
  const Entry entry = half().names.Get(InodeId(inode)).value();
  EXPECT_TRUE(CheckReachable(half().names, caller, entry));
  for (const uint64_t attachment : {uint64_t{0}, kOtherMount}) {
    As("", attachment);
    EXPECT_EQ(CodeOf(StatAs(file)), Code::kNotFound);
    EXPECT_EQ(CodeOf(CheckReachable(half().names, caller, entry)), Code::kNotFound);
  }
  EXPECT_TRUE(Ask<proto::RELEASE_KEPT>("inodes: {}", inode));
  EXPECT_EQ(kept().Count(kMount), 1U);
}

TEST_F(KeptFileTest, OnlyTheLastNameOfAFileOnAMountIsKept) {
  ASSERT_TRUE(Link("/d/f", "/d/g"));
  EXPECT_EQ(Unlink("/d/f"), 0U);
  ASSERT_TRUE(Mkdir("/d/sub"));
  EXPECT_EQ(Unlink("/d/sub"), 0U);
  Put("/d/new");
  EXPECT_EQ(Ask<proto::RENAME>("from: '/d/new' to: '/d/g' overwrite: true keep_replaced: true").value().kept_inode(),
            inode);
  As("ann");
  EXPECT_EQ(Unlink("/d/g"), 0U);
}

TEST_F(KeptFileTest, AllOfAnAttachmentAreReleasedInSteps) {
  const size_t count = KeptFiles::kMaxPerBatch + 1;
  for (size_t i = 0; i < count; ++i) {
    ASSERT_TRUE(Ask<proto::MAKE_NODE>("path: '/d/t' owner: 'ann'"));
    ASSERT_NE(Unlink("/d/t"), 0U);
  }
  ASSERT_TRUE(Delete("/d", true, true));
  WaitForReclaim();
  EXPECT_EQ(kept().Count(kMount), count);
  for (const size_t expected : {KeptFiles::kMaxPerBatch, size_t{1}, size_t{0}}) {
    Batch batch;
    EXPECT_EQ(kept().ReleaseSome(&batch, kMount), expected);
    ASSERT_TRUE(sim::RunTask(world, node, TestDuty::Of(half().store).Commit(std::move(batch))).value());
  }
  WaitForReclaim();
  EXPECT_EQ(half().names.inode_count(), 1U);
}

}  // namespace
}  // namespace picket::test
