// A refusal names its real cause, and what is known not to fit into a quota is refused.
#include <gmock/gmock.h>

#include <memory>
#include <string>

#include "client/core/session/lock_session.h"
#include "proto/whole_file.pb.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class Causes : public FenceScene {
 protected:
  Causes() : second_(me(), SecondClient()) {}

  FileSystemOptions SecondClient() const {
    FileSystemOptions options;
    options.master = cluster_.master_endpoint();
    return options;
  }

  void Put(const std::string& path, size_t size, bool overwrite = false) { ASSERT_TRUE(TryPut(path, size, overwrite)); }
  Result<proto::FileStatus> TryPut(const std::string& path, size_t size, bool overwrite = false) {
    return Do(fs_->WriteFile(path, PatternBuffer(1, 0, size),
                             {.overwrite = overwrite, .parents = true, .chunk_size = 1 << 20}));
  }
  void Limit(const std::string& path, uint64_t bytes) {
    ASSERT_TRUE(Do(fs_->Mkdir(path, true, 0755)));
    proto::QuotaRequest request;
    request.set_action(proto::QuotaRequest::SET);
    request.set_path(path);
    request.set_max_bytes(bytes);
    ASSERT_TRUE(Do(fs_->Quota(request)));
  }
  // It ends only a writer that has not renewed its lease for the soft limit.
  void TakeSnapshot(const std::string& name) {
    LoseRequests(proto::RENEW, "", 1000);
    world_.RunFor(61s);
    proto::SnapshotRequest request;
    request.set_action(proto::SnapshotRequest::CREATE);
    request.set_path("/");
    request.set_name(name);
    ASSERT_TRUE(Do(second_.Snapshot(request)));
    NothingIsLostAnyMore();
  }

  template <class T>
  static void ExpectCause(const Result<T>& result, const std::string& cause) {
    ASSERT_FALSE(result) << cause;
    EXPECT_THAT(result.error().ToString(), testing::HasSubstr(cause));
    EXPECT_THAT(result.error().ToString(), testing::Not(testing::HasSubstr("another writer")));
  }
  Status WriteOn() {
    const Status written = Do(writer_->Write(PatternBuffer(1, 1000, 1000)));
    return written ? Close() : written;
  }
  // As a reader asks for the chunks that it has not located yet.
  Result<RpcReply> Locate(uint64_t inode) {
    proto::GetFileRequest request;
    request.set_inode(inode);
    return SendAgain({proto::GET_FILE, request.SerializeAsString(), "", master().name()});
  }

  FileSystem second_;
};

TEST_F(Causes, AWriterEndedByASnapshotHearsItFromAChunkserver) {
  OpenFile(1000);
  TakeSnapshot("monday");
  ExpectCause(WriteOn(), "snapshot 'monday' is taken");
}

TEST_F(Causes, AWriterEndedByASnapshotHearsItFromARenewal) {
  OpenFile(1000);
  TakeSnapshot("monday");
  world_.RunFor(1min);
  ExpectCause(WriteOn(), "snapshot 'monday' is taken");
}

TEST_F(Causes, AWriterEndedByLeaseRecovery) {
  Create();
  ASSERT_TRUE(Do(second_.RecoverLease("/f", true)));
  ExpectCause(WriteOn(), "lease recovery by user");
}

TEST_F(Causes, AWriterEndedByItsHardLimit) {
  OpenFile(1000);
  LoseRequests(proto::RENEW, "", 100'000);
  world_.RunFor(MasterOptions().hard_limit + 1min);
  NothingIsLostAnyMore();
  ExpectCause(WriteOn(), "hard_limit");
}

TEST_F(Causes, AReaderOfAFileThatWasTruncated) {
  ClosedFile(1000);
  const auto reader = Do(fs_->Open("/f")).value();
  ASSERT_TRUE(Do(fs_->Truncate("/f", 500, {})));
  const auto bytes = Do(reader->ReadAt(450, 100));
  ASSERT_EQ(CodeOf(bytes), Code::kUnavailable);
  EXPECT_TRUE(bytes.error().message.contains("truncated while it was open")) << bytes.error().message;
}

TEST_F(Causes, AWriterEndedByATruncation) {
  OpenFile(1000);
  LoseRequests(proto::RENEW, "", 100'000);
  world_.RunFor(MasterOptions().soft_limit + 1s);
  ASSERT_TRUE(Do(second_.Truncate("/f", 10, {})));
  ExpectCause(WriteOn(), "(soft_limit), to truncate the file");
}

TEST_F(Causes, AWriterWhoseFileWasDeleted) {
  OpenFile(1000);
  ASSERT_TRUE(Do(second_.Remove("/f", false, true)));
  world_.RunFor(1min);
  ExpectCause(WriteOn(), "does not exist any more: it was deleted");
}

TEST_F(Causes, AReaderWhoseFileWasReplaced) {
  Put("/f", 1000);
  const auto reader = Do(second_.Open("/f"));
  ASSERT_TRUE(reader);
  Put("/f", 10, true);
  world_.RunFor(5min);
  ExpectCause(Do((*reader)->ReadAt(0, 1000)), "it was replaced by a new file");
}

// Until it is reclaimed, the source of a concatenation has its length and no chunks, like a file that is one hole.
TEST_F(Causes, AFileThatLostItsChunksIsNotReadAsAHole) {
  Put("/target", 0);
  Put("/source", 1000);
  const uint64_t source = Do(fs_->Stat("/source"))->inode();
  ASSERT_TRUE(Do(fs_->Concat("/target", {"/source"}, {})));
  ExpectCause(Locate(source), "it was concatenated to another file");
}

TEST_F(Causes, AMasterThatHasRestartedDoesNotGuess) {
  Put("/f", 1000);
  Put("/g", 1000);
  const uint64_t inode = Do(fs_->Stat("/f"))->inode();
  ASSERT_TRUE(Do(fs_->Rename("/g", "/f", true)));
  ExpectCause(Locate(inode), "it was replaced by a rename");
  Reboot(master());
  ExpectCause(Locate(inode), "it was deleted or replaced");
}

TEST_F(Causes, TooFewServersAreNamedWithTheSetting) {
  Away(0, 1h);
  Away(1, 1h);
  world_.RunFor(2min);
  const auto put = TryPut("/f", 1000);
  ExpectCause(put, "min_write_replicas");
  ExpectCause(put, server(0).host() + ":7500 (dead)");
}

TEST_F(Causes, ALockIsLostWhenItsDirectoryIsRenamed) {
  const auto lock = Do(fs_->Lock("//here/lock", {}));
  ASSERT_TRUE(lock);
  Reboot(master());
  world_.RunFor(1min);
  ASSERT_FALSE((*lock)->lost());
  ASSERT_TRUE(Do(second_.Rename("/here", "/there", false)));
  world_.RunFor(MasterOptions().soft_limit / 2);
  ASSERT_TRUE((*lock)->lost());
  EXPECT_THAT((*lock)->lost()->message, testing::HasSubstr("was renamed"));
  EXPECT_FALSE(Do(LockSession::Release(*lock, 5s)));
  EXPECT_FALSE(Do(fs_->Stat("/there/lock"))->open()) << "the lost lock keeps nobody from the file";
}

TEST_F(Causes, AFileOfKnownSizeMustFitIntoTheQuota) {
  Limit("/q", 3000);
  ExpectCause(TryPut("/q/small", 1001), "the quota of '/q'");
  ExpectCause(TryPut("/q/new/large", 5 << 20), "15 MiB more are needed");
  EXPECT_EQ(Do(fs_->List("/q", "", 0))->entries_size(), 0);
  Put("/q/f", 900);
  Put("/q/f", 1000, true);  // what it replaces counts as freed
}

TEST_F(Causes, AWholeFileOfAClientThatStatesNoSizeMustFitToo) {
  Limit("/q", 3000);
  AlterRequests<proto::CreateRequest>(proto::RESERVE_FILE, [](auto& r, Message&) { r.clear_expected_bytes(); });
  AlterRequests<proto::CommitFileRequest>(proto::COMMIT_FILE,
                                          [](auto& r, Message&) { r.mutable_create()->clear_expected_bytes(); });
  EXPECT_EQ(CodeOf(TryPut("/q/f", 1001)), Code::kQuotaExceeded);
}

TEST_F(Causes, TheSourcesOfAConcatenationMustFitTogether) {
  Limit("/q", 4 << 20);
  Put("/q/target", 0);
  Put("/a/f", 1 << 20);
  Put("/b/f", 1 << 20);
  EXPECT_EQ(CodeOf(Do(fs_->Concat("/q/target", {"/a/f", "/b/f"}, {}))), Code::kQuotaExceeded);
  EXPECT_TRUE(Do(fs_->Concat("/q/target", {"/a/f"}, {})));
}

}  // namespace
}  // namespace picket::sim
