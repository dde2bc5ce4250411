// What one user must not be able to do to, or learn about, the files of another, beyond the single requests of
// access_table_test.cc.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <memory>
#include <string>
#include <vector>

#include "master/writing/files/session_table.h"
#include "proto/fsck.pb.h"
#include "proto/scrub.pb.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class Overreach : public FenceScene {
 protected:
  static constexpr Code kDenied = Code::kPermissionDenied;

  // /shared/b is bob's and open to all; in it /shared/b/ann (0700) is ann's and holds the file "secret".
  Overreach() : ann_(As("ann")), bob_(As("bob")) {
    EXPECT_TRUE(Do(fs_->Mkdir("/shared", false, 0777)));
    EXPECT_TRUE(Do(bob_->Mkdir("/shared/b", false, 0777)));
    EXPECT_TRUE(Do(ann_->Mkdir("/shared/b/ann", false, 0700)));
    Put(*ann_, kSecret);
  }
  ~Overreach() override {
    ann_.reset();
    bob_.reset();
  }

  std::unique_ptr<FileSystem> As(const std::string& user) {
    FileSystemOptions options;
    options.master = cluster_.master_endpoint();
    options.user = user;
    return std::make_unique<FileSystem>(me(), options);
  }
  void Put(FileSystem& fs, const std::string& path) { ASSERT_TRUE(Do(fs.WriteFile(path, Buffer::Copy("text"), {}))); }
  // So many directories that their check takes several steps.
  void Fill(const std::string& directory) {
    std::vector<std::string> paths;
    paths.reserve(5000);
    for (int i = 0; i < 5000; ++i) paths.push_back(fmt::format("{}/d{:04}", directory, i));
    ASSERT_TRUE(Do(bob_->Mkdir(directory, true, 0777)));
    const auto made = Spawn(MakeAll(bob_.get(), paths));
    ASSERT_EQ(Await(made), paths.size());
  }
  static Task<size_t> MakeAll(FileSystem* fs, std::vector<std::string> paths) {
    size_t made = 0;
    co_await fs->MkdirMany(paths, false, 0777, [&made](size_t, const auto& status) { made += status ? 1 : 0; });
    co_return made;
  }

  // Whether the superuser's answer names ann's file, and bob's does not.
  template <class Call>
  void ExpectHiddenFromBob(Call call) {
    const auto all = Do(call(*fs_));
    const auto his = Do(call(*bob_));
    ASSERT_TRUE(all && his);
    EXPECT_THAT(all->SerializeAsString(), testing::HasSubstr(kSecret));
    EXPECT_THAT(his->SerializeAsString(), testing::Not(testing::HasSubstr("secret")));
    EXPECT_THAT(his->SerializeAsString(), testing::HasSubstr("(no permission)"));
  }

  // A session of ann's, opened by hand; the request that closes it, without a caller.
  proto::CloseRequest OpenAsAnn(const std::string& path) {
    proto::CreateRequest create;
    create.set_path(path);
    create.set_owner("ann");
    create.set_holder(7);
    create.mutable_caller()->set_user("ann");
    const auto created = AnswerOfMaster<proto::CreateResponse>(proto::CREATE, create);
    proto::CloseRequest close;
    close.set_inode(created.status().inode());
    close.set_generation(created.generation());
    close.set_holder(7);
    return close;
  }

  static constexpr const char* kSecret = "/shared/b/ann/secret";
  std::unique_ptr<FileSystem> ann_;
  std::unique_ptr<FileSystem> bob_;
};

TEST_F(Overreach, ATreeIsDeletedOnlyWithRwxOnEveryDirectoryThatHasEntries) {
  for (const uint32_t mode : {0700U, 0703U, 0705U, 0706U}) {
    ASSERT_TRUE(Do(ann_->SetMode("/shared/b/ann", mode)));
    for (const bool skip_trash : {false, true}) {
      const auto removed = Do(bob_->Remove("/shared/b", true, skip_trash));
      ASSERT_EQ(CodeOf(removed), kDenied) << std::oct << mode;
      EXPECT_THAT(removed.error().message,
                  testing::ContainsRegex("'/shared/b/ann': user 'bob' on host [^ ]+ may not delete what is in"));
    }
  }
  EXPECT_EQ(CodeOf(Do(bob_->Remove("/shared/b/ann", true, true))), kDenied);
  ASSERT_TRUE(Do(ann_->Remove(kSecret, false, true)));
  ASSERT_TRUE(Do(ann_->SetMode("/shared/b/ann", 0700)));
  EXPECT_TRUE(Do(bob_->Remove("/shared/b", true, true))) << "an empty directory needs nothing";
}

TEST_F(Overreach, TheTrashIsEmptiedByTheSameRule) {
  proto::DeleteRequest by_superuser;
  by_superuser.set_path("/shared/b");
  by_superuser.set_recursive(true);
  by_superuser.set_user("bob");
  const auto trashed = AnswerOfMaster<proto::DeleteResponse>(proto::DELETE, by_superuser);
  EXPECT_EQ(CodeOf(Do(bob_->Remove(trashed.trash_path(), true, true))), kDenied);
  EXPECT_TRUE(Do(fs_->Stat(trashed.trash_path() + "/ann/secret")));
}

TEST_F(Overreach, AStickyDirectoryInATreeKeepsTheFilesOfOthers) {
  ASSERT_TRUE(Do(ann_->SetMode("/shared/b/ann", 01777)));
  Put(*bob_, "/shared/b/ann/his");
  EXPECT_EQ(CodeOf(Do(bob_->Remove("/shared/b", true, true))), kDenied);
  EXPECT_EQ(CodeOf(Do(bob_->Rename("/shared/b/ann/his", kSecret, true))), kDenied);
  ASSERT_TRUE(Do(ann_->Remove(kSecret, false, true)));
  EXPECT_TRUE(Do(bob_->Remove("/shared/b", true, true)));
}

TEST_F(Overreach, ALargeTreeIsCheckedToItsEnd) {
  Fill("/shared/large");
  for (const char* name : {"d0000", "d1023", "d1024", "d4999"}) {
    const std::string inside = fmt::format("/shared/large/{}/ann", name);
    ASSERT_TRUE(Do(fs_->Rename("/shared/b/ann", inside, false)));
    EXPECT_EQ(CodeOf(Do(bob_->Remove("/shared/large", true, true))), kDenied) << name;
    ASSERT_TRUE(Do(fs_->Rename(inside, "/shared/b/ann", false)));
  }
  LoseAnswers(proto::DELETE, master().name());
  EXPECT_TRUE(Do(bob_->Remove("/shared/large", true, true))) << "the retry gets the first answer";
  EXPECT_EQ(CodeOf(Do(fs_->Stat("/shared/large"))), Code::kNotFound);
}

// The master is paused after the first step of the check, and the creation waits for it there.
TEST_F(Overreach, WhatIsAddedToATreeDuringItsCheckIsChecked) {
  for (const char* part : {"/shared/large", "/shared/large/x", "/shared/large/y", "/shared/large/z"}) Fill(part);
  ASSERT_TRUE(Do(ann_->Mkdir("/shared/large/ann", false, 0700)));  // empty when the first step passes it
  proto::DeleteRequest remove;
  remove.mutable_mutation()->set_client(21);
  remove.mutable_mutation()->set_sequence(1);
  remove.mutable_caller()->set_user("bob");
  remove.set_path("/shared/large");
  remove.set_recursive(true);
  remove.set_skip_trash(true);
  proto::OpenRequest create;
  create.mutable_mutation()->set_client(22);
  create.mutable_mutation()->set_sequence(1);
  create.set_path("/shared/large/ann/f");
  create.set_mode(proto::EXCLUSIVE);
  create.set_holder(22);
  create.set_create(true);

  Channel channel(me(), cluster_.master_endpoint());
  ASSERT_TRUE(Do(channel.Connect(5s)));
  const auto removal = Spawn(channel.Call<proto::DeleteResponse>(proto::DELETE, remove, 30s));
  ASSERT_TRUE(world_.RunUntil([&] { return world_.marks().contains("tree_check_yields"); }, 1s));
  master().Pause();
  const auto creation = Spawn(channel.Call<proto::OpenResponse>(proto::OPEN_FILE, create, 30s));
  world_.RunFor(1s);
  master().Resume();
  ASSERT_TRUE(Await(creation)) << "it was not served while the tree was checked";
  EXPECT_EQ(CodeOf(Await(removal)), kDenied);
  EXPECT_TRUE(Do(fs_->Stat("/shared/large/ann/f")));
  channel.Disconnect();
}

TEST_F(Overreach, AnOverwriteDoesNotReplaceWhatAnotherUserPutThereMeanwhile) {
  ASSERT_TRUE(Do(fs_->SetMode("/shared", 01777)));
  Put(*bob_, "/shared/f");
  auto writer = Do(bob_->Create("/shared/f", {.overwrite = true}));
  ASSERT_TRUE(writer);
  ASSERT_TRUE(Do(bob_->Remove("/shared/f", false, true)));
  EXPECT_EQ(CodeOf(Do(ann_->RecoverLease("/shared/f", false))), kDenied) << "the overwrite is bob's";
  Put(*ann_, "/shared/f");
  EXPECT_EQ(CodeOf(Do((*writer)->Close())), kDenied);
  EXPECT_EQ(Do(fs_->Stat("/shared/f"))->owner(), "ann");
}

TEST_F(Overreach, AWriterIdTakesOverOnlyFromTheSameUser) {
  ASSERT_TRUE(Do(fs_->SetMode("/shared", 01777)));
  const SessionOptions job{.writer_id = "job", .limits = {}, .conditions = {}};
  auto writer = Do(ann_->Create("/shared/f", {.mode = 0666, .session = job}));
  ASSERT_TRUE(writer);
  EXPECT_EQ(CodeOf(Do(bob_->Create("/shared/f", {.session = job}))), Code::kAlreadyExists);
  EXPECT_EQ(CodeOf(Do(bob_->OpenForAppend("/shared/f", {.session = job}))), Code::kLeaseConflict);
  const auto again = As("ann");
  EXPECT_TRUE(Do(again->OpenForAppend("/shared/f", {.session = job})));
}

TEST_F(Overreach, ASessionStaysBoundToItsUserOverARestart) {
  const proto::CloseRequest close = OpenAsAnn("/shared/f");
  Reboot(master());
  EXPECT_EQ(AskMaster(proto::CLOSE, close, [](auto& r) { r.mutable_caller()->set_user("bob"); }), kDenied);
  EXPECT_EQ(AskMaster(proto::CLOSE, close, [](auto& r) { r.mutable_caller()->set_user("ann"); }), Code::kOk);
}

TEST_F(Overreach, NobodyActsAsTheMasterThatRecoversAFile) {
  OpenFile(1000);
  LoseRequests(proto::BEGIN_RECOVERY, "", 1000);
  ASSERT_TRUE(Do(fs_->RecoverLease("/f", false)));
  const auto seen = Do(bob_->Stat("/f"));
  ASSERT_TRUE(seen);
  proto::AbandonRequest abandon;
  abandon.mutable_caller()->set_user("bob");
  abandon.set_inode(seen->inode());
  abandon.set_generation(seen->generation());
  abandon.set_holder(kRecoveryHolder.value);
  EXPECT_EQ(AskMaster(proto::ABANDON, abandon), Code::kNotLeaseHolder);
  EXPECT_TRUE(Do(fs_->Stat("/f")));
}

TEST_F(Overreach, AReaderFinishesAFileThatItsOwnerMovedToTheTrash) {
  Put(*ann_, "/shared/public");
  for (const auto& [path, code] : {std::pair("/shared/public", Code::kOk), std::pair(kSecret, kDenied)}) {
    proto::GetFileRequest by_inode;
    by_inode.mutable_caller()->set_user("bob");
    by_inode.set_inode(Do(ann_->Stat(path))->inode());
    ASSERT_TRUE(Do(ann_->Remove(path, false, false)));
    EXPECT_EQ(AskMaster(proto::GET_FILE, by_inode), code) << path;
  }
}

TEST_F(Overreach, ATrashedFileStaysPrivateWhenItsDirectoryIsGone) {
  proto::GetFileRequest by_inode;
  by_inode.mutable_caller()->set_user("bob");
  by_inode.set_inode(Do(ann_->Stat(kSecret))->inode());
  ASSERT_TRUE(Do(ann_->Remove(kSecret, false, false)));
  ASSERT_TRUE(Do(fs_->Remove("/shared/b/ann", true, true)));
  EXPECT_EQ(AskMaster(proto::GET_FILE, by_inode), kDenied);
}

TEST_F(Overreach, FsckSkipsWhatItMayNotListOnEveryPage) {
  Put(*bob_, "/shared/b/his");
  proto::FsckRequest request;
  request.set_path("/");
  request.set_all_files(true);
  for (const char* after : {"/shared/b/ann", "/shared/b/ann/a"}) {
    proto::FsckCursor cursor;
    cursor.mutable_file()->set_path(after);
    request.set_cursor(cursor.SerializeAsString());
    const auto page = Do(bob_->admin().Fsck(request));
    ASSERT_TRUE(page);
    ASSERT_EQ(page->files_size(), 1);
    EXPECT_EQ(page->files(0).path(), "/shared/b/his");
  }
  request.clear_cursor();
  EXPECT_THAT(Do(bob_->admin().Fsck(request))->warning(), testing::HasSubstr("1 directories were not checked"));
}

TEST_F(Overreach, FsckHidesWhatOnlyASnapshotShows) {
  proto::SnapshotRequest snapshot;
  snapshot.set_action(proto::SnapshotRequest::CREATE);
  snapshot.set_path("/shared");
  ASSERT_TRUE(Do(fs_->Snapshot(snapshot)));
  ASSERT_TRUE(Do(ann_->Remove(kSecret, false, true)));
  world_.RunFor(5s);
  proto::FsckRequest request;
  request.set_path("/");
  request.set_all_files(true);
  EXPECT_EQ(Do(ann_->admin().Fsck(request))->files_size(), 1);
  EXPECT_EQ(Do(bob_->admin().Fsck(request))->files_size(), 0);
}

TEST_F(Overreach, ReportsOfRepairAndDecommissionHideNames) {
  proto::ServerAdminRequest request;
  request.set_action(proto::ServerAdminRequest::DECOMMISSION);
  request.set_server(ToString(cluster_.server_id(0)));
  ASSERT_TRUE(Do(fs_->admin().ServerAdmin(request)));
  world_.RunFor(2min);
  ExpectHiddenFromBob([](FileSystem& fs) { return fs.admin().RepairStatus(); });
  ExpectHiddenFromBob([](FileSystem& fs) { return fs.admin().ServerAdmin({}); });
}

TEST_F(Overreach, TheReportOfSafeModeHidesNames) {
  for (size_t i = 0; i < 3; ++i) Away(i, 1h);
  master().Restart(Node::Death::kProcess);
  world_.RunFor(20s);
  ExpectHiddenFromBob([](FileSystem& fs) { return fs.admin().SafeMode({}); });
}

TEST_F(Overreach, ReportsOfScrubAndQuarantineHideNames) {
  const uint64_t chunk = Chunk(0, kSecret).chunk();
  AlterAnswers<proto::ScrubReplicasResponse>(proto::SCRUB_REPLICAS, [chunk](auto& answer, Message&) {
    answer.mutable_status()->add_findings()->set_chunk(chunk);
  });
  AlterAnswers<proto::ListQuarantineResponse>(
      proto::LIST_QUARANTINE, [chunk](auto& answer, Message&) { answer.add_replicas()->set_chunk(chunk); });
  ExpectHiddenFromBob([](FileSystem& fs) { return fs.admin().Scrub({}); });
  proto::QuarantineRequest list;
  list.set_server(cluster_.server_id(0).value);
  ExpectHiddenFromBob([&list](FileSystem& fs) { return fs.admin().Quarantine(list); });
}

TEST_F(Overreach, TheDryRunOfAnAdoptionHidesNames) {
  proto::ReplicaReport ahead = Replica(0, ChunkId(Chunk(0, kSecret).chunk())).replica();
  ahead.set_version(ahead.version() + (uint64_t{5} << 32));
  ReportFalsely(0, ahead);
  proto::AdoptRequest dry_run;
  dry_run.set_dry_run(true);
  ExpectHiddenFromBob([&dry_run](FileSystem& fs) { return fs.admin().Adopt(dry_run); });
}

}  // namespace
}  // namespace picket::sim
