// Whole files: stored first, and made in one commit; and whatever comes between the two.
#include "common/rpc/congestion.h"
#include "master/writing/write/reserved_chunks.h"
#include "proto/whole_file.pb.h"
#include "tests/sim/cluster/fence_scene.h"
#include "tests/support/as_looked_up.h"

namespace picket::sim {
namespace {

constexpr size_t kSize = 5000;

class WholeFile : public FenceScene {
 protected:
  WholeFile() : FenceScene(4, 11, EagerSweeps()) {
    for (const auto method : {proto::CREATE, proto::PUT_CHUNK, proto::COMMIT_FILE}) Capture(method);
  }
  Task<Result<proto::FileStatus>> Writes(std::string path = "/f", CreateFileOptions options = {}, size_t size = kSize) {
    return fs_->WriteFile(std::move(path), PatternBuffer(1, 0, size), std::move(options));
  }
  // It has stored its bytes, and its commit has not arrived. The client is gone; what it would have said is returned.
  proto::CommitFileRequest StoredOnly(std::string path = "/f", CreateFileOptions options = {}, std::string user = "") {
    FileSystemOptions who{.master = cluster_.master_endpoint(), .user = std::move(user), .operation_timeout = 1s};
    FileSystem other(me(), who);
    LoseRequests(proto::COMMIT_FILE, "");
    EXPECT_FALSE(Do(other.WriteFile(std::move(path), PatternBuffer(1, 0, kSize), std::move(options))));
    return Newest<proto::CommitFileRequest>(TakeCaptured(proto::COMMIT_FILE));
  }
  Code Commit(const proto::CommitFileRequest& request) { return AskMaster(proto::COMMIT_FILE, request); }
  size_t ReplicasOf(const proto::CommitFileRequest& request) {
    size_t replicas = 0;
    for (size_t i = 0; i < 4; ++i) replicas += !Bytes(i, ChunkId(request.sealed().chunk())).empty();
    return replicas;
  }
  void SetQuota(const std::string& path, proto::QuotaRequest quota) {
    quota.set_action(proto::QuotaRequest::SET);
    quota.set_path(path);
    ASSERT_TRUE(Do(fs_->Quota(quota)));
  }
};

TEST_F(WholeFile, IsOneCommitAndNeverOpen) {
  const uint64_t before = Do(fs_->Mkdir("/d", false, 0755))->mod_revision();
  const auto status = Do(Writes("/f", {.mode = 0600, .mtime_ns = 77}));
  ASSERT_TRUE(status) << status.error().ToString();
  EXPECT_EQ(status->create_revision(), before + 1);
  EXPECT_EQ(status->mod_revision(), before + 1);
  EXPECT_FALSE(status->open());
  EXPECT_EQ(status->mode(), 0600u);
  EXPECT_EQ(status->mtime_ns(), 77);
  EXPECT_EQ(AsLookedUp(*status), Do(fs_->Stat("/f"))->SerializeAsString());
  EXPECT_TRUE(TakeCaptured(proto::CREATE).empty());
  ExpectFile(kSize);
  const proto::ChunkLocation chunk = Chunk();
  EXPECT_EQ(chunk.replicas_size(), 3);
  for (const auto& replica : chunk.replicas()) EXPECT_TRUE(replica.counted() && replica.generation() == status->generation());
}

TEST_F(WholeFile, FilesInARowCostOneRequestEach) {
  Capture(proto::RESERVE_FILE);
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Do(Writes("/" + std::to_string(i))));
  EXPECT_EQ(TakeCaptured(proto::RESERVE_FILE).size(), 2u);
  EXPECT_EQ(TakeCaptured(proto::COMMIT_FILE).size(), 10u);
  EXPECT_EQ(CodeOf(Do(Writes("/9", {}, 1))), Code::kAlreadyExists);
  for (int i = 0; i < 10; ++i) ExpectFile(kSize, "/" + std::to_string(i));
}

TEST_F(WholeFile, ASpareReservationThatNoLongerFitsIsReplaced) {
  for (const char* path : {"/a", "/b"}) ASSERT_TRUE(Do(Writes(path)));
  SetGoal(4, "/");
  EXPECT_EQ(Do(Writes()).value().replication(), 4u);
  EXPECT_EQ(TakeCaptured(proto::COMMIT_FILE).size(), 4u);
  EXPECT_TRUE(TakeCaptured(proto::CREATE).empty());
  ExpectFile(kSize);
}

TEST_F(WholeFile, AskingFirstCostsNoFurtherRequest) {
  Capture(proto::RESERVE_FILE);
  for (const char* path : {"/a", "/b", "/c"}) {
    EXPECT_TRUE(Do(fs_->CanWriteFile(path, {})).value());
    ASSERT_TRUE(Do(Writes(path)));
  }
  EXPECT_EQ(TakeCaptured(proto::RESERVE_FILE).size(), 3u);
  for (const char* path : {"/a", "/missing/f", "/"}) EXPECT_FALSE(Do(fs_->CanWriteFile(path, {})).value());
}

TEST_F(WholeFile, OutlivesAPowerCutOfAllAndCanBeWrittenOn) {
  ASSERT_TRUE(Do(Writes()));
  for (Node* node : cluster_.servers()) node->Crash(Node::Death::kPower);
  Reboot(master(), Node::Death::kPower);
  Append();
  Write(kSize, 100);
  ASSERT_TRUE(Close());
  ExpectFile(kSize + 100);
}

TEST_F(WholeFile, ReplacesOnlyWhenAskedToAndASnapshotKeepsTheOldOne) {
  ASSERT_TRUE(Do(fs_->Mkdir("/d", false, 0755)));
  ASSERT_TRUE(Do(Writes("/d/f")));
  proto::SnapshotRequest take;
  take.set_action(proto::SnapshotRequest::CREATE);
  take.set_path("/d");
  take.set_name("s");
  ASSERT_TRUE(Do(fs_->Snapshot(take)));
  EXPECT_EQ(CodeOf(Do(Writes("/d/f", {}, 10))), Code::kAlreadyExists);
  ASSERT_TRUE(Do(Writes("/d/f", {.overwrite = true}, 20)));
  ASSERT_TRUE(Do(Writes("/d/new")));
  world_.RunFor(10min);
  ExpectFile(20, "/d/f");
  ExpectFile(kSize, "/d/.snapshot/s/f");
  EXPECT_EQ(CodeOf(Do(fs_->Stat("/d/.snapshot/s/new"))), Code::kNotFound);
}

TEST_F(WholeFile, WhatCannotBeOneIsCreatedAndWritten) {
  ASSERT_TRUE(Do(Writes("/empty", {}, 0)));
  ASSERT_TRUE(Do(Writes("/large", {}, kMaxPutPayload + 1)));
  ASSERT_TRUE(Do(Writes("/new/f", {.parents = true})));
  ASSERT_TRUE(Do(Writes("/named", {.session = {.writer_id = "me"}})));
  ASSERT_TRUE(Do(Writes("/many", {.replication = 5})));
  EXPECT_EQ(TakeCaptured(proto::CREATE).size(), 5u);
  EXPECT_TRUE(TakeCaptured(proto::COMMIT_FILE).empty());
  ExpectFile(kMaxPutPayload + 1, "/large");
  ExpectFile(kSize, "/new/f");
}

TEST_F(WholeFile, AServerThatFailsItIsNotWaitedForTwice) {
  LoseAnswers(proto::PUT_CHUNK, "");
  ASSERT_TRUE(Do(Writes()));
  ExpectFile(kSize);
  EXPECT_EQ(TakeCaptured(proto::PUT_CHUNK).size(), 6u) << "it is put once more, on other servers";
  world_.RunFor(20s);

  LoseRequests(proto::PUT_CHUNK, "");
  ASSERT_TRUE(Do(Writes("/g")));
  const std::vector<Captured> puts = TakeCaptured(proto::PUT_CHUNK);
  ASSERT_EQ(puts.size(), 4u);
  EXPECT_EQ(std::ranges::count(puts, puts[0].to, &Captured::to), 1);
  EXPECT_FALSE(Counted(Chunk(0, "/g"), IndexOf(puts[0].to)));
}

TEST_F(WholeFile, ReservationsThatNobodyUsesAreBoundedAndGo) {
  const proto::CreateRequest create = StoredOnly().create();
  const auto granted = [&] { return AnswerOfMaster<proto::ReserveFileResponse>(proto::RESERVE_FILE, create).has_reserved(); };
  Channel channel(me(), cluster_.master_endpoint());
  std::vector<Task<Result<proto::ReserveFileResponse>>> calls;
  while (calls.size() < ReservedChunks::kMostForWhole) {
    calls.push_back(channel.Call<proto::ReserveFileResponse>(proto::RESERVE_FILE, create, 30s));
  }
  Do(WhenAll(&me(), std::move(calls)));
  EXPECT_FALSE(granted());
  world_.RunFor(ReservedChunks::kWholeStands);
  EXPECT_TRUE(granted());
}

TEST_F(WholeFile, IsNotEmptyAndOfNoLogicalWriter) {
  const auto commit = StoredOnly();
  const auto empty = [](auto& r) {
    r.mutable_sealed()->set_length(0);
    r.mutable_sealed()->set_drop_empty(true);
  };
  EXPECT_EQ(AskMaster(proto::COMMIT_FILE, commit, empty), Code::kInvalidArgument);
  EXPECT_EQ(AskMaster(proto::COMMIT_FILE, commit, [](auto& r) { r.mutable_create()->set_writer_id("me"); }), Code::kSuperseded);
}

TEST_F(WholeFile, ALostAnswerIsGivenAgainAlsoByTheNextMaster) {
  LoseAnswers(proto::COMMIT_FILE, "");
  const auto writing = Spawn(Writes());
  world_.RunFor(1s);
  Reboot(master());
  const auto status = Await(writing);
  ASSERT_TRUE(status) << status.error().ToString();
  EXPECT_TRUE(TakeCaptured(proto::CREATE).empty());
  ExpectFile(kSize);
}

TEST_F(WholeFile, TheNextMasterKnowsOfNoReservation) {
  LoseRequests(proto::COMMIT_FILE, "");
  const auto writing = Spawn(Writes());
  world_.RunFor(1s);
  Reboot(master());
  ASSERT_TRUE(Await(writing));
  EXPECT_EQ(TakeCaptured(proto::CREATE).size(), 1u);
  ExpectFile(kSize);
}

TEST_F(WholeFile, ItsBytesAreSparedWhileItsReservationStands) {
  const auto commit = StoredOnly();
  world_.RunFor(ReservedChunks::kWholeStands - 10s);
  EXPECT_EQ(CodeOf(Do(fs_->Stat("/f"))), Code::kNotFound);
  EXPECT_EQ(ReplicasOf(commit), 3u);
  EXPECT_EQ(Commit(commit), Code::kOk);
  ExpectFile(kSize);
}

TEST_F(WholeFile, AReservationLastsLongerWhileItsMembersAreCongested) {
  const auto commit = StoredOnly();
  for (Nanos waited{}; waited < 2 * ReservedChunks::kWholeStands; waited += 10s) {
    Congestion::Of(master()).Note(10s, master().Now());
    world_.RunFor(10s);
  }
  EXPECT_EQ(ReplicasOf(commit), 3u);
  EXPECT_EQ(Commit(commit), Code::kOk);
  ExpectFile(kSize);
}

// Else the file would be there without its bytes.
TEST_F(WholeFile, AWriterThatWasPausedForLongerIsRefused) {
  const auto commit = StoredOnly();
  for (int second = 0; second < 600 && ReplicasOf(commit) > 0; ++second) world_.RunFor(1s);
  ASSERT_EQ(ReplicasOf(commit), 0u);
  EXPECT_EQ(Commit(commit), Code::kSuperseded);
  EXPECT_EQ(CodeOf(Do(fs_->Stat("/f"))), Code::kNotFound);
}

TEST_F(WholeFile, AReservationServesOneCommitOfItsHolderAlsoOneThatIsRefused) {
  auto commit = StoredOnly();
  EXPECT_EQ(AskMaster(proto::COMMIT_FILE, commit, [](auto& r) { r.mutable_create()->set_holder(1); }), Code::kSuperseded);
  EXPECT_EQ(Commit(commit), Code::kOk);
  commit.mutable_create()->set_path("/twin");
  EXPECT_EQ(Commit(commit), Code::kSuperseded);

  commit = StoredOnly("/g");
  EXPECT_EQ(AskMaster(proto::COMMIT_FILE, commit, [](auto& r) { r.mutable_sealed()->clear_sealed_servers(); }), Code::kConflict);
  EXPECT_EQ(Commit(commit), Code::kSuperseded);
}

TEST_F(WholeFile, AReservationOfASessionIsNoneForIt) {
  auto commit = StoredOnly();
  proto::CreateRequest create = commit.create();
  create.set_path("/g");
  const auto created = AnswerOfMaster<proto::CreateResponse>(proto::CREATE, create);
  commit.mutable_sealed()->set_chunk(created.reserved().token().chunk());
  EXPECT_EQ(Commit(commit), Code::kSuperseded);
}

TEST_F(WholeFile, NameAndConditionsAreJudgedAtTheCommit) {
  const auto first = StoredOnly();
  const auto status = Do(Writes("/f", {}, 10));
  EXPECT_EQ(Commit(first), Code::kAlreadyExists);

  CreateFileOptions replace{.overwrite = true};
  replace.session.conditions.set_if_version(status->mod_revision());
  const auto late = StoredOnly("/f", replace);
  ASSERT_TRUE(Do(Writes("/f", replace, 20)));
  EXPECT_EQ(Commit(late), Code::kConflict);
  ExpectFile(20);
}

TEST_F(WholeFile, SoAreRightsQuotasAndSafeMode) {
  ASSERT_TRUE(Do(fs_->Mkdir("/d", false, 0777)));
  const auto of_ann = StoredOnly("/d/ann", {}, "ann");
  const auto over_names = StoredOnly("/d/names");
  const auto over_bytes = StoredOnly("/d/bytes");
  const auto in_quiet = StoredOnly();
  ASSERT_TRUE(Do(fs_->SetMode("/d", 0755)));
  EXPECT_EQ(Commit(of_ann), Code::kPermissionDenied);

  ASSERT_TRUE(Do(Writes("/d/f")));
  proto::QuotaRequest names, bytes;
  names.set_max_names(2);
  SetQuota("/d", names);
  EXPECT_EQ(Commit(over_names), Code::kQuotaExceeded);
  bytes.set_max_names(100);
  bytes.set_max_bytes(4 * kSize);
  SetQuota("/d", bytes);
  EXPECT_EQ(CodeOf(Do(Writes("/d/g"))), Code::kQuotaExceeded);  // three more replicas do not fit
  bytes.set_max_bytes(6 * kSize);
  SetQuota("/d", bytes);
  ASSERT_TRUE(Do(Writes("/d/g")));  // it counts
  EXPECT_EQ(Commit(over_bytes), Code::kQuotaExceeded);

  proto::SafeModeRequest enter;
  enter.set_action(proto::SafeModeRequest::ENTER);
  ASSERT_TRUE(Do(fs_->admin().SafeMode(enter)));
  EXPECT_EQ(Commit(in_quiet), Code::kSafeMode);
  TakeCaptured(proto::PUT_CHUNK);
  EXPECT_EQ(CodeOf(Do(Writes("/quiet"))), Code::kSafeMode);
  EXPECT_TRUE(TakeCaptured(proto::PUT_CHUNK).empty());
  enter.set_action(proto::SafeModeRequest::LEAVE);
  ASSERT_TRUE(Do(fs_->admin().SafeMode(enter)));
  EXPECT_EQ(Commit(in_quiet), Code::kSuperseded);  // its writer has heard no
}

TEST_F(WholeFile, ItGetsTheGoalThatItsDirectoryHasAtTheCommit) {
  const auto commit = StoredOnly();
  SetGoal(4, "/");
  EXPECT_EQ(Commit(commit), Code::kSuperseded);
}

TEST_F(WholeFile, NoMemberWasTakenOutOfServiceMeanwhile) {
  const auto commit = StoredOnly();
  proto::ServerAdminRequest leave;
  leave.set_action(proto::ServerAdminRequest::DECOMMISSION);
  leave.set_server(ToString(ServerId(commit.sealed().sealed_servers(1))));
  ASSERT_TRUE(Do(fs_->admin().ServerAdmin(leave)));
  EXPECT_EQ(Commit(commit), Code::kSuperseded);
}

}  // namespace
}  // namespace picket::sim
