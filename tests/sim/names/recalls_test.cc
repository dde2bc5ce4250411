// Recalls, who waits for them, and the fence (I1021 to I1025).
#include "proto/many_names.pb.h"
#include "proto/watch.pb.h"
#include "tests/sim/names/name_scene.h"

namespace picket::sim {
namespace {

class NameRecalls : public NameScene {
 protected:
  Holder mount_ = NewHolder(ann_);
};

TEST_F(NameRecalls, ARenameIsAnsweredWhenItsRecallIsConfirmed) {
  const uint64_t sub = InodeOf("/out/d/sub");
  ASSERT_EQ(LookUp(mount_, In("sub")), "entries directory");
  const Pending poll = Begin(ann_, proto::NAME_LEASE, PollText(mount_, "wait_ms: 5000"));
  ASSERT_EQ(After(kAtOnce, poll), "waits");
  const Pending renamed = Rename("sub", "moved");
  EXPECT_EQ(After(kAtOnce, poll), "ok");
  EXPECT_EQ(After(kAtOnce, renamed), "waits");
  EXPECT_EQ(After(kAtOnce, Begin(admin_, proto::MKDIR, "path: '/out/elsewhere'")), "ok");

  const proto::NameLeaseResponse told = Poll(mount_);
  ASSERT_EQ(told.recalls_size(), 3);
  EXPECT_EQ(told.recalls(0).name(), "");
  EXPECT_EQ(told.recalls(1).directory(), directory_);
  EXPECT_EQ(told.recalls(1).name(), "sub");
  EXPECT_EQ(told.recalls(1).inode(), sub);
  EXPECT_EQ(After(kAtOnce, renamed), "waits");
  EXPECT_EQ(Confirm(mount_).recalls_size(), 0);
  EXPECT_EQ(After(kAtOnce, renamed), "ok");
  EXPECT_EQ(After(kAtOnce, Rename("moved", "again")), "ok");
}

TEST_F(NameRecalls, EveryKindOfChangeWaits) {
  const std::vector<std::pair<proto::Method, std::string>> changes = {
      {proto::MKDIR, "path: '{0}/a/b' parents: true"},
      {proto::MKDIR_MANY, "directory: '{0}' names: 'a' names: 'b'"},
      {proto::CREATE, "path: '{0}/a' holder: 7"},
      {proto::MAKE_NODE, "path: '{0}/f' overwrite: true"},
      {proto::LINK, "existing: '{0}/f' path: '{0}/a'"},
      {proto::OPEN_FILE, "path: '{0}/a' mode: EXCLUSIVE create: true holder: 7"},
      {proto::RENAME, "from: '{0}/f' to: '/out/away'"},
      {proto::DELETE, "path: '{0}/f'"},
      {proto::DELETE, "path: '{0}/sub' recursive: true skip_trash: true"},
  };
  for (int i = 0; const auto& [method, text] : changes) {
    SCOPED_TRACE(text);
    const std::string name = fmt::format("d{}", ++i);
    ASSERT_EQ(LookUp(mount_, At(NewDirectory(name))), "entries");
    CatchUp(mount_);
    const Pending changed = Begin(admin_, method, fmt::format(fmt::runtime(text), "/out/" + name));
    EXPECT_EQ(After(kAtOnce, changed), "waits");
    CatchUp(mount_);
    EXPECT_EQ(After(kAtOnce, changed), "ok");
  }
}

TEST_F(NameRecalls, TheCloseThatReplacesAFileWaits) {
  for (const size_t size : {10U, 300'000U}) {
    const std::string name = fmt::format("d{}", size);
    ASSERT_EQ(LookUp(mount_, At(NewDirectory(name), "f")), "entries");
    CatchUp(mount_);
    const auto put = Begin(
        admin_,
        FilesOf(admin_).WriteFile("/out/" + name + "/f", Buffer::Copy(std::string(size, 'x')), {.overwrite = true}));
    EXPECT_EQ(After(600ms, put), "waits");
    EXPECT_GT(Poll(mount_).recalls_size(), 0);
    Confirm(mount_);
    EXPECT_EQ(After(kAtOnce, put), "ok");
  }
}

TEST_F(NameRecalls, OnlyReadsOfTheChangedEntryWait) {
  Must<proto::MKDIR>(admin_, "path: '/out/d/other'");
  Must<proto::LIST>(admin_, "path: '/out/d'");
  LookUp(mount_, In("f"));
  ASSERT_EQ(After(kAtOnce, Rename("f", "g")), "waits");
  const std::vector<std::pair<Pending, std::string>> reads = {
      {Begin(bob_, proto::STAT, "path: '/out/d/f'"), "NOT_FOUND"},
      {Begin(bob_, proto::STAT, "path: '/out/d/g'"), "ok"},
      {Begin(bob_, proto::LIST, "path: '/out/d'"), "ok"},
      {Begin(bob_, proto::LIST, "path: '/out/d'"), "ok"},  // from the cache of pages
      {Begin(bob_, proto::GET_FILE, "path: '/out/d/g'"), "ok"},
      {Begin(admin_, proto::MKDIR, "path: '/out/d/g'"), "ALREADY_EXISTS"},
  };
  EXPECT_EQ(After(kAtOnce, Begin(bob_, proto::STAT, "path: '/out/d/other'")), "ok");
  world_.RunFor(kAtOnce);
  for (const auto& [read, verdict] : reads) EXPECT_EQ(After(0s, read), "waits") << verdict;
  CatchUp(mount_);
  for (const auto& [read, verdict] : reads) EXPECT_EQ(After(kAtOnce, read), verdict);
}

TEST_F(NameRecalls, ARetryWaits) {
  LookUp(mount_, In("f"));
  const std::string text = "mutation { client: 5 } from: '/out/d/f' to: '/out/d/g'";
  ASSERT_EQ(After(kAtOnce, Begin(admin_, proto::RENAME, text)), "waits");
  const Pending retry = Begin(admin_, proto::RENAME, text);
  EXPECT_EQ(After(kAtOnce, retry), "waits");
  EXPECT_EQ(After(kAtOnce, Begin(admin_, proto::MKDIR, "mutation { client: 5 sequence: 2 } path: '/out/e'")), "ok");
  CatchUp(mount_);
  EXPECT_EQ(After(kAtOnce, retry), "ok");
}

TEST_F(NameRecalls, AWatchOfTheChangeWaits) {
  LookUp(mount_, In("f"));
  const std::string cursor = Must<proto::WATCH>(admin_, "path: '/'").cursor();
  const auto watch = [&](const std::string& path) {
    return Begin(admin_, proto::WATCH, fmt::format("path: '{}' cursor: '{}' wait_ms: 5000", path, cursor));
  };
  const Pending here = watch("/out/d");
  const Pending elsewhere = watch("/out/e");
  ASSERT_EQ(After(kAtOnce, Rename("f", "g")), "waits");
  Must<proto::MKDIR>(admin_, "path: '/out/e'");
  EXPECT_EQ(After(kAtOnce, elsewhere), "ok");
  EXPECT_EQ(After(kAtOnce, here), "waits");
  CatchUp(mount_);
  EXPECT_EQ(After(kAtOnce, here), "ok");
}

TEST_F(NameRecalls, APromiseStandsUntilItsRecallIsConfirmed) {
  LookUp(mount_, In("f"));
  ASSERT_EQ(After(kAtOnce, Rename("f", "g")), "waits");
  const Pending second = Rename("sub", "moved");
  EXPECT_EQ(After(kAtOnce, second), "waits");
  CatchUp(mount_);
  EXPECT_EQ(After(kAtOnce, second), "ok");
}

TEST_F(NameRecalls, AChangeWaitsForEveryHolder) {
  Holder other = NewHolder(bob_);
  LookUp(mount_, In("f"));
  LookUp(other, In("f"));
  const Pending renamed = Rename("f", "g");
  world_.RunFor(kAtOnce);
  CatchUp(mount_);
  EXPECT_EQ(After(kAtOnce, renamed), "waits");
  CatchUp(other);
  EXPECT_EQ(After(kAtOnce, renamed), "ok");
}

TEST_F(NameRecalls, AConfirmationSparesALaterPromise) {
  MakeBusy(mount_);
  ASSERT_EQ(LookUp(mount_, In("f")), "file");
  ASSERT_EQ(After(kAtOnce, Begin(admin_, proto::MAKE_NODE, "overwrite: true path: " + In("f"))), "waits");
  Poll(mount_);
  const Pending again = Begin(ann_, proto::STAT, "path: " + In("f") + Stamp(mount_));
  world_.RunFor(kAtOnce);
  Confirm(mount_);
  ASSERT_EQ(After(kAtOnce, again), "ok");
  EXPECT_EQ(After(kAtOnce, Rename("f", "g")), "waits");
}

TEST_F(NameRecalls, ADeadHolderDelaysOnceAndIsFenced) {
  LookUp(mount_, In("f"));
  LookUp(mount_, At(NewDirectory("e")));
  Confirm(mount_);
  const Pending renamed = Rename("f", "g");
  EXPECT_EQ(After(850ms, renamed), "waits");
  EXPECT_EQ(After(150ms, renamed), "ok");
  EXPECT_EQ(After(kAtOnce, Begin(admin_, proto::DELETE, "path: '/out/e/f'")), "ok");

  const auto refused = Send(ann_, proto::DELETE, "path: " + In("g") + Stamp(mount_));
  ASSERT_EQ(Verdict(refused), "CONFLICT");
  EXPECT_EQ(refused.error().detail, ErrorDetail::kNameMoved);
  EXPECT_EQ(Try(ann_, proto::STAT, "path: " + In("g") + Stamp(mount_)), "CONFLICT");
  EXPECT_EQ(Try(ann_, proto::NAME_LEASE, PollText(mount_, "")), "CONFLICT");
  const std::string unfenced = "path: " + In("g") + Stamp(mount_) + "caller { name_holder { fenced: false } }";
  EXPECT_EQ(Text(Must<proto::STAT>(ann_, unfenced).promises()), "");
}

TEST_F(NameRecalls, ALeaseThatRanOutCostsThePromisesOnlyIfOneIsBroken) {
  LookUp(mount_, In("f"));
  world_.RunFor(3s);
  EXPECT_GT(Confirm(mount_).lease_ms(), 800U);
  world_.RunFor(3s);
  EXPECT_EQ(After(kAtOnce, Rename("f", "g")), "ok");
  EXPECT_EQ(Try(ann_, proto::STAT, "path: " + In("g") + Stamp(mount_)), "CONFLICT");
}

TEST_F(NameRecalls, AHolderThatRenewsButNeverConfirmsDelaysForASecond) {
  LookUp(mount_, In("f"));
  world_.RunFor(400ms);
  const Pending renamed = Rename("f", "g");
  uint32_t lease_ms = 0;
  for (int i = 0; i < 8; ++i) {
    ASSERT_EQ(After(100ms, renamed), "waits") << i;
    lease_ms = Poll(mount_).lease_ms();
  }
  EXPECT_GT(lease_ms, 0U);
  EXPECT_EQ(After(lease_ms * 1ms - 5ms, renamed), "waits");
  EXPECT_EQ(After(kAtOnce, renamed), "ok");
  EXPECT_LT(lease_ms, 200U);
}

TEST_F(NameRecalls, TheFenceRepeatsTheAnswerOfAChangeThatWasMade) {
  const std::string rename = "mutation { client: 5 } from: " + In("f") + "to: " + In("g") + Stamp(mount_);
  ASSERT_EQ(Try(ann_, proto::RENAME, rename), "ok");
  Reboot(master());
  EXPECT_EQ(Try(ann_, proto::RENAME, rename), "ok");
  const std::string removal = "mutation { client: 6 } path: " + In("g");
  EXPECT_EQ(Try(ann_, proto::DELETE, removal + Stamp(mount_)), "CONFLICT");
  EXPECT_EQ(Try(ann_, proto::DELETE, removal), "CONFLICT") << "a copy that the fence would let pass";
}

TEST_F(NameRecalls, NobodyWaitsForAReturnedLease) {
  LookUp(mount_, In("sub"));
  const Pending idle = Begin(ann_, proto::NAME_LEASE, PollText(mount_, "wish: RETURN wait_ms: 10000"));
  ASSERT_EQ(After(3s, idle), "waits");
  EXPECT_EQ(After(kAtOnce, Rename("f", "moved")), "ok");
  EXPECT_EQ(After(kAtOnce, Begin(admin_, proto::DELETE, "skip_trash: true path: " + In("sub"))), "ok");
  EXPECT_EQ(After(kAtOnce, idle), "ok");
  const proto::NameLeaseResponse renewed = Poll(mount_);
  EXPECT_GT(renewed.lease_ms(), 800U);
  EXPECT_EQ(renewed.recalls_size(), 2);
  EXPECT_EQ(Try(ann_, proto::STAT, "path: " + In("moved") + Stamp(mount_)), "ok");
}

TEST_F(NameRecalls, ALateReturnEndsNoLease) {
  LookUp(mount_, In("f"));
  const std::string late = PollText(mount_, "wish: RETURN");
  Poll(mount_);
  Must<proto::NAME_LEASE>(ann_, late);
  const Pending renamed = Rename("f", "g");
  EXPECT_EQ(After(kAtOnce, renamed), "waits");
  Poll(mount_, "wish: RETURN");
  EXPECT_EQ(After(kAtOnce, renamed), "ok");
}

TEST_F(NameRecalls, APollRenewsTwiceASecond) {
  Confirm(mount_);
  const Nanos begun = world_.now();
  const proto::NameLeaseResponse renewed = Confirm(mount_, "wait_ms: 5000");
  EXPECT_NEAR(static_cast<double>((world_.now() - begun) / 1ms), 500, 20);
  EXPECT_LE(renewed.held_ms() * 1ms, world_.now() - begun);
  EXPECT_GT(renewed.lease_ms(), 800U);
  EXPECT_EQ(Try(ann_, proto::NAME_LEASE, PollText(mount_, "cursor: 99")), "INVALID_ARGUMENT");
  EXPECT_EQ(Try(ann_, proto::NAME_LEASE, PollText(mount_, "wish: 9")), "UNSUPPORTED");
  Poll(mount_, "wish: END");
  EXPECT_EQ(Try(ann_, proto::NAME_LEASE, PollText(mount_, "")), "CONFLICT");
}

TEST_F(NameRecalls, ABusyDirectoryGetsOnlyPromisesOnNames) {
  MakeBusy(mount_);
  EXPECT_EQ(LookUp(mount_, In("f")), "file");
  EXPECT_EQ(LookUp(mount_, In("sub")), "directory");
  EXPECT_EQ(Text(Must<proto::LIST>(ann_, "path: " + In() + Stamp(mount_)).promises()), "directory file");
  for (int i = 0; i < 3; ++i) {
    world_.RunFor(8s);
    Confirm(mount_);
    EXPECT_EQ(After(kAtOnce, Begin(admin_, proto::MAKE_NODE, "path: " + In(std::to_string(i)))), "ok");
    EXPECT_EQ(LookUp(mount_, In()), "");
  }
  world_.RunFor(6s);
  Must<proto::MAKE_NODE>(ann_, "owner: 'ann' path: " + In("own") + Stamp(mount_));
  world_.RunFor(5s);
  EXPECT_EQ(LookUp(mount_, In()), "entries");
}

TEST_F(NameRecalls, ABriefPromiseEndsWithItsPeriodAndNotWithTime) {
  MakeBusy(mount_);
  Must<proto::MAKE_NODE>(admin_, "path: " + In("second"));
  ASSERT_EQ(LookUp(mount_, In("f"), 4), "file");
  ASSERT_EQ(LookUp(mount_, In("second"), 5), "file");
  world_.RunFor(6s);
  Confirm(mount_, "first_period: 5");
  EXPECT_EQ(LookUp(mount_, In("f"), 4), "");
  EXPECT_EQ(After(kAtOnce, Rename("f", "g")), "ok");
  EXPECT_EQ(After(kAtOnce, Rename("second", "third")), "waits");
}

TEST_F(NameRecalls, AHoldersOwnChangesGrantPromisesAndRecallNone) {
  const auto made = Must<proto::MKDIR>(ann_, "owner: 'ann' mode: 0755 path: " + In("new") + Stamp(mount_));
  EXPECT_EQ(Text(made.promises()), "entries directory new");
  ASSERT_EQ(made.promises().changed_size(), 1);
  EXPECT_EQ(made.promises().changed(0).mod_revision(), made.revision());
  EXPECT_EQ(made.promises().changed(0).name(), "");
  const uint64_t inner = made.status().inode();
  EXPECT_EQ(
      Text(Must<proto::CREATE>(ann_, "owner: 'ann' holder: 7 path: " + At(inner, "a") + Stamp(mount_)).promises()),
      "entries");
  const auto moved = Must<proto::RENAME>(ann_, "from: " + In("f") + "to: " + At(inner, "g") + Stamp(mount_)).promises();
  EXPECT_EQ(Text(moved), "entries file");
  ASSERT_EQ(moved.changed_size(), 3);
  EXPECT_EQ(moved.changed(0).inode(), directory_);
  EXPECT_EQ(moved.changed(2).name(), "g");
  EXPECT_EQ(Text(Must<proto::DELETE>(ann_, "skip_trash: true path: " + At(inner, "g") + Stamp(mount_)).promises()),
            "entries");
  EXPECT_EQ(Poll(mount_).recalls_size(), 0);
  EXPECT_EQ(After(kAtOnce, Begin(admin_, proto::MKDIR, "path: " + At(inner, "b"))), "waits");
}

TEST_F(NameRecalls, TheOldNameOfAHoldersOwnRenameStaysPromised) {
  MakeBusy(mount_);
  ASSERT_EQ(LookUp(mount_, In("sub")), "directory");
  Must<proto::RENAME>(ann_, "from: " + In("sub") + "to: " + In("moved") + Stamp(mount_));
  EXPECT_EQ(After(kAtOnce, Rename("f", "sub")), "waits");
}

TEST_F(NameRecalls, ManyNamesGetPromisesInOneRequest) {
  const auto found = Must<proto::STAT_MANY>(ann_, "paths: " + In("sub") + "paths: " + In("none") + Stamp(mount_));
  ASSERT_EQ(found.outcomes_size(), 2);
  EXPECT_EQ(Text(found.outcomes(0).promises()), "entries directory");
  EXPECT_FALSE(found.outcomes(1).has_promises());
}

TEST_F(NameRecalls, APrunedDirectoryIsMarked) {
  const std::string object = "from_s3 { bucket_depth: 2 } path: '/out/d/prefix/object'";
  Must<proto::MKDIR>(admin_, "parents: true mode: 0755 " + object);
  LookUp(mount_, In("prefix"));
  ASSERT_EQ(After(kAtOnce, Begin(admin_, proto::DELETE, "skip_trash: true " + object)), "waits");
  const proto::NameLeaseResponse told = Poll(mount_);
  ASSERT_EQ(told.recalls_size(), 2);
  EXPECT_TRUE(told.recalls(1).pruned());
}

}  // namespace
}  // namespace picket::sim
