// Snapshots and the bytes of files: open chunks are sealed, what is changed later is copied first, what is deleted
// stays as long as a snapshot shows it, and the master may die at every step of it.
#include "master/writing/service/snapshot_service.h"
#include "master/writing/write/chunk_copier.h"
#include "proto/snapshot.pb.h"
#include "tests/unit/master/recovery_half.h"

namespace picket::test {
namespace {

using Act = FakeDisk::Act;

class SnapshotContentTest : public RecoveryTest {
 protected:
  explicit SnapshotContentTest(size_t servers = 3) : RecoveryTest(servers) {}
  proto::SnapshotRequest RequestFor(proto::SnapshotRequest::Action action, const std::string& path,
                                    const std::string& name) {
    proto::SnapshotRequest r;
    r.set_action(action);
    Identify(r.mutable_mutation());
    r.set_path(path);
    r.set_name(name);
    return r;
  }
  Result<proto::SnapshotResponse> Take(const std::string& path = "/", const std::string& name = "s") {
    return Call<proto::SnapshotResponse>(proto::SNAPSHOT, RequestFor(proto::SnapshotRequest::CREATE, path, name));
  }
  Result<proto::SnapshotResponse> Remove(const std::string& path = "/", const std::string& name = "s") {
    return Call<proto::SnapshotResponse>(proto::SNAPSHOT, RequestFor(proto::SnapshotRequest::REMOVE, path, name));
  }
  void WriteClosed(const std::string& bytes, const std::string& path = "/f") {
    Open(bytes, path);
    proto::CommitSealRequest seal = Seal(file, grant);
    seal.set_close(true);
    auto closed = CommitSeal(seal);
    ASSERT_TRUE(closed) << closed.error().ToString();
    world.RunFor(4s);  // everybody has reported
  }
  // The file in the snapshot has exactly these bytes, on at least two servers. Its chunk.
  uint64_t ExpectKept(const std::string& bytes, const std::string& path = "/.snapshot/s/f") {
    auto seen = GetFile(path);
    EXPECT_TRUE(seen) << seen.error().ToString();
    if (!seen) return 0;
    EXPECT_EQ(seen->status().length(), bytes.size());
    EXPECT_FALSE(seen->status().open());
    EXPECT_EQ(seen->chunks_size(), 1);
    if (seen->chunks_size() != 1) return 0;
    const proto::ChunkLocation& location = seen->chunks(0);
    EXPECT_TRUE(location.sealed());
    EXPECT_EQ(location.digest(), DigestOf(bytes));
    EXPECT_GE(location.replicas_size(), 2);
    for (const auto& place : location.replicas()) {
      const FakeReplica& there = disk_of(place.hop().server()).replicas.at(location.chunk());
      EXPECT_EQ(there.bytes, bytes);
      EXPECT_EQ(there.version, location.version());
    }
    return location.chunk();
  }
  // A session on a file that is there.
  void Hold(const std::string& path) {
    auto opened = OpenFor(kWriter, path);
    ASSERT_TRUE(opened) << opened.error().ToString();
    file = OpenFile{opened->status().inode(), opened->generation()};
  }
  proto::GrantRequest ReopenRequest(uint64_t acked) {
    proto::GrantRequest request = GrantRequestFor(file, grant, {}, acked);
    request.set_reopen(true);
    return request;
  }
  // Goes on in the file's chunk, as a client does that is told to ask again.
  void Append(const std::string& bytes, uint64_t acked) {
    Result<proto::WriteGrant> again = Fail(Code::kSuperseded, "");
    for (int i = 0; i < 20 && !again && IsRetryable(again.error().code); ++i) {
      again = Call<proto::WriteGrant>(proto::GRANT, ReopenRequest(acked));
      if (!again) world.RunFor(500ms);
    }
    ASSERT_TRUE(again) << again.error().ToString();
    EXPECT_EQ(again->token().chunk(), chunk);
    Write(*again, bytes);
    proto::CommitSealRequest seal = Seal(file, *again);
    seal.set_close(true);
    auto closed = CommitSeal(seal);
    ASSERT_TRUE(closed) << closed.error().ToString();
  }
  int64_t ReplicasOf(uint64_t id) const {
    return std::ranges::count_if(disks, [&](const auto& disk) { return disk->replicas.contains(id); });
  }
  // The master's power goes at its `at`th change of the disk, if it comes to that many before `slot` is answered.
  template <class Response, class Request>
  bool DiesAt(uint64_t at, proto::Method method, const Request& request) {
    master_node.disk().faults.lose_power_at = at;
    auto slot = Begin<Response>(method, request, 5s);
    world.RunUntil([&] { return slot->has_value() || !master_node.alive(); }, 10s);
    const bool died = !master_node.alive();
    master_node.disk().faults.lose_power_at.reset();
    if (!died) return false;
    RestartMaster(sim::Node::Death::kPower);
    EXPECT_TRUE(AwaitLive(3)) << at;
    world.RunFor(5s);
    return true;
  }
};

TEST_F(SnapshotContentTest, AWriterPastItsSoftLimitIsFenced) {
  Open("hello");
  world.RunFor(61s);
  auto taken = Take();
  ASSERT_TRUE(taken) << taken.error().ToString();
  EXPECT_EQ(ExpectKept("hello"), chunk);
  ExpectClosed("hello", All());
  auto late = Grant(file, grant, {}, 5);
  ASSERT_FALSE(late);
  EXPECT_TRUE(IsFenced(late.error().code) || late.error().code == Code::kNotLeaseHolder) << late.error().ToString();
}

TEST_F(SnapshotContentTest, ASessionWithNothingOpenGoesOn) {
  const OpenFile other = Create("/g");
  ASSERT_TRUE(Take());
  auto added = AddChunk(other);
  ASSERT_TRUE(added) << added.error().ToString();
  EXPECT_EQ(GetFile("/.snapshot/s/g")->chunks_size(), 0);
  EXPECT_EQ(GetFile("/g")->chunks_size(), 1);
}

// The hold ends by itself, and the snapshot fails.
TEST_F(SnapshotContentTest, NothingIsOpenedWhileOneIsTaken) {
  const OpenFile second = Create("/g");
  Open("hello");
  std::vector<std::shared_ptr<bool>> releases;
  for (int attempt = 0; attempt < 20; ++attempt) {
    for (uint64_t id : All()) releases.push_back(RecoveryTest::Hold(id, proto::ADVANCE_VERSION));
  }
  auto request = RequestFor(proto::SnapshotRequest::CREATE, "/", "s");
  request.mutable_mutation()->set_client(kWriter + 1);  // who has not got the answer when the writer goes on
  auto taking = Begin<proto::SnapshotResponse>(proto::SNAPSHOT, request);
  world.RunFor(500ms);
  for (const auto& refused : {AddChunk(second), Grant(file, grant, {}, 5)}) {
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Code::kWaitingFor) << refused.error().ToString();
  }
  world.RunFor(SnapshotService::kHeldAtMost);
  ASSERT_TRUE(taking->has_value());
  ASSERT_FALSE(**taking);
  EXPECT_EQ((*taking)->error().code, Code::kNotEnoughReplicas);
  EXPECT_THAT((*taking)->error().message, testing::HasSubstr("'/f'"));
  EXPECT_TRUE(AddChunk(second));
  for (const auto& release : releases) *release = true;
  EXPECT_TRUE(Grant(file, grant, {}, 5));
}

class SnapshotWaitTest : public SnapshotContentTest {
 protected:
  SnapshotWaitTest() : SnapshotContentTest(6) {}
};

TEST_F(SnapshotWaitTest, AFileThatCannotBeClosedStopsNoOtherWriter) {
  Open("hello");
  for (uint64_t id : All()) Kill(id);
  world.RunFor(70s);  // dead by now
  const OpenFile other = Create("/g");
  auto request = RequestFor(proto::SnapshotRequest::CREATE, "/", "s");
  request.mutable_mutation()->set_client(kWriter + 1);
  auto taking = Begin<proto::SnapshotResponse>(proto::SNAPSHOT, request, 20s);
  world.RunFor(10s);
  auto added = AddChunk(other);
  EXPECT_TRUE(added) << added.error().ToString();
  ASSERT_TRUE(world.RunUntil([&] { return taking->has_value(); }, 20s));
  ASSERT_FALSE(**taking);
  const Error& error = (*taking)->error();
  EXPECT_EQ(error.code, Code::kWaitingFor) << error.ToString();
  EXPECT_THAT(error.message, testing::HasSubstr("'/f'"));
  EXPECT_THAT(error.next_step, testing::HasSubstr("picket lease show /f"));
  // Asked again, nobody is fenced for a snapshot that has to wait for that file.
  request.mutable_mutation()->set_first_unacked(request.mutation().sequence());
  auto again = Call<proto::SnapshotResponse>(proto::SNAPSHOT, request, 20s);
  ASSERT_FALSE(again);
  EXPECT_EQ(again.error().code, Code::kWaitingFor) << again.error().ToString();
  EXPECT_TRUE(GetFile("/g")->status().open());
}

TEST_F(SnapshotContentTest, AnAppendLeavesTheSnapshotACopy) {
  WriteClosed("one");
  ASSERT_TRUE(Take());
  EXPECT_EQ(ExpectKept("one"), chunk);
  Hold("/f");
  Append("two", 3);
  const uint64_t copy = ExpectKept("one");
  EXPECT_NE(copy, chunk);
  EXPECT_EQ(Chunk(chunk).digest(), DigestOf("onetwo"));
  // Once is enough: what is written from now on is in no snapshot.
  Hold("/f");
  Append("three", 6);
  EXPECT_EQ(ExpectKept("one"), copy);
  ASSERT_TRUE(Take("/", "t"));
  Hold("/f");
  Append("four", 11);
  EXPECT_EQ(ExpectKept("one"), copy);
  EXPECT_NE(ExpectKept("onetwothree", "/.snapshot/t/f"), copy);
}

// A snapshot may be taken after the look that found none, and before the chunk is opened.
TEST_F(SnapshotContentTest, ASnapshotTakenMeanwhileIsSeen) {
  WriteClosed("one");
  Hold("/f");
  Kill(server(2));
  RestartMaster();
  ASSERT_TRUE(AwaitLive(2));
  // Waits for the third server's report.
  auto opening = Begin<proto::WriteGrant>(proto::GRANT, ReopenRequest(3));
  world.RunFor(1s);
  ASSERT_FALSE(opening->has_value());
  ASSERT_TRUE(Take());
  ASSERT_TRUE(world.RunUntil([&] { return opening->has_value(); }, 5min));
  ASSERT_FALSE(**opening);
  EXPECT_EQ((*opening)->error().code, Code::kSuperseded) << (*opening)->error().ToString();
  ExpectKept("one");
  Append("two", 3);
  ExpectKept("one");
}

TEST_F(SnapshotContentTest, ATruncationLeavesTheSnapshotACopy) {
  WriteClosed("0123456789");
  ASSERT_TRUE(Take());
  proto::TruncateRequest r;
  Identify(r.mutable_mutation());
  r.set_path("/f");
  r.set_length(4);
  r.set_holder(kWriter);
  auto cut = Call<proto::TruncateResponse>(proto::TRUNCATE, r);
  ASSERT_TRUE(cut) << cut.error().ToString();
  EXPECT_NE(ExpectKept("0123456789"), chunk);
  world.RunFor(5s);
  ExpectClosed("0123", All());
}

TEST_F(SnapshotContentTest, DeletedFilesAreHeldByTheSnapshotAlone) {
  WriteClosed("hello");
  ASSERT_TRUE(Take());
  proto::DeleteRequest r;
  Identify(r.mutable_mutation());
  r.set_path("/f");
  r.set_skip_trash(true);
  ASSERT_TRUE(Call<proto::DeleteResponse>(proto::DELETE, r));
  world.RunFor(3min);
  EXPECT_EQ(ExpectKept("hello"), chunk);
  // It is repaired like any other chunk.
  disk_of(server(0)).replicas.erase(chunk);
  const uint64_t lost = server(0);
  Kill(lost);
  Boot(lost);
  EXPECT_TRUE(world.RunUntil([&] { return disk_of(lost).replicas.contains(chunk); }, 10min));
  ASSERT_TRUE(Remove());
  EXPECT_TRUE(world.RunUntil([&] { return ReplicasOf(chunk) == 0; }, 10min));
}

TEST_F(SnapshotContentTest, CopiesGoWithTheirSnapshot) {
  WriteClosed("one");
  ASSERT_TRUE(Take());
  Hold("/f");
  Append("two", 3);
  const uint64_t copy = ExpectKept("one");
  ASSERT_TRUE(Remove());
  EXPECT_TRUE(world.RunUntil([&] { return ReplicasOf(copy) == 0; }, 10min));
  ExpectClosed("onetwo", All());
}

TEST_F(SnapshotContentTest, ACopyThatCannotBeMadeHoldsTheWriterUp) {
  WriteClosed("one");
  ASSERT_TRUE(Take());
  Hold("/f");
  for (uint64_t id : All()) Rule(id, proto::CLONE_REPLICA, Act::kRefuse, Code::kNoSpace);
  auto refused = Call<proto::WriteGrant>(proto::GRANT, ReopenRequest(3));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kUnavailable) << refused.error().ToString();
  EXPECT_EQ(Chunk(chunk).version(), Chunk(chunk).minted());
  EXPECT_EQ(ExpectKept("one"), chunk);
  Append("two", 3);
  ExpectKept("one");
}

TEST_F(SnapshotContentTest, AServerThatIsBusyCopyingIsAskedAgain) {
  WriteClosed("one");
  ASSERT_TRUE(Take());
  Hold("/f");
  for (uint64_t id : All()) {
    Rule(id, proto::CLONE_REPLICA, Act::kRefuse, Code::kUnavailable);
    disk_of(id).rules.back().error.retry_after_ms = 1000;
  }
  auto opened = Call<proto::WriteGrant>(proto::GRANT, ReopenRequest(3));
  EXPECT_TRUE(opened) << opened.error().ToString();
  EXPECT_NE(ExpectKept("one"), chunk);
}

// The snapshot that a copy is made for goes, the chunk changes, and another snapshot shows it, before the copy is there.
TEST_F(SnapshotContentTest, ACopyOfWhatHasChangedMeanwhileIsShownByNone) {
  WriteClosed("one");
  ASSERT_TRUE(Take());
  Hold("/f");
  std::vector<std::shared_ptr<bool>> releases;
  for (uint64_t id : All()) {
    Rule(id, proto::CLONE_REPLICA, Act::kHoldAnswer);
    releases.push_back(disk_of(id).rules.back().release);
  }
  auto request = ReopenRequest(3);
  request.mutable_mutation()->set_client(kWriter + 1);
  auto opening = Begin<proto::WriteGrant>(proto::GRANT, request, 5s);
  world.RunFor(500ms);
  ASSERT_TRUE(Remove());
  Append("two", 3);
  ASSERT_TRUE(Take("/", "t"));
  for (const auto& release : releases) *release = true;
  world.RunFor(10s);
  EXPECT_EQ(ExpectKept("onetwo", "/.snapshot/t/f"), chunk);
}

TEST_F(SnapshotContentTest, ASilentServerHoldsNoWriterUp) {
  WriteClosed("one");
  ASSERT_TRUE(Take());
  Hold("/f");
  Rule(server(2), proto::CLONE_REPLICA, Act::kLoseRequest);
  const Nanos begin = world.now();
  auto opened = Call<proto::WriteGrant>(proto::GRANT, ReopenRequest(3));
  ASSERT_TRUE(opened) << opened.error().ToString();
  EXPECT_LE(world.now() - begin, ChunkCopier::kForTheRest + 1s);
  const uint64_t copy = ExpectKept("one");
  EXPECT_NE(copy, chunk);
  // Repair makes the third one.
  EXPECT_TRUE(world.RunUntil([&] { return ReplicasOf(copy) == 3; }, 10min));
}

TEST_F(SnapshotContentTest, AServerThatWasSilentBeforeIsNotAsked) {
  WriteClosed("one");
  ASSERT_TRUE(Take());
  Hold("/f");
  world.Cut(master_node, node_of(server(2)));
  world.Cut(node_of(server(2)), master_node);
  world.RunFor(20s);  // suspect, and not dead
  auto opening = Begin<proto::WriteGrant>(proto::GRANT, ReopenRequest(3));
  world.RunFor(ChunkCopier::kForTheRest / 2);
  EXPECT_NE(ExpectKept("one"), chunk);
}

TEST_F(SnapshotContentTest, TheMasterLosesPowerAtEveryChangeWhileOneIsTaken) {
  for (uint64_t at = 1;; ++at) {
    const std::string path = "/f" + std::to_string(at);
    const std::string name = "s" + std::to_string(at);
    Open("acknowledged", path);
    const auto request = RequestFor(proto::SnapshotRequest::CREATE, path, name);
    const bool died = DiesAt<proto::SnapshotResponse>(at, proto::SNAPSHOT, request);
    // The same request again: one effect, whether the first one had any.
    auto taken = Call<proto::SnapshotResponse>(proto::SNAPSHOT, request);
    ASSERT_TRUE(taken) << taken.error().ToString();
    ExpectKept("acknowledged", taken->snapshots(0).content());
    if (HasFailure()) FAIL() << "at change " << at;
    if (!died) break;
  }
}

TEST_F(SnapshotContentTest, TheMasterLosesPowerAtEveryChangeOfAnAppend) {
  for (uint64_t at = 1;; ++at) {
    const std::string path = "/f" + std::to_string(at);
    WriteClosed("one", path);
    auto taken = Take(path, "s" + std::to_string(at));
    ASSERT_TRUE(taken) << taken.error().ToString();
    Hold(path);
    const bool died = DiesAt<proto::WriteGrant>(at, proto::GRANT, ReopenRequest(3));
    ExpectKept("one", taken->snapshots(0).content());
    if (died) Append("two", 3);
    ExpectKept("one", taken->snapshots(0).content());
    if (HasFailure()) FAIL() << "at change " << at;
    if (!died) break;
  }
}

TEST_F(SnapshotContentTest, TheMasterLosesPowerAtEveryChangeOfATruncation) {
  options.min_write_replicas = 3;  // or the restarted master finishes with the first two servers that register
  for (uint64_t at = 1;; ++at) {
    const std::string path = "/f" + std::to_string(at);
    WriteClosed("0123456789", path);
    auto taken = Take(path, "s" + std::to_string(at));
    ASSERT_TRUE(taken) << taken.error().ToString();
    proto::TruncateRequest r;
    Identify(r.mutable_mutation());
    r.set_path(path);
    r.set_length(4);
    r.set_holder(kWriter);
    const bool died = DiesAt<proto::TruncateResponse>(at, proto::TRUNCATE, r);
    if (died) {
      ASSERT_TRUE(AwaitClosed(20s, path)) << at;
      ASSERT_TRUE(Call<proto::TruncateResponse>(proto::TRUNCATE, r));
    }
    world.RunFor(5s);
    ExpectClosed("0123", All(), path);
    ExpectKept("0123456789", taken->snapshots(0).content());
    if (HasFailure()) FAIL() << "at change " << at;
    if (!died) break;
  }
}

}  // namespace
}  // namespace picket::test
