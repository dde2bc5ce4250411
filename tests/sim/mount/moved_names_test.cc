// No name that another client has changed directs an open or a change (I481, I610, I1085 to I1088, I1102).
#include <fmt/format.h>

#include "client/core/bucket.h"
#include "proto/name_leases.pb.h"
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

using mount::kRootNode;
using mount::NodeId;

class MountMovedNames : public MountScene {
 protected:
  static constexpr std::array kCounted{proto::STAT, proto::LIST, proto::GET_FILE};

  MountMovedNames() {
    MakeTree("old");
    world_.RunFor(2s);
    for (const auto method : kCounted) Capture(method);
  }
  void MakeTree(const std::string& content) {
    for (const char* path : {"/m/a", "/m/a/b", "/m/a/b/c"}) EXPECT_TRUE(Do(fs_->Mkdir(path, true, 0777)));
    EXPECT_TRUE(Do(fs_->WriteFile("/m/a/b/c/f", Buffer::Copy(content), {.overwrite = true, .mode = 0666})));
  }
  // Returns how long the rename took.
  Nanos Move(const std::string& path) {
    const Nanos begun = world_.now();
    EXPECT_TRUE(Do(fs_->Rename("/m/" + path, fmt::format("/m/moved{}", ++moves_), false)));
    return world_.now() - begun;
  }
  void Replace(const std::string& path, const std::string& content = "new") {
    Move(path);
    MakeTree(content);
  }

  NodeId Walk(const std::string& path) { return Must(b_, b_->Resolve(thread_, path)); }
  // On return the mount has a lease, and the kernel has each name of the path anew.
  NodeId Cache(const std::string& path) {
    Walk(path);
    world_.RunFor(150ms);
    return Walk(path);
  }
  std::string Read() { return Must(b_, b_->ReadFile(thread_, "a/b/c/f")); }
  uint64_t InodeAt(const std::string& path) {
    const auto node = On(b_, b_->Resolve(thread_, path));
    return node ? Must(b_, b_.mount().GetAttributes(thread_, *node)).inode : 0;
  }
  uint64_t StoredInode(const std::string& path) {
    return Do(fs_->Stat("/m/" + path)).value_or(proto::FileStatus()).inode();
  }
  size_t Requests() {
    size_t count = 0;
    for (const auto method : kCounted) count += TakeCaptured(method).size();
    return count;
  }
  size_t CountEntries(NodeId directory) {
    const mount::HandleId handle = Must(b_, b_.mount().OpenDirectory(thread_, directory));
    const auto all = [](const std::string&) { return true; };
    return Must(b_, b_.mount().ReadDirectory(thread_, handle, 2, true, all)).size();
  }
  void CutPolls() {
    LoseRequests(proto::NAME_LEASE, "", SIZE_MAX);
    LoseAnswers(proto::NAME_LEASE, "", SIZE_MAX);
  }
  // The mount goes on taking its lease for live, as it does if its machine's clocks stand still.
  void StopClocks(const std::string& cached) {
    AlterAnswers<proto::NameLeaseResponse>(proto::NAME_LEASE, [](auto& answer, Message&) {
      if (answer.lease_ms() > 0) answer.set_lease_ms(60'000);
    });
    Mount(b_, {.cache_timeout = 1min});
    world_.RunFor(1s);
    Cache(cached);
    CutPolls();
  }

  const mount::Caller thread_{.pid = 70};
  int moves_ = 0;
};

TEST_F(MountMovedNames, AWalkFindsWhatHasTheNameNow) {
  for (const std::string moved : {"a", "a/b", "a/b/c", "a/b/c/f"}) {
    for (const std::string how : {"rename", "trash", "delete"}) {
      world_.RunFor(11s);
      Cache("a/b/c/f");
      if (how == "rename") {
        Move(moved);
      } else {
        ASSERT_TRUE(Do(fs_->Remove("/m/" + moved, true, how == "delete")));
      }
      EXPECT_EQ(InodeAt("a/b/c/f"), 0U) << how << " " << moved;
      MakeTree("new");
      EXPECT_EQ(InodeAt("a/b/c/f"), StoredInode("a/b/c/f")) << how << " " << moved;
    }
  }
}

TEST_F(MountMovedNames, TheKernelHasANameFor100MillisecondsAndTheDepthOfAPathCostsNoRequests) {
  Cache("a/b/c/f");
  EXPECT_THAT(b_->TimeOf(kRootNode, "a"), testing::AllOf(testing::Gt(90ms), testing::Le(100ms)));
  Requests();
  for (int i = 0; i < 30; ++i) Cache("a/b/c/f");
  EXPECT_EQ(Requests(), 0U);
  Read();
  EXPECT_EQ(Requests(), 1U);
}

TEST_F(MountMovedNames, ARecallIsConfirmedAtOnceOrWhenTheKernelsNamesHaveExpired) {
  Cache("a/b/c/f");
  EXPECT_LT(Move("a/b/c/f"), 150ms);
  MakeTree("new");
  world_.RunFor(11s);
  Cache("a/b");
  EXPECT_LT(Move("a"), 30ms);
  for (const std::string moved : {"a", "a/b/c/f"}) {
    MakeTree("new");
    world_.RunFor(11s);
    b_->invalidations_wait = true;
    Cache("a/b/c/f");
    // The mount cannot tell a visit that waits for good from a slow one, unless a call waits as well.
    EXPECT_LT(Move(moved), moved == "a" ? 330ms : 150ms);
    EXPECT_EQ(InodeAt("a/b/c/f"), 0U) << moved;
  }
}

TEST_F(MountMovedNames, TheWaitsForTwoRecallsDoNotAddUp) {
  ASSERT_TRUE(Do(fs_->WriteFile("/m/a/g", Buffer::Copy("x"), {})));
  const NodeId directory = Cache("a/b/c");
  Cache("a/b/c/f");
  Cache("a/g");
  b_->invalidations_wait = true;
  const auto first = Spawn(fs_->Mkdir("/m/a/new", false, 0777));
  world_.RunFor(20ms);
  const Nanos begun = world_.now();
  const auto second = Spawn(fs_->Mkdir("/m/a/b/c/new", false, 0777));
  // A thread walks the second path all the time.
  for (; !second->value && world_.now() < begun + 1s; world_.RunFor(1ms)) {
    if (const auto entry = b_.mount().LookupAtOnce(kPid, directory, "f")) b_->Remember(directory, "f", *entry);
  }
  EXPECT_TRUE(Await(first) && Await(second));
  EXPECT_LT(world_.now() - begun, 150ms);
}

TEST_F(MountMovedNames, AnIdleMountDelaysNobodyAndRenewsBeforeItsNextUse) {
  Mount(b_, {.cache_timeout = 1min});
  world_.RunFor(1s);
  Cache("a/b/c/f");
  world_.RunFor(3s);
  CutPolls();
  EXPECT_LT(Move("a/b/c/f"), 30ms);
  EXPECT_EQ(InodeAt("a/b/c/f"), 0U);
}

TEST_F(MountMovedNames, AMountThatIsCutOffUsesNoNameBeyondItsLease) {
  Cache("a/b/c/f");
  world_.RunFor(5ms);
  CutPolls();
  b_->invalidations_wait = true;
  const Nanos begun = world_.now();
  const auto rename = Spawn(fs_->Rename("/m/a", "/m/moved", false));
  // A thread that walks the path all the time keeps the kernel's names as long as it may.
  while (!rename->value && b_.mount().LookupAtOnce(kPid, kRootNode, "a")) {
    b_->Remember(kRootNode, "a", *b_.mount().LookupAtOnce(kPid, kRootNode, "a"));
    world_.RunFor(1ms);
  }
  ASSERT_TRUE(Await(rename));
  EXPECT_LE(world_.now() - begun, 1s);
  EXPECT_EQ(b_->TimeOf(kRootNode, "a"), 0ns);
  EXPECT_EQ(InodeAt("a"), 0U);
}

TEST_F(MountMovedNames, ALeaseThatIsAskedBackIsReturnedWhenTheKernelsNamesHaveExpired) {
  Cache("a");
  std::optional<Nanos> left;
  AlterAnswers<proto::NameLeaseResponse>(proto::NAME_LEASE, [](auto& answer, Message&) { answer.set_lease_ms(0); });
  AlterRequests<proto::NameLeaseRequest>(proto::NAME_LEASE, [&](auto& request, Message& message) {
    const bool returns = &message.from == &b_.node && request.wish() == proto::NameLeaseRequest::RETURN;
    if (returns && !left) left = b_->TimeOf(kRootNode, "a");
  });
  for (int i = 0; i < 200 && !left; ++i) {
    if (const auto entry = b_.mount().LookupAtOnce(kPid, kRootNode, "a")) b_->Remember(kRootNode, "a", *entry);
    world_.RunFor(5ms);
  }
  NothingIsLostAnyMore();
  EXPECT_EQ(left, 0ns);
}

TEST_F(MountMovedNames, AFileInABusyDirectoryGetsNoTimeInTheKernel) {
  const NodeId directory = Cache("a/b/c");
  Cache("a/b/c/f");
  for (int i = 0; i < 40; ++i) {
    MakeTree(std::to_string(i));
    EXPECT_EQ(InodeAt("a/b/c/f"), StoredInode("a/b/c/f"));
    EXPECT_EQ(b_->TimeOf(directory, "f"), 0ns);
    Requests();
    Walk("a/b/c/f");
    EXPECT_EQ(Requests(), 0U);
    // The master ends a brief promise without a recall.
    for (int pause = 0; pause < i % 8; ++pause) {
      Cache("a/b");
      world_.RunFor(100ms);
    }
  }
}

TEST_F(MountMovedNames, AnAnswerThatARecallHasOvertakenIsNotKept) {
  const NodeId directory = Cache("a/b/c");
  std::optional<proto::ListResponse> first;
  AlterAnswers<proto::ListResponse>(proto::LIST, [&first](auto& answer, Message& message) {
    if (first) {
      answer = *first;
      return;
    }
    first = answer;
    message.PutOff();
    message.header.mutable_error()->set_retry_after_ms(400);
  });
  const auto late = Begin(b_, b_.mount().OpenDirectory(thread_, directory));
  world_.RunUntil([&first] { return first.has_value(); }, 1s);
  ASSERT_TRUE(Do(fs_->Mkdir("/m/a/b/c/new", false, 0777)));
  ASSERT_TRUE(Await(late));
  NothingIsLostAnyMore();
  EXPECT_NE(InodeAt("a/b/c/new"), 0U);
}

TEST_F(MountMovedNames, ItsOwnRenameCarriesTheKernelsTimeUnderAPromise) {
  ASSERT_TRUE(Do(fs_->Mkdir("/m/to", false, 0777)));
  const NodeId to = Cache("to");
  const NodeId from = Cache("a/b/c");
  Cache("a/b/c/f");
  const Nanos expiry = world_.now() + b_->TimeOf(from, "f");
  ASSERT_GT(expiry, world_.now() + 90ms);
  Must(b_, b_.mount().Rename(thread_, from, "f", to, "g", false));
  EXPECT_LT(world_.now(), expiry);
  ASSERT_TRUE(Do(fs_->Mkdir("/m/to/other", false, 0777)));  // after which no promise covers the file
  EXPECT_GE(world_.now(), expiry);
}

TEST_F(MountMovedNames, TheKernelHasMovedADirectoryWhenItsRenameReturns) {
  const NodeId working = Cache("a/b/c");
  b_->in_use = {working};
  std::string path = "/a";
  int round = 0;
  for (const Nanos idle : {0s, 0s, 20s, 20s}) {
    world_.RunFor(idle);
    const std::string parent = fmt::format("/new{}/er", ++round);
    ASSERT_TRUE(Do(fs_->Mkdir("/m" + parent, true, 0777)));
    const Nanos begun = world_.now();
    ASSERT_TRUE(Do(fs_->Rename("/m" + path, "/m" + parent + "/a", false)));
    EXPECT_LT(world_.now() - begun, 30ms);
    path = parent + "/a";
    EXPECT_EQ(b_->PathOf(working), path + "/b/c");
  }
  // It has looked none of these names up.
  ASSERT_TRUE(Do(fs_->Rename("/m/new4", "/m/last", false)));
  EXPECT_EQ(b_->PathOf(working), "/last/er/a/b/c");
  EXPECT_FALSE(b_->broke_one_in_use);
}

TEST_F(MountMovedNames, ADirectoryThatCannotBeReachedLeavesItsOldParent) {
  ASSERT_TRUE(Do(fs_->Mkdir("/outside", false, 0777)));
  const NodeId working = Cache("a/b");
  const NodeId below = Cache("a/b/c");
  b_->in_use = {working, below};
  ASSERT_TRUE(Do(fs_->Rename("/m/a/b", "/outside/b", false)));
  EXPECT_THAT(b_->PathOf(working), testing::StartsWith("/(moved)"));
  EXPECT_EQ(b_->PathOf(below), "?");
  Must(b_, b_.mount().Unlink(thread_, below, "f"));
}

TEST_F(MountMovedNames, ADirectoryThatTheKernelCannotMoveYetLosesItsOldPathAndMovesLater) {
  const NodeId working = Cache("a");
  b_->in_use = {working};
  b_->visits_end = mount::KernelCache::Visited::kBusy;
  EXPECT_LT(Move("a"), 330ms);
  world_.RunFor(1s);
  EXPECT_EQ(b_->PathOf(working), "?");
  b_->visits_end.reset();
  world_.RunFor(1s);
  EXPECT_EQ(b_->PathOf(working), "/moved1");
}

TEST_F(MountMovedNames, TheDirectoriesBelowALateMoveGetTheirPathsBack) {
  const NodeId working = Cache("a/b/c");
  b_->in_use = {Walk("a"), Walk("a/b"), working};
  b_->visits_end = mount::KernelCache::Visited::kBusy;
  Move("a");
  world_.RunFor(1s);
  EXPECT_EQ(b_->PathOf(working), "?");
  b_->visits_end.reset();
  world_.RunFor(1s);
  EXPECT_EQ(b_->PathOf(working), "/moved1/b/c");
}

TEST_F(MountMovedNames, AMoveWhosePlaceTheMasterDoesNotTellIsNotConfirmedAndShowsNoMadeUpPath) {
  const NodeId working = Cache("a/b/c");
  b_->in_use = {Walk("a"), Walk("a/b"), working};
  world_.RunFor(3s);
  AlterAnswers<proto::NameLeaseResponse>(proto::NAME_LEASE, [](auto& answer, Message& message) {
    if (answer.place_size() > 0) message.PutOff();
  });
  const auto rename = Spawn(fs_->Rename("/m/a", "/m/moved", false));
  for (int step = 0; step < 300; ++step) {
    world_.RunFor(10ms);
    ASSERT_THAT(b_->PathOf(working), testing::Not(testing::HasSubstr("(moved)")));
    ASSERT_FALSE(step < 80 && rename->value) << "the master must wait until it may forget the holder";
  }
  ASSERT_TRUE(Await(rename));
  NothingIsLostAnyMore();
  world_.RunFor(3s);
  EXPECT_EQ(b_->PathOf(working), "/moved/b/c");
}

TEST_F(MountMovedNames, WhenMovesWereLostItAsksForAllItsDirectories) {
  const NodeId working = Cache("a/b/c");
  b_->in_use = {working};
  AlterAnswers<proto::NameLeaseResponse>(proto::NAME_LEASE, [](auto& answer, Message&) {
    answer.set_moves_lost(answer.recalls_size() > 0);
    answer.clear_recalls();
  });
  Move("a");
  world_.RunFor(50ms);
  EXPECT_EQ(b_->PathOf(working), "/moved1/b/c");
}

TEST_F(MountMovedNames, ACallThatHasWaitedForAPausedMountWalksAgainIfADirectoryHasAnotherParent) {
  ASSERT_TRUE(Do(fs_->WriteFile("/m/a/who", Buffer::Copy("x"), {})));
  const NodeId parent = Cache("a");
  const NodeId working = Cache("a/b");
  b_->in_use = {working};
  for (const auto& [from, to, outcome] : {std::tuple("/a/b", "/a/c", "ok"), std::tuple("/a/c", "/c", "ESTALE")}) {
    world_.RunFor(3s);
    b_.node.Pause();
    ASSERT_TRUE(Do(fs_->Rename(std::string("/m") + from, std::string("/m") + to, false)));
    const auto lookup = Begin(b_, b_.mount().Lookup(thread_, parent, "who"));
    b_.node.Resume();
    ASSERT_TRUE(Await(lookup));
    EXPECT_EQ(b_->PathOf(working), to);
    EXPECT_EQ(Try(b_, b_.mount().Mkdir({.pid = 80}, working, outcome, {.mode = 0777})), "ok");
    EXPECT_EQ(Try(b_, b_.mount().Mkdir(thread_, parent, "made", {.mode = 0777})), outcome);
  }
  Must(b_, b_.mount().Mkdir(thread_, kRootNode, "made", {.mode = 0777}));
}

TEST_F(MountMovedNames, ARemovedWorkingDirectoryIsEmpty) {
  ASSERT_TRUE(Do(fs_->Mkdir("/m/empty", false, 0777)));
  const NodeId working = Cache("empty");
  b_->in_use = {working};
  ASSERT_TRUE(Do(fs_->Remove("/m/empty", false, true)));
  world_.RunFor(2s);
  EXPECT_EQ(CountEntries(working), 0U);
  EXPECT_EQ(Must(b_, b_.mount().GetAttributes(thread_, working)).links, 0U);
}

TEST_F(MountMovedNames, AWorkingDirectoryFollowsARenameAndLosesItsOldPath) {
  b_->visits_end = mount::KernelCache::Visited::kRefused;
  for (const Nanos idle : {0s, 1min + 0s}) {
    const NodeId working = Cache("a/b/c");
    b_->in_use = {working};
    b_->broke_one_in_use = false;
    world_.RunFor(idle);
    Replace("a");
    EXPECT_TRUE(b_->broke_one_in_use);
    Must(b_, b_.mount().Unlink(thread_, working, "f"));
    EXPECT_EQ(StoredInode(fmt::format("moved{}/b/c/f", moves_)), 0U);
    EXPECT_EQ(Read(), "new");
  }
}

TEST_F(MountMovedNames, WhatIsEnteredOrMovedBelowAMovedDirectoryGetsNoOldPath) {
  b_->visits_end = mount::KernelCache::Visited::kRefused;
  ASSERT_TRUE(Do(fs_->Mkdir("/m/own/below", true, 0777)));
  const NodeId working = Cache("a");
  const NodeId below = Cache("own/below");
  b_->in_use = {working};
  Move("a");
  const mount::Entry entered = Must(b_, b_.mount().Lookup(thread_, working, "b"));
  b_->in_use = {entered.node, below};
  b_->broke_one_in_use = false;
  b_->Remember(working, "b", entered);
  EXPECT_TRUE(std::exchange(b_->broke_one_in_use, false));
  Must(b_, b_.mount().Rename(thread_, kRootNode, "own", working, "own", false));
  EXPECT_TRUE(b_->broke_one_in_use);
}

TEST_F(MountMovedNames, ANewMasterTellsWhichDirectoriesHaveMoved) {
  const NodeId working = Cache("a/b/c");
  b_->in_use = {working};
  world_.RunFor(3s);
  Reboot(master());
  world_.RunFor(5s);
  EXPECT_FALSE(b_->broke_one_in_use);
  b_.node.Pause();
  Reboot(master());
  Replace("a");
  b_.node.Resume();
  world_.RunFor(5s);
  EXPECT_EQ(b_->PathOf(working), "/moved1/b/c");
  Must(b_, b_.mount().Unlink(thread_, working, "f"));
}

TEST_F(MountMovedNames, AfterStoppedClocksNothingIsDoneByTheOldName) {
  for (const std::string call : {"unlink", "overwrite", "chmod", "chdir"}) {
    NothingIsLostAnyMore();
    StopClocks("a/b/c/f");
    const uint64_t old = StoredInode("a/b/c/f");
    Replace("a");
    const NodeId directory = Walk("a/b/c");
    const NodeId file = Walk("a/b/c/f");
    ASSERT_EQ(Must(b_, b_.mount().GetAttributes(thread_, file)).inode, old);
    b_->in_use = {directory, file};
    if (call == "chdir") world_.RunFor(1s);
    const std::string outcome =
        call == "overwrite" ? Try(b_, b_.mount().Open(thread_, file, {.write = true, .truncate = true}))
        : call == "chmod"   ? Try(b_, b_.mount().SetAttributes(thread_, file, {.atime_now = true, .mtime_now = true}))
                            : Try(b_, b_.mount().Unlink(thread_, directory, "f"));
    EXPECT_EQ(outcome, "ESTALE") << call;
    EXPECT_EQ(Try(b_, b_.mount().GetAttributes(thread_, directory)), "ESTALE") << call;
    EXPECT_EQ(Try(b_, b_.mount().Mkdir(thread_, directory, "late", {.mode = 0777})), "ESTALE") << call;
    EXPECT_EQ(InodeAt("a/b/c/f"), StoredInode("a/b/c/f")) << call;
    EXPECT_EQ(Do(fs_->Stat(fmt::format("/m/moved{}/b/c/f", moves_))).value().length(), 3U) << call;
  }
}

TEST_F(MountMovedNames, AfterStoppedClocksAnOldSymbolicLinkLeadsNowhere) {
  Must(a_, a_.mount().Symlink({}, kRootNode, "link", "a/b/c"));
  StopClocks("link");
  ASSERT_TRUE(Do(fs_->Remove("/m/link", false, true)));
  EXPECT_EQ(Must(b_, b_.mount().ReadLink(thread_, Walk("link"))), "a/b/c");
  EXPECT_EQ(Try(b_, b_->Resolve(thread_, "a/b/c")), "ESTALE");
  EXPECT_EQ(InodeAt("link"), 0U);
  EXPECT_EQ(Read(), "old");
}

TEST_F(MountMovedNames, ARecallThatWasNeverConfirmedCountsAsALostName) {
  const NodeId directory = Cache("a/b/c");
  b_->in_use = {directory};
  LoseRequests(proto::NAME_LEASE, "", SIZE_MAX);
  Move("a");
  EXPECT_EQ(Try(b_, b_.mount().Unlink(thread_, directory, "f")), "ESTALE");
  world_.RunFor(1s);
  EXPECT_EQ(Try(b_, b_.mount().Unlink(thread_, directory, "f")), "ESTALE");
}

TEST_F(MountMovedNames, ANameThatAListingCorrectsDuringTheCheckCountsAsLost) {
  StopClocks("a/b/c/f");
  const mount::HandleId root = Must(b_, b_.mount().OpenDirectory(thread_, kRootNode));
  const auto all = [](const std::string&) { return true; };
  Must(b_, b_.mount().ReadDirectory(thread_, root, 0, true, all));
  Replace("a");
  const NodeId directory = Walk("a/b/c");
  b_->in_use = {directory};
  LoseRequests(proto::STAT_MANY, "");
  const auto unlink = Begin(b_, b_.mount().Unlink(thread_, directory, "f"));
  world_.RunFor(300ms);
  Must(b_, b_.mount().ReadDirectory(thread_, root, 0, true, all));
  EXPECT_EQ(Outcome(Await(unlink)), "ESTALE");
}

TEST_F(MountMovedNames, ANameThatItsOwnLateRenameHasFreedDirectsNothing) {
  StopClocks("a/b/c/f");
  const NodeId directory = Walk("a/b/c");
  const NodeId file = Walk("a/b/c/f");
  AlterAnswers<proto::RenameResponse>(proto::RENAME, [](auto&, Message& answer) { answer.PutOff(); });
  const auto rename = Begin(b_, b_.mount().Rename(thread_, directory, "f", directory, "g", false));
  world_.RunFor(50ms);
  MakeTree("new");
  ASSERT_EQ(Walk("a/b/c/f"), file);
  NothingIsLostAnyMore();
  ASSERT_EQ(Outcome(Await(rename)), "ok");
  const auto touch = [&] {
    return Try(b_, b_.mount().SetAttributes(thread_, file, {.atime_now = true, .mtime_now = true}));
  };
  EXPECT_EQ(touch(), "ESTALE");
  EXPECT_EQ(touch(), "ok");
}

TEST_F(MountMovedNames, ADoubtedNameDoesNotFailATruncationByDescriptor) {
  StopClocks("a/b/c/f");
  const NodeId directory = Walk("a/b/c");
  const NodeId node = Walk("a/b/c/f");
  const File file = Open(b_, "a/b/c/f", kBoth);
  const uint64_t length = Must(b_, b_.mount().GetAttributes(thread_, node)).size;
  AlterAnswers<proto::RenameResponse>(proto::RENAME, [](auto&, Message& answer) { answer.PutOff(); });
  const auto rename = Begin(b_, b_.mount().Rename(thread_, directory, "f", directory, "g", false));
  world_.RunFor(50ms);
  MakeTree("new");
  ASSERT_EQ(Walk("a/b/c/f"), node);
  NothingIsLostAnyMore();
  ASSERT_EQ(Outcome(Await(rename)), "ok");
  EXPECT_EQ(Try(b_, b_->Truncate(file, length)), "ok") << "it sets only the time";
}

TEST_F(MountMovedNames, ALostDirectoryFailsNoCallOnAnOpenFileOutsideIt) {
  ASSERT_TRUE(Do(fs_->WriteFile("/m/other", Buffer::Copy("x"), {.mode = 0666})));
  StopClocks("a/b/c/f");
  const File file = Open(b_, "other", kBoth);
  Move("a");
  const NodeId directory = Walk("a/b/c");
  b_->in_use = {directory};
  EXPECT_EQ(Try(b_, b_.mount().SetAttributes(thread_, file.node, {.atime_now = true, .mtime_now = true})), "ok");
  EXPECT_EQ(Try(b_, b_.mount().Unlink(thread_, directory, "f")), "ESTALE");
}

TEST_F(MountMovedNames, ALostHolderFailsNoCallIfItsNamesHold) {
  StopClocks("a/b/c/f");
  const File file = Open(b_, "a/b/c/f", kBoth);
  ASSERT_TRUE(Do(fs_->Mkdir("/m/a/b/c/other", false, 0777)));
  Must(b_, b_.mount().Mkdir(thread_, Walk("a/b/c"), "own", {.mode = 0777}));
  Must(b_, b_->Write(file, 0, "new"));
  Must(b_, b_->Close(file));
  EXPECT_NE(InodeAt("a/b/c/other"), 0U);
}

TEST_F(MountMovedNames, AnOpenFileGoesOnBelowARetiredDirectory) {
  StopClocks("a/b/c/f");
  const File file = Open(b_, "a/b/c/f", kBoth);
  Move("a");
  EXPECT_EQ(Try(b_, b_.mount().Mkdir(thread_, Walk("a/b/c"), "own", {.mode = 0777})), "ESTALE");
  Must(b_, b_->Write(file, 0, "new"));
  world_.RunFor(100ms);
  Must(b_, b_.mount().SetAttributes(thread_, file.node, {.atime_now = true, .mtime_now = true}));
  Must(b_, b_->Close(file));
  EXPECT_EQ(Stored("moved1/b/c/f"), "new");
}

TEST_F(MountMovedNames, ItsOwnRenameDuringAFailOverIsNoLostName) {
  const NodeId directory = Cache("a/b");
  const NodeId moved = Cache("a/b/c");
  LoseAnswers(proto::RENAME, "");
  const auto rename = Begin(b_, b_.mount().Rename(thread_, directory, "c", directory, "d", false));
  world_.RunFor(50ms);
  Reboot(master());
  EXPECT_EQ(Outcome(Await(rename)), "ok");
  Must(b_, b_.mount().Unlink(thread_, moved, "f"));
}

TEST_F(MountMovedNames, APrunedWorkingDirectoryIsEmptyAndComesBackWithANewEntry) {
  Bucket bucket(fs_.get(), "/m");
  for (const char* key : {"entered/deep/k", "made/k"}) ASSERT_TRUE(Do(bucket.Put({key}, Buffer::Copy("x"), {})));
  const NodeId working = Cache("entered/deep");
  b_->in_use = {Walk("entered"), working};
  ASSERT_TRUE(Do(fs_->Mkdir("/m/made", true, 0755)));
  for (const char* key : {"entered/deep/k", "made/k"}) ASSERT_TRUE(Do(bucket.Delete(key, true)));
  EXPECT_NE(StoredInode("made"), 0U);
  EXPECT_EQ(StoredInode("entered") + InodeAt("entered"), 0U);
  world_.RunFor(2s);
  Must(b_, b_.mount().GetAttributes(thread_, working));
  EXPECT_EQ(CountEntries(working), 0U);
  Must(b_, b_.mount().Mknod(thread_, working, "own", {.mode = 0644}));
  EXPECT_EQ(InodeAt("entered/deep/own"), StoredInode("entered/deep/own"));
  Must(b_, b_.mount().Mknod(thread_, working, "second", {.mode = 0644}));
  EXPECT_NE(InodeAt("entered/deep/second"), 0U);
  EXPECT_EQ(CountEntries(working), 2U);
}

TEST_F(MountMovedNames, APrunedDirectoryKeepsItsPathOnlyIfItIsInUseAndComesBackWithANewMode) {
  Bucket bucket(fs_.get(), "/m");
  for (const char* key : {"entered/k", "seen/k"}) ASSERT_TRUE(Do(bucket.Put({key}, Buffer::Copy("x"), {})));
  Cache("seen");
  const NodeId working = Cache("entered");
  b_->in_use = {working};
  for (const char* key : {"entered/k", "seen/k"}) ASSERT_TRUE(Do(bucket.Delete(key, true)));
  world_.RunFor(1s);
  EXPECT_EQ(InodeAt("seen"), 0U);
  EXPECT_EQ(Walk("entered"), working);
  EXPECT_EQ(Must(b_, b_.mount().SetAttributes(thread_, working, {.mode = 0750})).mode, 0750U);
  EXPECT_EQ(Do(fs_->Stat("/m/entered")).value().mode(), 0750U);
  EXPECT_EQ(Walk("entered"), working);
  EXPECT_EQ(InodeAt("entered"), StoredInode("entered"));
}

}  // namespace
}  // namespace picket::sim
