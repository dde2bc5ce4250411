// What a holder may learn, and what it may cost (I1028 to I1030).
#include "master/operations/watch/name_leases.h"
#include "proto/many_names.pb.h"
#include "proto/security.pb.h"
#include "proto/snapshot.pb.h"
#include "tests/sim/names/name_scene.h"

namespace picket::sim {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

std::vector<uint64_t> ChangedInodes(const proto::NameLeaseResponse& response) {
  std::vector<uint64_t> inodes;
  for (const auto& change : response.changes()) inodes.push_back(change.inode());
  return inodes;
}

class NameHolders : public NameScene {
 protected:
  void SetMode(const std::string& path, const std::string& mode) {
    Must<proto::SET_ATTRIBUTES>(admin_, fmt::format("path: '{}' mode: {}", path, mode));
  }
  // The directories /out/d/n1000, n1001 and so on, 64 at a time, which the holder then lists.
  void ListManyDirectories(const Holder& holder, int batches) {
    for (int batch = 0; batch < batches; ++batch) {
      std::string text = "mode: 0777 directory: '/out/d'";
      for (int i = 0; i < 64; ++i) text += fmt::format(" names: 'n{}'", 1000 + batch * 64 + i);
      Must<proto::MKDIR_MANY>(admin_, text);
    }
    for (const char* after : {"", "n1900"}) {
      const std::string text = fmt::format("path: {} start_after: '{}' {}", In(), after, Stamp(holder));
      EXPECT_EQ(Text(Must<proto::LIST>(holder.actor, text).promises()), "entries directory");
    }
  }
};

TEST_F(NameHolders, NoticesAreOnlyAboutWhatIsPromised) {
  NewDirectory("e");
  Holder mount = NewHolder(ann_);
  LookUp(mount, In("f"));
  SetMode("/out/e/f", "0600");
  SetMode("/out/e", "0700");
  const proto::NameLeaseResponse quiet = Confirm(mount);
  EXPECT_THAT(ChangedInodes(quiet), IsEmpty());
  EXPECT_FALSE(quiet.rights_changed());

  const Pending poll = Begin(ann_, proto::NAME_LEASE, PollText(mount, "wait_ms: 5000"));
  SetMode("/out/d/f", "0600");
  EXPECT_EQ(After(kAtOnce, poll), "waits");
  for (int i = 0; i < 2; ++i) EXPECT_THAT(ChangedInodes(Poll(mount)), ElementsAre(InodeOf("/out/d/f")));
  EXPECT_THAT(ChangedInodes(Confirm(mount)), IsEmpty());
}

TEST_F(NameHolders, ManyNoticesBecomeOneAboutTheirDirectory) {
  Holder mount = NewHolder(ann_);
  for (int i = 0; i < 300; ++i) Must<proto::MAKE_NODE>(admin_, "path: " + In(std::to_string(i)));
  LookUp(mount, In());
  for (int i = 0; i < 300; ++i) SetMode(fmt::format("/out/d/{}", i), "0600");
  const proto::NameLeaseResponse told = Poll(mount);
  EXPECT_EQ(told.changes_size(), 256);
  EXPECT_THAT(told.changed_directories(), ElementsAre(directory_));
}

TEST_F(NameHolders, ALostRightIsReportedAlsoAboveTheRoot) {
  Holder mount = NewHolder(ann_, directory_);
  LookUp(mount, In("sub"));
  SetMode("/out/d/sub", "0755");
  EXPECT_TRUE(Confirm(mount).rights_changed());
  SetMode("/out/d/sub", "0777");
  EXPECT_FALSE(Confirm(mount).rights_changed());
  SetMode("/out", "0755");
  const proto::NameLeaseResponse told = Confirm(mount);
  EXPECT_TRUE(told.rights_changed());
  EXPECT_THAT(ChangedInodes(told), IsEmpty());
}

TEST_F(NameHolders, PromisesNeedTheRightToSearchAndAreNotGivenInASnapshot) {
  const Holder mount = NewHolder(ann_);
  Must<proto::SNAPSHOT>(admin_, "action: CREATE path: '/out/d' name: 's'");
  EXPECT_EQ(LookUp(mount, In(".snapshot")), "");
  EXPECT_EQ(Text(Must<proto::LIST>(ann_, "path: " + In(".snapshot/s") + Stamp(mount)).promises()), "");
  SetMode("/out/d", "0744");
  EXPECT_EQ(LookUp(mount, In()), "");
  EXPECT_EQ(Text(Must<proto::LIST>(ann_, "path: " + In() + Stamp(mount)).promises()), "");
}

TEST_F(NameHolders, TheMountOfAVolumeLearnsNothingOutsideIt) {
  const uint64_t top = InodeOf("/volumes/v");
  const uint64_t data = InodeOf("/volumes/v/data");
  Holder mount = NewHolder(Hold(), directory_);
  EXPECT_EQ(LookUp(mount, At(top, "data")), "");
  EXPECT_EQ(LookUp(mount, At(data)), "entries");
  SetMode("/out/d", "0700");
  Must<proto::MKDIR>(admin_, "path: '/out/d/new'");
  const proto::NameLeaseResponse told = Poll(mount);
  EXPECT_EQ(told.cursor(), 0U);
  EXPECT_EQ(Try(mount.actor, proto::WATCH, "path: 'at:*'"), "outside");
  const auto outside = Must<proto::STAT_MANY>(mount.actor, "paths: " + In("f") + Stamp(mount)).outcomes(0);
  EXPECT_FALSE(outside.has_status() || outside.has_promises());
}

TEST_F(NameHolders, ThoseThatMakeOthersWaitTooLongLoseTheirLeasesForAMinute) {
  Holder mount = NewHolder(ann_);
  for (int i = 0; i < 4; ++i) {
    const uint64_t directory = NewDirectory(std::to_string(i));
    const proto::NameLeaseResponse renewed = Confirm(mount);
    ASSERT_GT(renewed.lease_ms(), 800U);
    EXPECT_EQ(renewed.uncached_ms() > 50'000, i >= 2) << "it is warned at half of its allowance";
    LookUp(mount, At(directory));
    ASSERT_EQ(After(800ms, Begin(admin_, proto::DELETE, "path: " + At(directory, "f"))), "waits");
    CatchUp(mount);
  }
  EXPECT_EQ(Confirm(mount).lease_ms(), 0U);
  EXPECT_EQ(LookUp(mount, In("sub")), "");
  EXPECT_EQ(Must<proto::NAME_LEASE>(ann_, "").lease_ms(), 0U);
  NewHolder(bob_);
  // Its kernel carries the cached name along.
  const std::string rename = "from: " + In("f") + "to: " + In("g") + Stamp(mount);
  EXPECT_EQ(Text(Must<proto::RENAME>(ann_, rename).promises()), "file");
  for (int i = 0; i < 7; ++i) Confirm(mount, "wish: RETURN wait_ms: 9000");
  EXPECT_GT(Confirm(mount).lease_ms(), 800U);
}

TEST_F(NameHolders, ASilentHolderIsForgotten) {
  Holder mount = NewHolder(ann_);
  world_.RunFor(50s);
  Poll(mount, "wish: RETURN");
  world_.RunFor(70s);
  EXPECT_EQ(Try(ann_, proto::NAME_LEASE, PollText(mount, "")), "CONFLICT");
}

TEST_F(NameHolders, ALeaseComesOnlyWithAllRecallsThatNobodyHasWaitedFor) {
  Holder mount = NewHolder(ann_);
  ListManyDirectories(mount, 17);
  Poll(mount, "wish: RETURN");
  Must<proto::DELETE>(admin_, "path: '/out/d' recursive: true skip_trash: true");
  world_.RunFor(40s);
  const proto::NameLeaseResponse first = Poll(mount);
  EXPECT_EQ(first.recalls_size(), 1024);
  EXPECT_EQ(first.lease_ms(), 0U);
  EXPECT_GT(Confirm(mount).lease_ms(), 800U);
}

TEST_F(NameHolders, HoldersShareThePromisesAndOneThatLosesSomeLearnsOfAllMoves) {
  Holder mount = NewHolder(ann_);
  ListManyDirectories(mount, 17);
  for (size_t i = 0; i < NameLeases::kMaxHoldersOfAccount; ++i) Must<proto::NAME_LEASE>(bob_, "wish: RETURN");
  EXPECT_EQ(Try(bob_, proto::NAME_LEASE, "wish: RETURN"), "QUOTA_EXCEEDED");
  world_.RunFor(6s);
  const proto::NameLeaseResponse told = Poll(mount);
  // The directories, "sub", and the entries.
  ASSERT_EQ(told.recalls_size(), 17 * 64 + 2 - 1'000'000 / 1025);
  EXPECT_EQ(told.recalls(0).name(), "n1000");

  Confirm(mount);
  const uint64_t other = NewDirectory("e");
  const Pending renamed = Begin(admin_, proto::RENAME, "from: '/out/e' to: '/out/moved'");
  EXPECT_EQ(After(kAtOnce, renamed), "waits");
  const proto::NameLeaseResponse moved = Poll(mount);
  ASSERT_EQ(moved.recalls_size(), 1);
  EXPECT_EQ(moved.recalls(0).inode(), other);
  Confirm(mount);
  EXPECT_EQ(After(kAtOnce, renamed), "ok");
}

class SecureNameHolders : public NameScene {
 protected:
  SecureNameHolders() : NameScene(Setup::kSecureGroup) {}
};

TEST_F(SecureNameHolders, NobodyElseCanUseAHolder) {
  Holder mount = NewHolder(ann_);
  ASSERT_EQ(LookUp(mount, In("f")), "entries");
  EXPECT_EQ(Try(bob_, proto::NAME_LEASE, PollText(mount, "wish: END")), "CONFLICT");
  EXPECT_EQ(Try(bob_, proto::DELETE, "path: " + In("f") + Stamp(mount)), "CONFLICT");
  NewHolder(NewHost("node1"));  // which may act for nobody
}

TEST_F(SecureNameHolders, AChangedUserIsReportedToAll) {
  Holder mount = NewHolder(ann_);
  Must<proto::SECURITY_ADMIN>(admin_, "action: REVOKE principal { role: USER name: 'bob' }");
  EXPECT_TRUE(Poll(mount).rights_changed());
}

}  // namespace
}  // namespace picket::sim
