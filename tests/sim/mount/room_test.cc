// A mount never drops a write that it has accepted, and a full directory can be cleaned (I396, I940 to I943).
#include "client/core/acl.h"
#include "proto/chunkserver_master.pb.h"
#include "proto/guards.pb.h"
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

class MountRoom : public MountScene {
 protected:
  static constexpr const char* kOverQuota = "QUOTA_EXCEEDED";
  static constexpr const char* kFull = "NOT_ENOUGH_REPLICAS";

  // In bytes of one replica.
  void SetQuota(uint64_t bytes) { ASSERT_TRUE(Do(fs_->SetQuota("/m", {}, {.max = 3 * bytes}))); }
  uint64_t Used() { return Do(fs_->ListQuotas("/m")).value().quotas(0).bytes() / 3; }
  void SafeMode(proto::SafeModeRequest::Action action) { ASSERT_TRUE(Do(fs_->admin().SetSafeMode(action))); }
  void FillDisks(bool full) {
    for (Node* server : cluster_.servers()) server->disk().faults.full = full;
  }
  // No server has room for another chunk, but each can write those that it has.
  void FillCluster() {
    AlterRequests<proto::HeartbeatRequest>(proto::HEARTBEAT,
                                           [](auto& beat, Message&) { beat.mutable_space()->set_free_bytes(0); });
    world_.RunFor(10s);
  }
  void Snapshot(proto::SnapshotRequest::Action action = proto::SnapshotRequest::CREATE) {
    proto::SnapshotRequest request;
    request.set_action(action);
    request.set_path("/m");
    request.set_name("s");
    ASSERT_EQ(Outcome(Do(fs_->Snapshot(request))), "ok");
  }
  void GuardOut() {
    Put(a_, "lock", "");
    ASSERT_TRUE(Do(fs_->Mkdir("/m/out", false, 0777)));
    proto::GuardRequest guard;
    guard.set_action(proto::GuardRequest::SET);
    guard.set_path("/m/out");
    guard.set_lock("/m/lock");
    ASSERT_TRUE(Do(fs_->Guard(guard)));
  }
  // Past the kernel's pages, and without a wait.
  std::string Buffered(const File& file) {
    const Nanos begun = world_.now();
    std::string bytes;
    for (const Buffer& piece : Must(a_, a_.mount().Read({}, file.opened.handle, 0, 64 * kMiB))) bytes += piece.view();
    EXPECT_LT(world_.now() - begun, 1s);
    return bytes;
  }
  // Appends until a write is refused, and returns what was accepted.
  std::string AppendAll(const File& file, size_t piece, const std::string& refusal, std::string accepted = "") {
    while (accepted.size() < 32 * kMiB) {
      const std::string bytes = Pattern(accepted.size(), piece);
      const std::string outcome = Try(a_, a_->Write(file, accepted.size(), bytes));
      if (outcome != "ok") {
        EXPECT_EQ(outcome, refusal);
        return accepted;
      }
      accepted += bytes;
    }
    ADD_FAILURE() << "no write was refused";
    return accepted;
  }
  void ExpectStoredSoon(const std::string& name, const std::string& accepted) {
    world_.RunFor(30s);
    EXPECT_TRUE(Stored(name) == accepted) << name;
    ExpectNothingKept();
  }
  void ExpectNothingKept() {
    const mount::Counters counters = a_.mount().counters();
    EXPECT_EQ(counters.bytes_discarded + counters.refused_files + counters.buffered_bytes, 0U);
    EXPECT_THAT(*Do(fs_->ListLeases("/m")), testing::IsEmpty());
  }
};

// ---- quotas ----------------------------------------------------------------------------------------

TEST_F(MountRoom, AWriteThatDoesNotFitIsRefusedAndAllOthersAreStored) {
  SetQuota(2'500'000);
  const File file = Open(a_, "f", kBoth);
  std::string accepted = AppendAll(file, 100'000, kOverQuota);
  EXPECT_EQ(accepted.size(), 2'500'000U);
  Must(a_, a_->Fsync(file));
  SetQuota(2'600'000);
  accepted = AppendAll(file, 100'000, kOverQuota, accepted);
  EXPECT_EQ(accepted.size(), 2'600'000U);
  Must(a_, a_->Close(file));
  ExpectStoredSoon("f", accepted);
}

TEST_F(MountRoom, TheFilesOfAMountShareTheRoom) {
  SetQuota(2'000'000);
  const File first = Open(a_, "first", kWrite);
  const File second = Open(a_, "second", kWrite);
  Must(a_, a_->Write(first, 0, Pattern(1, kMiB)));
  Must(a_, a_->Write(first, kMiB, Pattern(2, 1'500'000 - kMiB)));
  Must(a_, a_->Fsync(first));
  EXPECT_EQ(AppendAll(second, 100'000, kOverQuota).size(), 500'000U);
  for (const File& file : {first, second}) Must(a_, a_->Close(file));
  EXPECT_EQ(Used(), 2'000'000U);
}

TEST_F(MountRoom, AcceptedBytesPassAQuotaThatOthersHaveFilled) {
  SetQuota(100'000);
  const File file = Open(a_, "f", kWrite);
  a_.node.Spawn([](MountedHost* host, File f) -> Task<> {
    EXPECT_TRUE(co_await host->Write(f, 0, Pattern(1, 90'000)));
  }(a_.host(), file));
  Put(b_, "other", Pattern(2, 100'000));
  Must(a_, a_->Close(file));
  EXPECT_TRUE(Stored("f") == Pattern(1, 90'000));
  EXPECT_EQ(Try(a_, a_->WriteFile({}, "more", "x")), kOverQuota);
}

TEST_F(MountRoom, AWriterLearnsOfANewQuota) {
  const File file = Open(a_, "f", kWrite);
  Must(a_, a_->Write(file, 0, "one"));
  SetQuota(1);
  world_.RunFor(2s);
  EXPECT_EQ(Try(a_, a_->Write(file, 3, "after a pause")), kOverQuota);
  SetQuota(1000);
  Must(a_, a_->Write(file, 3, "two"));
  SetQuota(1);
  uint64_t length = 6;
  for (; length < 100 && On(a_, a_->Write(file, length, "x")); ++length) world_.RunFor(100ms);
  EXPECT_LE(length, 6U + 12) << "a busy writer learns of it within a second";
  Must(a_, a_->Close(file));
  EXPECT_EQ(Stored("f"), "onetwo" + std::string(length - 6, 'x'));
}

TEST_F(MountRoom, OverAQuotaFilesCanBeOverwrittenCutAndDeleted) {
  std::string content = Pattern(1, kMiB + 5000);
  Put(a_, "f", content);
  Put(a_, "g", "another");
  SetQuota(1000);
  const File file = Open(a_, "f", kBoth);
  for (const size_t offset : {size_t{0}, kMiB - 2, content.size() - 4}) {
    Must(a_, a_->Write(file, offset, "four"));
    content.replace(offset, 4, "four");
  }
  EXPECT_EQ(Try(a_, a_->Write(file, content.size() - 3, "four")), kOverQuota);
  Must(a_, a_->Fsync(file));
  Must(a_, a_->Truncate(file, kMiB + 10));
  Must(a_, a_->Close(file));
  EXPECT_TRUE(Stored("f") == content.substr(0, kMiB + 10));
  Must(a_, a_->Unlink({}, "f"));
  Put(a_, "g", "fits again");
}

TEST_F(MountRoom, FarOverAQuotaFilesCanBeOverwrittenAndGrowthIsBounded) {
  ASSERT_TRUE(Do(fs_->WriteFile("/m/large", PatternBuffer(1, 0, 24 * kMiB), {.chunk_size = 32 * kMiB})));
  for (int i = 0; i < 240; ++i) {  // 17 GiB with their replicas
    ASSERT_TRUE(Do(fs_->Reflink({"/m/large", fmt::format("/m/copy{}", i), {}})).value());
  }
  proto::SetAttributesRequest large_chunks;
  large_chunks.set_path("/m");
  large_chunks.set_chunk_size(1024 * kMiB);
  ASSERT_TRUE(Do(fs_->SetAttributes(large_chunks)));
  for (int i = 0; i < 12; ++i) Put(a_, std::to_string(i), "old");
  SetQuota(1000);
  std::vector<File> files;
  for (int i = 0; i < 12; ++i) {
    files.push_back(Open(a_, std::to_string(i), kWrite));
    Must(a_, a_->Write(files.back(), 0, "new"));
    Must(a_, a_->Fsync(files.back()));
    EXPECT_EQ(Try(a_, a_->Write(files.back(), 3, "longer")), kOverQuota);
    EXPECT_LE(a_.mount().counters().write_sessions, 6U) << "their chunks can grow to 3 GiB each";
  }
  for (const File& file : files) Must(a_, a_->Close(file));
  for (int i = 0; i < 12; ++i) EXPECT_EQ(Stored(std::to_string(i)), "new");
}

TEST_F(MountRoom, AHoleNeedsRoomWhenItIsWritten) {
  SetQuota(10'000);
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Truncate(file, 8 * kMiB));
  Must(a_, a_.mount().Allocate({}, file.opened.handle, 0, 9 * kMiB));
  EXPECT_EQ(Try(a_, a_->Write(file, 2 * kMiB + 10'000, "x")), kOverQuota) << "its chunk begins with zeros";
  Must(a_, a_->Write(file, 2 * kMiB + 9'999, "x"));
  Must(a_, a_->Close(file));
  const File again = Open(a_, "f", kBoth);
  Must(a_, a_->Write(again, 2 * kMiB, "in place"));
  Must(a_, a_.mount().PunchHole({}, again.opened.handle, 2 * kMiB + 2, 7 * kMiB));
  EXPECT_EQ(Try(a_, a_->Write(again, 0, "x")), kOverQuota);
  Must(a_, a_->Close(again));
  EXPECT_EQ(Stored("f").substr(2 * kMiB, 3), std::string("in\0", 3));
  EXPECT_EQ(Used(), 10'000U);
}

TEST_F(MountRoom, AnOverwriteNeedsRoomForWhatASnapshotRetains) {
  Put(a_, "f", Pattern(1, kMiB + 1000));
  SetQuota(kMiB + 2000);
  Snapshot();
  const File file = Open(a_, "f", kBoth);
  EXPECT_EQ(Try(a_, a_->Write(file, 0, "first chunk")), kOverQuota);
  for (const char* bytes : {"one", "two"}) {
    Must(a_, a_->Write(file, kMiB, bytes));
    Must(a_, a_->Fsync(file));
  }
  Snapshot(proto::SnapshotRequest::REMOVE);
  Must(a_, a_->Write(file, 0, "first chunk"));
  Must(a_, a_->Close(file));
}

TEST_F(MountRoom, ASnapshotOfAnOpenFileCostsNoAcceptedWrite) {
  SetQuota(1000);
  const File file = Open(a_, "f", kBoth);
  for (const uint64_t offset : {0, 500}) {
    Must(a_, a_->Write(file, offset, std::string(500, 'a')));
    Must(a_, a_->Fsync(file));
  }
  Snapshot();
  Must(a_, a_->Write(file, 0, "b"));
  Must(a_, a_->Close(file));
  EXPECT_EQ(Stored("f"), "b" + std::string(999, 'a'));
}

TEST_F(MountRoom, AMappingIsWrittenBackOverAQuotaAndBesideARefusedWrite) {
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Truncate(file, 100));
  Must(a_, a_->Close(file));
  SetQuota(1);
  const File mapped = Open(a_, "f", kBoth);
  Must(a_, a_->Store(mapped, 0, "mapped"));
  EXPECT_EQ(Try(a_, a_->Write(mapped, kMiB, "refused")), kOverQuota);
  world_.RunFor(1s);
  Must(a_, a_->Fsync(mapped));
  EXPECT_EQ(Stored("f").substr(0, 6), "mapped");
}

TEST_F(MountRoom, ManyOpenFilesFitASmallQuota) {
  proto::SetAttributesRequest large_chunks;
  large_chunks.set_path("/m");
  large_chunks.set_chunk_size(1024 * kMiB);
  ASSERT_TRUE(Do(fs_->SetAttributes(large_chunks)));
  SetQuota(1000);
  std::vector<File> files;
  for (int i = 0; i < 12; ++i) {
    files.push_back(Open(a_, std::to_string(i), kWrite));
    for (const uint64_t offset : {0, 1}) {
      Must(a_, a_->Write(files.back(), offset, "x"));
      Must(a_, a_->Fsync(files.back()));
    }
    EXPECT_LE(a_.mount().counters().write_sessions, 6U) << "their chunks can grow to 3 GiB each";
  }
  for (const File& file : files) Must(a_, a_->Close(file));
  EXPECT_EQ(Used(), 24U);
}

TEST_F(MountRoom, AMasterThatTellsNoRoomCostsNoAcceptedWrite) {
  AlterRequests<proto::CreateRequest>(proto::CREATE, [](auto& request, Message&) { request.clear_checks_room(); });
  for (const size_t size : {size_t{20'000}, 3 * kMiB}) {
    SetQuota(10'000);
    const File file = Open(a_, "f", kBoth);
    Must(a_, a_->Write(file, 0, Pattern(1, size)));
    EXPECT_EQ(Try(a_, a_->Close(file)), kOverQuota);
    world_.RunFor(10s);
    SetQuota(size);
    ExpectStoredSoon("f", Pattern(1, size));
    Must(a_, a_->Unlink({}, "f"));
  }
}

// ---- a full cluster --------------------------------------------------------------------------------

TEST_F(MountRoom, AFullClusterGetsTheAcceptedBytesLater) {
  Put(a_, "f", Pattern(1, 1000));
  Put(a_, "other", "old");
  FillCluster();
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Write(file, 1000, Pattern(2, kMiB)));
  world_.RunFor(30s);
  std::string accepted = Pattern(1, 1000) + Pattern(2, kMiB);
  EXPECT_EQ(Try(a_, a_->Write(file, accepted.size(), "longer")), kFull);
  Must(a_, a_->Write(file, kMiB - 4, "in place"));
  accepted.replace(kMiB - 4, 8, "in place");
  EXPECT_TRUE(Buffered(file) == accepted);
  EXPECT_EQ(Try(a_, a_->Fsync(file)), kFull);
  EXPECT_EQ(Try(a_, a_->Close(file)), kFull);
  EXPECT_EQ(Stat(a_, "f").size, accepted.size());
  EXPECT_EQ(Try(a_, a_->Write(Open(a_, "new", kWrite), 0, "x")), kFull);
  const File other = Open(a_, "other", kWrite);
  Must(a_, a_->Write(other, 0, "new"));
  Must(a_, a_->Close(other));
  world_.RunFor(5min);
  NothingIsLostAnyMore();
  ExpectStoredSoon("f", accepted);
}

TEST_F(MountRoom, DisksThatFillWithinAChunkGetTheAcceptedBytesLater) {
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Write(file, 0, Pattern(1, 1000)));
  world_.RunFor(2s);
  FillDisks(true);
  Must(a_, a_->Write(file, 1000, Pattern(2, 500'000)));
  const std::string accepted = Pattern(1, 1000) + Pattern(2, 500'000);
  for (int i = 0; i < 3; ++i) {
    world_.RunFor(2s);
    EXPECT_TRUE(Buffered(file) == accepted);
    EXPECT_THAT(Try(a_, a_->Fsync(file)), testing::AnyOf("NO_SPACE", kFull));
  }
  EXPECT_NE(Try(a_, a_->Close(file)), "ok");
  FillDisks(false);
  world_.RunFor(1min);
  ExpectStoredSoon("f", accepted);
}

TEST_F(MountRoom, ACopyForASnapshotWaitsForAFullClusterWithoutHoldingUpItsWriter) {
  Put(a_, "f", "old");
  Snapshot();
  FillDisks(true);
  world_.RunFor(10s);
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Write(file, 0, "new"));
  EXPECT_EQ(Try(a_, a_->Close(file)), kFull);
  FillDisks(false);
  world_.RunFor(1min);
  ExpectStoredSoon("f", "new");
}

TEST_F(MountRoom, OnlyWiderRightsNeedARefusedOverwrite) {
  Put(a_, "f", "secret");
  Snapshot();
  const File file = Open(a_, "f", kBoth);
  const mount::NodeId node = Must(a_, a_->Resolve({}, "f"));
  const auto set_acl = [&](const char* text) {
    return Try(a_, a_.mount().SetAcl({}, node, /*defaults=*/false, ParseAclText(text, true).value()));
  };
  ASSERT_EQ(set_acl("u::rw,u:ann:r,u:bob:r,g::-,m::r,o::-"), "ok");
  FillDisks(true);
  world_.RunFor(10s);
  Must(a_, a_->Write(file, 0, "public"));
  EXPECT_EQ(set_acl("u::rw,u:ann:r,g::-,m::r,o::-"), "ok");
  EXPECT_EQ(set_acl("u::rw,u:ann:r,u:bob:r,g::-,m::r,o::-"), kFull);
  EXPECT_EQ(Try(a_, a_.mount().SetAttributes({}, node, {.mode = 0440})), "ok");
  EXPECT_EQ(Try(a_, a_.mount().SetAttributes({}, node, {.mode = 0644})), kFull);
  FillDisks(false);
  world_.RunFor(1min);
  EXPECT_EQ(Try(a_, a_.mount().SetAttributes({}, node, {.mode = 0644})), "ok");
}

TEST_F(MountRoom, ARefusedAppendHoldsUpNoRights) {
  Put(a_, "f", Pattern(1, kMiB));
  FillCluster();
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Write(file, kMiB, "more"));
  EXPECT_EQ(Try(a_, a_->Fsync(file)), kFull);
  EXPECT_EQ(Try(a_, a_.mount().SetAttributes({}, Must(a_, a_->Resolve({}, "f")), {.mode = 0777})), "ok");
}

TEST_F(MountRoom, ARefusedFileCanBeCutOrDeleted) {
  for (const char* name : {"long", "short"}) Put(a_, name, Pattern(1, kMiB));
  FillCluster();
  const auto refuse = [this](const std::string& name) {
    File file = Open(a_, name, kBoth);
    Must(a_, a_->Write(file, kMiB, Pattern(2, 1000)));
    EXPECT_EQ(Try(a_, a_->Fsync(file)), kFull);
    return file;
  };
  for (const auto& [name, length] : {std::pair("long", kMiB), std::pair("short", size_t{100})}) {
    const File file = refuse(name);
    Must(a_, a_->Write(file, 0, "kept"));
    Must(a_, a_->Truncate(file, length));
    Must(a_, a_->Close(file));
    EXPECT_TRUE(Stored(name) == Pattern(1, length).replace(0, 4, "kept")) << name;
  }
  EXPECT_EQ(Try(a_, a_->Close(refuse("long"))), kFull);
  Must(a_, a_->Unlink({}, "long"));
  world_.RunFor(10s);
  ExpectNothingKept();
  EXPECT_THAT(On(a_, a_.mount().Stop(10s)), testing::IsEmpty());
}

TEST_F(MountRoom, ACutThatHasFencedItsWriterIsFinished) {
  Put(a_, "f", Pattern(1, kMiB));
  FillCluster();
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Write(file, kMiB, Pattern(2, 1000)));
  EXPECT_EQ(Try(a_, a_->Fsync(file)), kFull);
  Must(a_, a_->Write(file, 0, "kept"));
  LoseRequests(proto::FINISH_RECOVERY, "", 1'000'000);
  const auto cut = Begin(a_, a_->Truncate(file, 100));
  ASSERT_TRUE(Arrives(proto::RECOVER_LEASE, 1min));
  world_.RunFor(100ms);
  master().disk().faults.full = true;
  world_.RunFor(5min);
  master().disk().faults.full = false;
  NothingIsLostAnyMore();
  EXPECT_EQ(Outcome(Await(cut)), "ok");
  Must(a_, a_->Close(file));
  ExpectStoredSoon("f", Pattern(1, 100).replace(0, 4, "kept"));
}

TEST_F(MountRoom, ACutThatTheMasterRefusesKeepsTheAcceptedBytes) {
  Put(a_, "f", Pattern(1, kMiB));
  FillCluster();
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Write(file, kMiB, Pattern(2, 1000)));
  EXPECT_EQ(Try(a_, a_->Fsync(file)), kFull);
  master().disk().faults.full = true;
  world_.RunFor(10s);
  Capture(proto::RECOVER_LEASE);
  EXPECT_EQ(Try(a_, a_->Truncate(file, 100)), "READ_ONLY");
  EXPECT_THAT(TakeCaptured(proto::RECOVER_LEASE), testing::Not(testing::IsEmpty()));
  master().disk().faults.full = false;
  NothingIsLostAnyMore();
  world_.RunFor(1min);
  Must(a_, a_->Close(file));
  ExpectStoredSoon("f", Pattern(1, kMiB) + Pattern(2, 1000));
}

TEST_F(MountRoom, NoNewNamePublishesHalfAFile) {
  ASSERT_TRUE(Do(fs_->Mkdir("/m/part", false, 0777)));
  ASSERT_TRUE(Do(fs_->WriteFile("/m/part/f", Buffer(), {})) && Do(fs_->SetOwner("/m/part/f", "ann", "")));
  const File file = Open(a_, "f", kWrite);
  Must(a_, a_->Write(file, 0, "whole"));
  Must(a_, a_->Rename({}, "f", "g"));
  EXPECT_EQ(Stored("g"), "whole");
  FillCluster();
  Must(a_, a_->Write(file, kMiB, "more"));
  EXPECT_EQ(Try(a_, a_->WriteFile({}, "part/f", "below")), kFull);
  EXPECT_EQ(Try(a_, a_->Rename({}, "g", "h")), kFull);
  EXPECT_EQ(Try(a_, a_.mount().Link({}, file.node, mount::kRootNode, "h")), kFull);
  EXPECT_EQ(Try(a_, a_->Rename({}, "part", "done")), kFull);
  NothingIsLostAnyMore();
  world_.RunFor(10s);
  Must(a_, a_->Rename({}, "part", "done"));
  EXPECT_EQ(Stored("done/f"), "below");
}

TEST_F(MountRoom, ALockIsPassedOnOnlyWithTheAcceptedBytes) {
  const File file = Open(a_, "f", kBoth);
  const File next = Open(b_, "f", kBoth);
  Must(a_, a_->Lock(file, LockType::kExclusive));
  FillCluster();
  Must(a_, a_->Write(file, kMiB, "accepted"));
  EXPECT_EQ(Try(a_, a_->Lock(file, LockType::kUnlock)), kFull);
  world_.RunFor(10s);
  EXPECT_NE(Try(b_, b_->Lock(next, LockType::kExclusive)), "ok");
  NothingIsLostAnyMore();
  Must(b_, b_->Lock(next, LockType::kExclusive, /*wait=*/true));
  EXPECT_EQ(Must(b_, b_->Read(next, kMiB, 100)), "accepted");
}

TEST_F(MountRoom, AGuardsLockOutlastsTheRefusalOfItsWrites) {
  GuardOut();
  const File held = Open(a_, "lock", kRead);
  const mount::FileLock lock{.type = LockType::kExclusive, .owner = 1};
  Must(a_, a_.mount().Flock(held.caller, held.opened.handle, lock, false));
  FillCluster();
  const File file = Open(a_, "f", kWrite);
  Must(a_, a_->Write(file, kMiB, "accepted"));
  EXPECT_EQ(Try(a_, a_->Close(file)), kFull);
  Must(a_, a_.mount().Mkdir({.pid = kPid}, Must(a_, a_->Resolve({}, "out")), "later", {.mode = 0755}));
  Must(a_, a_.mount().Flock(held.caller, held.opened.handle, {.owner = 1}, false));
  const File elsewhere = Open(b_, "lock", kRead);
  EXPECT_NE(Try(b_, b_.mount().Flock(elsewhere.caller, elsewhere.opened.handle, lock, false)), "ok");
  Must(a_, a_.mount().Flock(held.caller, held.opened.handle, lock, false));
  Must(a_, a_.mount().Flock(held.caller, held.opened.handle, {.owner = 1}, false));
  world_.RunFor(1min);
  NothingIsLostAnyMore();
  ExpectStoredSoon("f", std::string(kMiB, '\0') + "accepted");
}

TEST_F(MountRoom, TheNextJobOnTheMountGetsAHeldBackGuardAndMakesRoom) {
  constexpr uint32_t kNextPid = 200;
  GuardOut();
  const auto flock = [this](const File& file, LockType type) {
    return a_.mount().Flock(file.caller, file.opened.handle, {.type = type, .owner = file.opened.handle}, true);
  };
  const File first = Open(a_, "lock", kRead);
  const File next = Open(a_, "lock", kRead, kNextPid);
  Must(a_, flock(first, LockType::kExclusive));
  const auto waiting = Begin(a_, flock(next, LockType::kExclusive));
  FillCluster();
  const mount::NodeId out = Must(a_, a_->Resolve({}, "out"));
  const auto made = Must(a_, a_.mount().Create({.pid = kPid}, out, "f", {.mode = 0644}, kWrite));
  a_->Remember(out, "f", made.entry);
  const File file{{.pid = kPid}, made.entry.node, made.opened, kWrite};
  Must(a_, a_->Write(file, kMiB, "accepted"));
  EXPECT_EQ(Try(a_, a_->Close(file)), kFull);
  Must(a_, flock(first, LockType::kUnlock));
  ASSERT_EQ(Outcome(Await(waiting)), "ok");
  EXPECT_EQ(Try(a_, a_.mount().Unlink({.pid = kPid}, out, "f")), "PERMISSION_DENIED");
  Must(a_, a_.mount().Unlink({.pid = kNextPid}, out, "f"));
  Must(a_, flock(next, LockType::kUnlock));
  world_.RunFor(10s);
  const File elsewhere = Open(b_, "lock", kRead);
  Must(b_, b_.mount().Flock(elsewhere.caller, elsewhere.opened.handle, {.type = LockType::kExclusive}, false));
}

TEST_F(MountRoom, AStopWaitsForRoomAndThenNamesWhatIsLost) {
  FillCluster();
  for (const Machine* machine : {&a_, &b_}) {
    const File file = Open(*machine, machine->node.name(), kWrite);
    Must(*machine, (*machine)->Write(file, kMiB, "accepted"));
    EXPECT_EQ(Try(*machine, (*machine)->Close(file)), kFull);
  }
  const auto patient = Begin(a_, a_.mount().Stop(90s));
  EXPECT_THAT(On(b_, b_.mount().Stop(20s)), testing::ElementsAre(testing::HasSubstr("file 'b'")));
  NothingIsLostAnyMore();
  EXPECT_THAT(Await(patient), testing::IsEmpty());
  EXPECT_EQ(Stored("a").substr(kMiB), "accepted");
}

// ---- a master that takes no changes ----------------------------------------------------------------

TEST_F(MountRoom, SafeModeCostsNoAcceptedWrite) {
  const File large = Open(a_, "large", kBoth);
  Must(a_, a_->Write(large, 0, Pattern(1, 1000)));
  world_.RunFor(600ms);
  SafeMode(proto::SafeModeRequest::ENTER);
  const std::string accepted = AppendAll(large, 300'000, "SAFE_MODE", Pattern(1, 1000));
  EXPECT_TRUE(Buffered(large) == accepted);
  EXPECT_EQ(Try(a_, a_->Close(large)), "SAFE_MODE");
  world_.RunFor(2min);
  SafeMode(proto::SafeModeRequest::LEAVE);
  ExpectStoredSoon("large", accepted);
}

TEST_F(MountRoom, AFullDiskOfTheMasterCostsNoAcceptedWrite) {
  const File file = Open(a_, "f", kBoth);
  Must(a_, a_->Write(file, 0, Pattern(1, 1000)));
  world_.RunFor(2s);
  master().disk().faults.full = true;
  world_.RunFor(30s);
  const std::string accepted = AppendAll(file, 300'000, "READ_ONLY", Pattern(1, 1000));
  EXPECT_TRUE(Buffered(file) == accepted);
  EXPECT_EQ(Try(a_, a_->Close(file)), "READ_ONLY");
  master().disk().faults.full = false;
  ExpectStoredSoon("f", accepted);
}

TEST_F(MountRoom, AMappingWaitsForTheMaster) {
  Put(a_, "f", "old");
  const File mapped = Open(a_, "f", kBoth);
  Must(a_, a_->Store(mapped, 0, "new"));
  SafeMode(proto::SafeModeRequest::ENTER);
  const auto closed = Begin(a_, a_->Close(mapped));
  world_.RunFor(30s);
  SafeMode(proto::SafeModeRequest::LEAVE);
  EXPECT_EQ(Outcome(Await(closed)), "ok");
  EXPECT_EQ(Stored("f"), "new");
}

}  // namespace
}  // namespace picket::sim
