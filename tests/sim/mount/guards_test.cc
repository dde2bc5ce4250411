// How a mount carries sequencers, and flock(2) on a guard's lock file (I710 to I713).
#include "client/core/session/lock_session.h"
#include "common/identity/sequencer_text.h"
#include "proto/attachments.pb.h"
#include "proto/guards.pb.h"
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

class MountGuards : public MountScene {
 protected:
  static constexpr uint32_t kChildPid = kPid + 1;
  static constexpr uint32_t kStranger = 200;
  static constexpr const char* kDenied = "PERMISSION_DENIED";

  MountGuards() {
    Put(a_, "lock", "");
    EXPECT_TRUE(Do(fs_->Mkdir("/m/out", false, 0777)));
    EXPECT_TRUE(Do(fs_->WriteFile("/m/out/f", Buffer::Copy("old"), {})) && Do(fs_->SetOwner("/m/out/f", "ann", "")));
    ChangeGuard(proto::GuardRequest::SET);
  }
  void ChangeGuard(proto::GuardRequest::Action action) {
    proto::GuardRequest request;
    request.set_action(action);
    request.set_path("/m/out");
    request.set_lock("/m/lock");
    EXPECT_EQ(Outcome(Do(fs_->Guard(request))), "ok");
  }
  static Task<Status> Flock(const Machine& machine, const File& file, LockType type, bool wait = false) {
    return machine.mount().Flock(file.caller, file.opened.handle, {.type = type, .owner = file.opened.handle}, wait);
  }
  File Hold(const Machine& machine, uint32_t pid = kPid) {
    File file = Open(machine, "lock", kRead, pid);
    Must(machine, Flock(machine, file, LockType::kExclusive));
    return file;
  }
  std::string Change(const Machine& machine, uint32_t pid) {
    const mount::NodeId out = Must(machine, machine->Resolve({}, "out"));
    return Try(machine, machine.mount().Mkdir({.pid = pid}, out, std::to_string(++names_), {.mode = 0755}));
  }
  Result<std::shared_ptr<LockSession>> LockNatively(Nanos wait = {}) {
    LockOptions options;
    options.wait = wait;
    return Do(fs_->Lock("/m/lock", options));
  }
  std::string WritePages(const File& file) {
    return Try(a_, a_.mount().Write({}, file.opened.handle, 0, Buffer::Copy(Pattern(1, 20'000)), {.from_cache = true}));
  }
  void EndSession(const std::string& name) { ASSERT_TRUE(Do(fs_->RecoverLease("/m/" + name, /*wait=*/true))); }
  void ExpectOneLock(LockType type) {
    const auto native = LockNatively().value();
    const File file = Open(a_, "lock", {.write = true, .truncate = true});
    ASSERT_EQ(Try(a_, Flock(a_, file, type)), busy_);
    const auto waiting = Begin(a_, Flock(a_, file, type, /*wait=*/true));
    world_.RunFor(1s);
    ASSERT_TRUE(Do(LockSession::Release(native, 10s)));
    ASSERT_EQ(Outcome(Await(waiting)), "ok");
    world_.RunFor(3 * kSoftLimit);
    EXPECT_EQ(Outcome(LockNatively()), "LEASE_CONFLICT");
    Must(a_, a_->Close(file));
  }

  const std::string busy_ = Text(std::errc::resource_unavailable_try_again);
  int names_ = 0;
};

TEST_F(MountGuards, FlockAndTheNativeLockExcludeEachOther) {
  ASSERT_NO_FATAL_FAILURE(ExpectOneLock(LockType::kExclusive));
  ASSERT_NO_FATAL_FAILURE(ExpectOneLock(LockType::kShared));
  const File file = Open(a_, "lock", kRead);
  AlterRequests<proto::LockRangeRequest>(proto::LOCK_RANGE,
                                         [](auto& request, Message&) { request.clear_knows_guards(); });
  EXPECT_EQ(Try(a_, Flock(a_, file, LockType::kExclusive)), "UNSUPPORTED") << "the request is outdated";
  NothingIsLostAnyMore();
  Must(a_, Flock(a_, file, LockType::kShared));
  EXPECT_EQ(Change(a_, kPid), kDenied);
  a_.node.Pause();
  EXPECT_EQ(Outcome(LockNatively(3 * kSoftLimit)), "ok");
}

TEST_F(MountGuards, AChildOfAnEarlierJobDoesNotGetItsParentsNextLock) {
  const auto now = [this] { return static_cast<uint64_t>(world_.now() / 1ms); };
  const auto births = std::make_shared<std::map<uint32_t, uint64_t>>();
  mount::Options options;
  options.birth_of = [=](uint32_t process) { return mount::Birth(process == 0 ? now() : (*births)[process], process); };
  Mount(a_, options);
  const auto start_child = [&] {
    world_.RunFor(1s);
    (*births)[kChildPid] = now();
    world_.RunFor(1s);
  };
  const File first = Hold(a_);
  start_child();
  EXPECT_EQ(Change(a_, kChildPid), "ok");
  Must(a_, a_->Close(first));

  Hold(a_);
  EXPECT_EQ(Change(a_, kPid), "ok");
  EXPECT_NE(Change(a_, kChildPid), "ok");
  start_child();
  EXPECT_EQ(Change(a_, kChildPid), "ok");
}

TEST_F(MountGuards, ARefusedWriteDoesNotFailTheJob) {
  ASSERT_TRUE(Do(fs_->SetQuota("/m", {}, {.max = 30'000})));
  Hold(a_);
  EXPECT_EQ(Try(a_, a_->WriteFile({.pid = kPid}, "new", Pattern(1, 20'000))), "QUOTA_EXCEEDED");
  Must(a_, a_->Unlink({.pid = kPid}, "new"));
  Must(a_, a_->WriteFile({.pid = kPid}, "out/f", "new"));
  EXPECT_EQ(Change(a_, kPid), "ok");
}

TEST_F(MountGuards, AJobThatHasLostAWritePublishesNothing) {
  const File held = Hold(a_);
  const File manifest = Open(a_, "out/f", kWrite);
  const File lost = Open(a_, "new", kWrite);
  Must(a_, a_->Write(lost, 0, "lost"));
  EndSession("new");
  EXPECT_EQ(Try(a_, a_->Close(lost)), "ESTALE");
  EXPECT_EQ(Try(a_, a_->Write(manifest, 0, "new")), "ESTALE");
  EXPECT_EQ(Change(a_, kPid), "ESTALE");
  Must(a_, a_->Close(held));
  Hold(a_);
  EXPECT_EQ(Change(a_, kPid), "ok");
}

TEST_F(MountGuards, PagesThatAreLostAfterTheLastCloseFailTheJob) {
  Put(a_, "new", "");
  Hold(a_);
  const File mapped = Open(a_, "new", {.read = true, .write = true});
  ASSERT_EQ(WritePages(mapped), "ok");
  EndSession("new");
  const auto release_and_rename = [](Env* env, mount::Mount* mounted, mount::HandleId handle) -> Task<Status> {
    env->Spawn(mounted->Release(handle));
    co_await env->Sleep(1us);
    co_return co_await mounted->Rename({.pid = kPid}, mount::kRootNode, "new", mount::kRootNode, "final", false);
  };
  EXPECT_EQ(Try(a_, release_and_rename(&a_.node, &a_.mount(), mapped.opened.handle)), "ESTALE");
}

TEST_F(MountGuards, NoChangeOvertakesTheLossOfPages) {
  using mount::kRootNode;
  const mount::Caller job{.pid = kPid};
  Put(a_, "marker", "");
  Put(a_, "data", "");
  const auto expect_refused = [&](const auto& change) {
    const File held = Hold(a_);
    const File marker = Open(a_, "marker", kWrite);
    const File mapped = Open(a_, "data", kBoth);
    const mount::NodeId node = Must(a_, a_->Resolve({}, "marker"));
    ASSERT_EQ(WritePages(mapped), "ok");
    EndSession("data");
    const uint64_t handles = a_.mount().counters().handles;
    a_.node.Spawn(a_.mount().Release(mapped.opened.handle));
    ASSERT_TRUE(world_.RunUntil([&] { return a_.mount().counters().handles < handles; }, 1s));
    EXPECT_EQ(Try(a_, change(a_.mount(), node, marker.opened.handle)), "ESTALE");
    for (const File& file : {marker, held}) Try(a_, a_->Close(file));
    world_.RunFor(10s);
  };
  expect_refused([&](auto& m, auto, auto) { return m.Create(job, kRootNode, "_SUCCESS", {.mode = 0644}, kWrite); });
  expect_refused([&](auto& m, auto, auto) { return m.Mkdir(job, kRootNode, "done", {.mode = 0755}); });
  expect_refused([&](auto& m, auto, auto) { return m.Symlink(job, kRootNode, "latest", "data"); });
  expect_refused([&](auto& m, auto node, auto) { return m.Link(job, node, kRootNode, "linked"); });
  expect_refused([&](auto& m, auto node, auto) { return m.SetAttributes(job, node, {.mode = 0600}); });
  expect_refused([&](auto& m, auto node, auto) { return m.SetXattr(job, node, "user.done", "1", {}); });
  expect_refused([&](auto& m, auto, auto handle) { return m.Write(job, handle, 0, Buffer::Copy("ok"), {}); });
  expect_refused([&](auto& m, auto, auto handle) { return m.Allocate(job, handle, 0, 1); });
  expect_refused([&](auto& m, auto, auto) { return m.Unlink(job, kRootNode, "marker"); });
}

TEST_F(MountGuards, PagesThatGetNoSessionFailTheJob) {
  Put(a_, "new", "old");
  Hold(a_);
  const File mapped = Open(a_, "new", {.read = true, .write = true});
  world_.RunFor(1min);
  Must(b_, b_->Write(Open(b_, "new", kWrite), 0, "other"));
  ASSERT_NE(WritePages(mapped), "ok");
  EXPECT_NE(Change(a_, kPid), "ok");
}

TEST_F(MountGuards, NoFlockHoldsBackTheNextOutsideLeader) {
  ASSERT_TRUE(Do(LockSession::Release(Do(fs_->Lock("/m/lock", {.token = 5})).value(), 10s)));
  const File file = Open(a_, "lock", kRead);
  for (const LockType type : {LockType::kShared, LockType::kExclusive}) {
    EXPECT_EQ(Try(a_, Flock(a_, file, type)), kDenied);
  }
  EXPECT_EQ(Outcome(Do(fs_->Lock("/m/lock", {.token = 6}))), "ok");
}

TEST_F(MountGuards, AFlockOutlastsItsGuardAndARestart) {
  const File held = Hold(a_);
  Reboot(master());
  world_.RunFor(1min);
  EXPECT_EQ(Change(a_, kPid), "ok");
  ChangeGuard(proto::GuardRequest::CLEAR);
  EXPECT_EQ(Try(b_, Flock(b_, Open(b_, "lock", kRead), LockType::kExclusive)), busy_);
  Must(a_, a_->Close(held));
  Hold(b_);
}

TEST_F(MountGuards, OnlyTheHoldersDescendantsGetTheSequencer) {
  const File held = Hold(a_);
  for (const uint32_t pid : {kPid, kChildPid}) EXPECT_EQ(Change(a_, pid), "ok");
  for (const uint32_t pid : {kStranger, mount::kHiddenProcess, 0U}) EXPECT_EQ(Change(a_, pid), kDenied);
  EXPECT_EQ(Change(b_, kPid), kDenied);
  EXPECT_EQ(Try(a_, Flock(a_, Open(a_, "lock", kRead, kStranger), LockType::kExclusive)), busy_);
  for (const LockType type : {LockType::kExclusive, LockType::kShared, LockType::kExclusive, LockType::kUnlock}) {
    Must(a_, Flock(a_, held, type));
    EXPECT_EQ(Change(a_, kPid), type == LockType::kExclusive ? "ok" : kDenied);
  }
}

TEST_F(MountGuards, AParentHoldsWhatItsChildLocksOnlyIfItSharesTheDescriptor) {
  bool shares = false;
  bool exists = true;
  Mount(a_, {.has_open = [&](uint32_t process, uint64_t) { return shares || process == kChildPid; },
             .watch_process = [&](uint32_t) { return [&exists] { return exists; }; }});
  File file = Open(a_, "lock", kRead);
  file.caller.pid = kChildPid;
  for (const bool shared : {false, true}) {
    shares = shared;
    Must(a_, Flock(a_, file, LockType::kUnlock));
    Must(a_, Flock(a_, file, LockType::kExclusive));
    EXPECT_EQ(Change(a_, kPid), shared ? "ok" : kDenied);
  }
  exists = false;
  EXPECT_EQ(Change(a_, kPid), kDenied);
}

TEST_F(MountGuards, NobodyElseUsesTheHoldersSession) {
  const File early = Open(a_, "out/f", kWrite, kStranger);
  Hold(a_);
  const File own = Open(a_, "out/f", kBoth);
  Must(a_, a_->Write(own, 0, "n"));
  EXPECT_EQ(Try(a_, a_.mount().SetAttributes(early.caller, early.node, {.mtime_ns = 5})), kDenied);
  EXPECT_EQ(Try(a_, a_->Write(early, 0, "stale")), kDenied);
  EXPECT_EQ(Try(a_, a_->Open(early.caller, "out/f", kBoth)), kDenied);
  Must(a_, a_->Write(own, 1, "ew"));
  Must(a_, a_->Close(own));
  EXPECT_EQ(Stored("out/f"), "new");
}

TEST_F(MountGuards, NobodyElsesPageIsWrittenUnderTheLock) {
  const File early = Open(a_, "out/f", kBoth, kStranger);
  Hold(a_);
  const File own = Open(a_, "out/f", kBoth);
  Must(a_, a_->Store(early, 0, "X"));
  Must(a_, a_->Store(own, 1, "Y"));
  EXPECT_NE(Try(a_, a_->Close(own)), "ok");
  EXPECT_EQ(Stored("out/f"), "old");
}

TEST_F(MountGuards, AnUnlockCommitsAndLeavesOtherFilesWritable) {
  const File held = Hold(a_);
  const File guarded = Open(a_, "out/f", kBoth);
  const File log = Open(a_, "log", kWrite);
  Must(a_, a_->Store(guarded, 0, "new"));
  Must(a_, a_->Write(log, 0, "during "));
  Must(a_, a_->Close(held));
  ASSERT_EQ(Stored("out/f"), "new");
  Hold(a_, kStranger);
  EXPECT_EQ(Try(a_, a_->Write(guarded, 0, "late")), kDenied);
  Must(a_, a_->Write(log, 7, "after"));
  Must(a_, a_->Close(log));
  EXPECT_EQ(Stored("log"), "during after");
}

TEST_F(MountGuards, TheNextHolderSeesNoCachedAttributes) {
  world_.RunFor(1min);
  const File held = Hold(b_);
  EXPECT_EQ(Stat(a_, "out/f").size, 3U);
  const mount::NodeId node = Must(a_, a_->Resolve({}, "out/f"));
  Must(b_, b_->WriteFile(held.caller, "out/f", "longer"));
  Must(b_, b_->Close(held));
  Hold(a_);
  EXPECT_EQ(Must(a_, a_.mount().GetAttributes({}, node)).size, 6U);
}

TEST_F(MountGuards, APausedHolderChangesNothing) {
  Hold(a_);
  const File stale = Open(a_, "out/f", kWrite);
  Must(a_, a_->Write(stale, 0, "stale"));
  PauseBeyondSoftLimit(a_);
  Must(b_, b_->WriteFile(Hold(b_).caller, "out/f", "new"));
  a_.node.Resume();
  EXPECT_EQ(Try(a_, a_->Close(stale)), "ESTALE");
  EXPECT_EQ(Change(a_, kChildPid), "ESTALE");
  EXPECT_EQ(Stored("out/f"), "new");
}

TEST_F(MountGuards, AnEvictedHolderGetsNothingFromItsSuccessorOnTheSameMount) {
  const File lost = Hold(a_);
  const File stale = Open(a_, "out/f", kWrite);
  Must(a_, a_->Write(stale, 0, "stale"));
  ASSERT_TRUE(Do(fs_->RecoverLease("/m/lock", /*wait=*/true)));
  Must(a_, a_->WriteFile(Hold(a_, kStranger).caller, "out/f", "new"));
  EXPECT_EQ(Try(a_, a_->Write(stale, 0, "stale")), "ESTALE");
  EXPECT_EQ(Change(a_, kPid), "ESTALE");
  EXPECT_EQ(Try(a_, Flock(a_, lost, LockType::kUnlock)), "ESTALE");
  EXPECT_EQ(Change(a_, kStranger), "ok");
  EXPECT_EQ(Stored("out/f"), "new");
}

TEST_F(MountGuards, AGivenSequencerServesUntilItsLockEnds) {
  const auto lock = LockNatively().value();
  Mount(a_, {.sequencers = {SequencerText(lock->sequencer())}});
  Mount(b_, {.sequencers = {SequencerText(lock->sequencer())}, .job_process = kPid});
  EXPECT_EQ(Change(a_, mount::kHiddenProcess), "ok");
  EXPECT_EQ(Change(b_, kChildPid), "ok");
  EXPECT_EQ(Try(b_, b_->WriteFile({.pid = kStranger}, "unguarded", "x")), kDenied);
  Put(a_, "out/f", "new");
  ASSERT_TRUE(Do(LockSession::Release(lock, 10s)));
  EXPECT_EQ(Try(a_, a_->WriteFile({}, "unguarded", "x")), "ESTALE");
  EXPECT_EQ(Get(a_, "out/f"), "new");
}

}  // namespace
}  // namespace picket::sim
