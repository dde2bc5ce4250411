// What a mount answers without asking the master, and that no such answer hides a change (I481, I482).
#include <fmt/format.h>

#include "client/core/acl.h"
#include "proto/links.pb.h"
#include "proto/name_leases.pb.h"
#include "proto/snapshot.pb.h"
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

using mount::kRootNode;

class MountCache : public MountScene {
 protected:
  MountCache() {
    EXPECT_TRUE(Do(fs_->Mkdir("/m/d", false, 0777)) && Do(fs_->Mkdir("/m/d/e", false, 0777)));
    Write("/m/d/f", "first");
    Write("/m/d/e/g", "first");
    MountB({});
    for (const auto method : {proto::STAT, proto::LIST, proto::ACCESS, proto::NAME_LEASE}) Capture(method);
  }

  // It has a holder on return.
  void MountB(mount::Options options) {
    Mount(b_, std::move(options));
    Must(b_, b_->Resolve({}, "d"));
    world_.RunFor(2s);
  }
  void Write(const std::string& path, const std::string& bytes) {
    EXPECT_TRUE(Do(fs_->WriteFile(path, Buffer::Copy(bytes), {.overwrite = true})));
  }

  // What stat(2) and access(2) show.
  std::string Examine(const Machine& machine, const std::string& path, const mount::Caller& caller = {}) {
    const auto node = On(machine, machine->Resolve(caller, path));
    if (!node) return Outcome(node);
    const auto seen = On(machine, machine.mount().GetAttributes(caller, *node));
    if (!seen) return Outcome(seen);
    return fmt::format("{:x} {:o} {} {} {} {} {} {}", seen->inode, seen->mode, seen->links, seen->owner, seen->size,
                       seen->mtime_ns, seen->ctime_ns, Try(machine, machine.mount().Access(caller, *node, 4)));
  }
  std::string Listing(const Machine& machine, const std::string& path, const mount::Caller& caller = {}) {
    const auto node = On(machine, machine->Resolve(caller, path));
    if (!node) return Outcome(node);
    const auto handle = On(machine, machine.mount().OpenDirectory(caller, *node));
    if (!handle) return Outcome(handle);
    const auto all = [](const std::string&) { return true; };
    std::string text;
    for (uint64_t offset = 2;;) {
      const auto entries = Must(machine, machine.mount().ReadDirectory(caller, *handle, offset, false, all));
      if (entries.empty()) break;
      for (const auto& entry : entries) text += fmt::format("{}:{:o} ", entry.name, entry.entry.attributes.mode);
      offset = entries.back().next_offset;
    }
    machine.mount().ReleaseDirectory(*handle);
    return text;
  }
  std::string View(const Machine& machine) {
    std::string text;
    for (const char* path : {"d/f", "d/e/g", "d/new", "d/e", "d", "d/moved/g", "d/.snapshot/s/f"}) {
      text += fmt::format("{}: {}\n", path, Examine(machine, path));
    }
    for (const char* path : {"d", "d/e"}) text += Listing(machine, path) + "\n";
    return text;
  }
  // A lookup that the kernel's cache does not serve.
  std::string Look(const std::string& name, const mount::Caller& caller = {}, mount::NodeId parent = kRootNode) {
    const auto entry = On(b_, b_.mount().Lookup(caller, parent, name));
    return entry ? fmt::format("{:o}", entry->attributes.mode) : Outcome(entry);
  }
  // Since the last call, without polls.
  size_t Questions() {
    return TakeCaptured(proto::STAT).size() + TakeCaptured(proto::LIST).size() + TakeCaptured(proto::ACCESS).size();
  }
  size_t Polls() { return TakeCaptured(proto::NAME_LEASE).size(); }

  // A second after each change, `b` must show the same as a mount that caches nothing.
  void ExpectEveryChangeToShow() {
    Mount(a_, {.cache_timeout = 0s});
    std::string before = View(b_);
    const auto expect = [&](const std::string& what, const auto& outcome) {
      ASSERT_EQ(Outcome(outcome), "ok") << what;
      world_.RunFor(1s);
      const std::string seen = View(b_);
      EXPECT_EQ(seen, View(a_)) << what;
      EXPECT_NE(seen, std::exchange(before, seen)) << what;
      world_.RunFor(1s);
      EXPECT_EQ(View(b_), seen) << what;
    };
    expect("mode", Do(fs_->SetMode("/m/d/f", 0600)));
    expect("owner", Do(fs_->SetOwner("/m/d/f", "ann", "")));
    expect("attribute", Do(fs_->SetXattr("/m/d/f", "user.a", "b", std::nullopt, {})));
    expect("truncation", Do(fs_->Truncate("/m/d/f", 2, {})));
    proto::LinkRequest link;
    link.set_existing("/m/d/f");
    link.set_path("/outside");
    expect("link outside", Do(fs_->Change<proto::NewNameResponse>(proto::LINK, link)));
    expect("mode by that link", Do(fs_->SetMode("/outside", 0644)));
    expect("end of that link", Do(fs_->Remove("/outside", false, true)));
    const File log = Open(a_, "d/f", {.write = true, .append = true});
    for (int i = 0; i < 2; ++i) {
      Must(a_, a_->Write(log, 0, "more"));
      expect("open file", On(a_, a_.mount().Fsync({}, log.opened.handle)));
    }
    Must(a_, a_->Write(log, 0, "last"));
    expect("close", On(a_, a_->Close(log)));
    expect("creation", Do(fs_->WriteFile("/m/d/new", Buffer::Copy("new"), {})));
    expect("replacement", Do(fs_->Rename("/m/d/new", "/m/d/f", true)));
    expect("trash", Do(fs_->Remove("/m/d/f", false, false)));
    expect("creation anew", Do(fs_->WriteFile("/m/d/f", Buffer::Copy("again"), {})));
    expect("directory's name", Do(fs_->Rename("/m/d/e", "/m/d/moved", false)));
    expect("old name", Do(fs_->Rename("/m/d/moved", "/m/d/e", false)));
    expect("directory's mode", Do(fs_->SetMode("/m/d/e", 0744)));
    expect("mode above the mount", Do(fs_->SetMode("/", 0700)));
    expect("old mode", Do(fs_->SetMode("/", 0755)));
    const proto::Acl acl = ParseAclText("user:ann:---", true).value();
    expect("ACL above the mount", Do(CallAcl(fs_.get(), "/", proto::AclRequest::MODIFY, acl)));
    expect("old ACL", Do(CallAcl(fs_.get(), "/", proto::AclRequest::REMOVE_ALL)));
    expect("tree", Do(fs_->Remove("/m/d/e", true, true)));
    proto::SnapshotRequest snapshot;
    snapshot.set_path("/m/d");
    snapshot.set_name("s");
    for (const auto action : {proto::SnapshotRequest::CREATE, proto::SnapshotRequest::REMOVE}) {
      snapshot.set_action(action);
      expect("snapshot", Do(fs_->Snapshot(snapshot)));
    }
  }
};

TEST_F(MountCache, RepeatedWorkCostsOnePollWhateverChangesElsewhere) {
  for (int i = 0; i < 300; ++i) ASSERT_TRUE(Do(fs_->Mkdir(fmt::format("/m/d/e/{}", i), false, 0755)));
  const auto work = [this] {
    std::string text = Listing(b_, "d/e");
    for (const char* path : {"", "d/f", "d/e/g", "d/e/7", "d/none"}) text += Examine(b_, path);
    return text;
  };
  const std::string first = work();
  world_.RunFor(2s);
  work();
  EXPECT_GT(Questions() + Polls(), 0U);
  for (int i = 0; i < 300; ++i) {
    ASSERT_TRUE(Do(fs_->Mkdir(fmt::format("/{}", i), false, 0755)) && Do(fs_->SetMode(fmt::format("/{}", i), 0700)));
  }
  world_.RunFor(5s);
  Polls();
  world_.RunFor(10min);
  EXPECT_EQ(Questions(), 0U);
  EXPECT_LE(Polls(), 2 * 61U);  // of both mounts
  EXPECT_EQ(work(), first);
  EXPECT_EQ(Questions(), 0U);
  EXPECT_LE(Polls(), 2U);  // one gets the lease, and the next waits
}

TEST_F(MountCache, EveryChangeShowsWithinASecond) { ExpectEveryChangeToShow(); }

TEST_F(MountCache, TheBoundChangesNoResult) {
  MountB({.max_nodes = 4});
  ExpectEveryChangeToShow();
}

TEST_F(MountCache, AShortTimeoutBoundsTheAgeOfAttributes) {
  MountB({.cache_timeout = 20ms});
  for (uint32_t mode = 0700; mode < 0710; ++mode) {
    ASSERT_TRUE(Do(fs_->SetMode("/m/d", mode)));
    world_.RunFor(21ms);
    EXPECT_EQ(Look("d"), fmt::format("{:o}", mode));
  }
}

TEST_F(MountCache, MoreChangesThanThePollListsAreNotMissed) {
  constexpr int kFiles = 300;
  for (int i = 0; i < kFiles; ++i) Write(fmt::format("/m/d/e/{}", i), "");
  const mount::NodeId parent = Must(b_, b_->Resolve({}, "d/e"));
  EXPECT_NE(Listing(b_, "d/e"), "");
  world_.RunFor(3s);
  b_.node.Pause();
  for (int i = 0; i < kFiles; ++i) ASSERT_TRUE(Do(fs_->SetMode(fmt::format("/m/d/e/{}", i), 0604)));
  b_.node.Resume();
  world_.RunFor(1s);
  EXPECT_EQ(Look(std::to_string(kFiles - 1), {}, parent), "604");
}

TEST_F(MountCache, NoAnswerOutlastsItsMaster) {
  Write("/m/other", "x");
  EXPECT_NE(Look("d") + Look("other"), "");
  b_.node.Pause();
  ASSERT_TRUE(Do(fs_->SetMode("/m/d", 0775)));
  Reboot(master());
  b_.node.Resume();
  for (const char* name : {"other", "other", "d"}) {
    world_.RunFor(2s);
    EXPECT_EQ(Look(name), fmt::format("{:o}", Do(fs_->Stat(std::string("/m/") + name))->mode()));
  }
}

TEST_F(MountCache, AStatusThatANoticeHasOvertakenIsNotKept) {
  ASSERT_TRUE(Do(fs_->Mkdir("/m/d/e/late", false, 0777)));
  const mount::NodeId parent = Must(b_, b_->Resolve({}, "d/e"));
  proto::StatRequest request;
  request.set_path("/m/d/e/late");
  const auto old = Do(fs_->Ask<proto::StatResponse>(proto::STAT, request)).value();
  // The repeated request gets the answer to the first, as if that had been delayed.
  LoseAnswers(proto::STAT, "");
  const auto late = Begin(b_, b_.mount().Lookup({}, parent, "late"));
  world_.RunFor(1s);
  ASSERT_TRUE(Do(fs_->SetMode("/m/d/e/late", 0777 | 01000)));
  AlterAnswers<proto::StatResponse>(proto::STAT, [&old](auto& answer, Message&) {
    *answer.mutable_status() = old.status();
    answer.set_revision(old.revision());
  });
  ASSERT_EQ(Await(late).value().attributes.mode, 0777U);
  NothingIsLostAnyMore();
  world_.RunFor(1s);
  EXPECT_EQ(Look("late", {}, parent), "1777");
}

TEST_F(MountCache, ItsOwnChangesShowAtOnce) {
  Write("/m/d/e/f", "x");
  world_.RunFor(11s);
  const mount::NodeId parent = Must(b_, b_->Resolve({}, "d/e"));
  const auto listing = [&] { return Listing(b_, "d/e"); };
  const auto modes = [&] { return Look("f", {}, parent) + " " + Look("h", {}, parent); };
  EXPECT_EQ(listing(), "f:644 g:644 ");
  ASSERT_TRUE(Do(fs_->SetOwner("/m/d/e/f", "ann", "")));
  world_.RunFor(1s);
  EXPECT_EQ(listing(), "f:644 g:644 ");
  Questions();
  Must(b_, b_.mount().SetAttributes({}, Must(b_, b_->Resolve({}, "d/e/f")), {.mode = 0600}));
  EXPECT_EQ(listing(), "f:600 g:644 ");
  Must(b_, b_.mount().Rename({}, parent, "f", parent, "h", false));
  EXPECT_EQ(modes() + " " + listing(), "NOT_FOUND 600 g:644 h:600 ");
  Must(b_, b_.mount().Unlink({}, parent, "h"));
  Must(b_, b_.mount().Mkdir({}, parent, "f", {.mode = 0750}));
  EXPECT_EQ(modes() + " " + listing() + Listing(b_, "d/e/f"), "750 NOT_FOUND f:750 g:644 ");
  EXPECT_EQ(Questions(), 0U);
}

TEST_F(MountCache, AnOpenDirectoryHidesNoOwnChangeOfAForgottenFile) {
  ASSERT_TRUE(Do(fs_->SetOwner("/m/d/e/g", "ann", "")));
  const mount::NodeId parent = Must(b_, b_->Resolve({}, "d/e"));
  const mount::HandleId handle = Must(b_, b_.mount().OpenDirectory({}, parent));
  const mount::NodeId file = Must(b_, b_.mount().Lookup({}, parent, "g")).node;
  Must(b_, b_.mount().SetAttributes({}, file, {.mode = 0600}));
  b_.mount().Forget(file, 1);
  const auto all = [](const std::string&) { return true; };
  const mount::Entry listed = Must(b_, b_.mount().ReadDirectory({}, handle, 2, true, all)).at(0).entry;
  EXPECT_EQ(Must(b_, b_.mount().GetAttributes({}, listed.node)).mode, 0600U);
}

TEST_F(MountCache, AfterTwoMissesOneListingAnswersAllOthers) {
  const mount::NodeId parent = Must(b_, b_->Resolve({}, "d/e"));
  Questions();
  for (int i = 0; i < 50; ++i) EXPECT_EQ(Look(std::to_string(i), {}, parent), "NOT_FOUND");
  EXPECT_EQ(Look("g", {}, parent), "644");
  EXPECT_EQ(Questions(), 3U);
}

TEST_F(MountCache, ManyLookupsInOneDirectoryTakeFewRequests) {
  constexpr int kNames = 600;
  for (int i = 0; i < kNames; ++i) ASSERT_TRUE(Do(fs_->Mkdir(fmt::format("/m/d/e/{}", i), false, 0755)));
  const mount::NodeId parent = Must(b_, b_->Resolve({}, "d/e"));
  Questions();
  for (int i = 0; i < kNames; ++i) EXPECT_EQ(Look(std::to_string(i), {}, parent), "755");
  EXPECT_LE(Questions(), 18U);
}

TEST_F(MountCache, AListingShowsAChangeOfNamesAtOnce) {
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Listing(b_, "d/e"), "g:644 ");
  ASSERT_TRUE(Do(fs_->Remove("/m/d/e/g", false, true)));
  EXPECT_EQ(Listing(b_, "d/e"), "");
  Write("/m/d/e/h", "");
  EXPECT_EQ(Listing(b_, "d/e"), "h:644 ");
}

TEST_F(MountCache, ANoticeDropsTheKernelsAttributes) {
  MountB({.cache_timeout = 1min});
  const File file = Open(b_, "d/f", kRead);
  EXPECT_EQ(Must(b_, b_->Read(file, 0, 100)), "first");
  ASSERT_TRUE(Do(fs_->SetMode("/m/d/f", 0666)));
  Put(a_, "d/f", "longer than before");
  world_.RunFor(600ms);
  EXPECT_EQ(Must(b_, b_->Read(file, 0, 100)), "longer than before");
}

TEST_F(MountCache, AnOpenFindsAFileThatWasMissingAMomentAgo) {
  for (int i = 0; i < 3; ++i) EXPECT_EQ(Look("f"), "NOT_FOUND");
  Questions();
  EXPECT_EQ(Look("f"), "NOT_FOUND");
  EXPECT_EQ(Questions(), 0U);
  Put(a_, "f", "closed");
  EXPECT_EQ(Get(b_, "f"), "closed");
}

TEST_F(MountCache, AnOpenFindsAFileInADirectoryThatWasJustReplaced) {
  EXPECT_EQ(Get(b_, "d/e/g"), "first");
  world_.RunFor(2s);
  EXPECT_EQ(Get(b_, "d/f"), "first");
  ASSERT_TRUE(Do(fs_->Rename("/m/d/e", "/m/d/old", false)) && Do(fs_->Mkdir("/m/d/e", false, 0777)));
  Write("/m/d/e/g", "second");
  EXPECT_EQ(Get(b_, "d/e/g"), "second");
}

TEST_F(MountCache, AnOpenFindsTheFileThatHasJustReplacedAnother) {
  // The kernel caches no name in such a directory, so each open looks it up.
  ASSERT_TRUE(Do(fs_->SetMode("/m", 0767)));
  MountB({.several_users = true});
  Write("/m/f", "old");
  for (int i = 0; i < 3; ++i) EXPECT_EQ(Get(b_, "f"), "old");
  Write("/m/f", "new");
  EXPECT_EQ(Get(b_, "f"), "new");
}

TEST_F(MountCache, NoUserGetsAnothersAnswers) {
  ASSERT_TRUE(Do(fs_->SetOwner("/m/d", "bob", "bob")) && Do(fs_->SetMode("/m/d", 0710)));
  MountB({.several_users = true});
  const mount::Caller bob{std::make_shared<mount::User>("bob", "bob")};
  const mount::Caller eve{std::make_shared<mount::User>("eve", "eve")};
  const mount::NodeId directory = Must(b_, b_->Resolve(bob, "d"));
  const auto tries = [&](const mount::Caller& caller) {
    return std::vector{Look("f", caller, directory), Look("none", caller, directory),
                       Try(b_, b_.mount().OpenDirectory(caller, directory)),
                       Try(b_, b_.mount().Access(caller, directory, 1))};
  };
  for (int i = 0; i < 3; ++i) {
    EXPECT_THAT(tries(bob), testing::Each(testing::Ne("PERMISSION_DENIED")));
    EXPECT_THAT(tries(eve), testing::Each("PERMISSION_DENIED"));
  }
  // The kernel would judge by its own groups.
  Must(b_, b_->Resolve(bob, "d/f"));
  EXPECT_GT(b_->TimeOf(kRootNode, "d"), 0ns);
  EXPECT_EQ(b_->TimeOf(directory, "f"), 0ns);
  EXPECT_FALSE(b_.mount().LookupAtOnce(kPid, directory, "f"));
}

}  // namespace
}  // namespace picket::sim
