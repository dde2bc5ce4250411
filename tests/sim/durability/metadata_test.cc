// The master's disk fills up, fails or rots, and so does a backup: nothing is built on what is not there as it was written.
#include <gmock/gmock.h>

#include "client/core/metadata_backup.h"
#include "master/metadata/database/meta_database.h"
#include "master/metadata/store/keys.h"
#include "master/tools/restore.h"
#include "proto/records.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

class Metadata : public Scene {
 protected:
  Metadata() : Scene(3, 11, Options()) {}
  static MasterOptions Options() {
    MasterOptions options;
    options.metadata_scrub_period = 5min;
    return options;
  }
  static std::string FileNamed(Node& node, const std::string& part) {
    for (const std::string& path : node.disk().Files()) {
      if (path.contains(part)) return path;
    }
    ADD_FAILURE() << "no file " << part;
    return "";
  }
  // A start moves all that was written into one.
  std::string Table() {
    Reboot(master());
    return FileNamed(master(), ".ldb");
  }
  void BackUp() { ASSERT_TRUE(Do(BackupMetadata(&me(), fs_->options(), "/backup", false))); }
  Result<std::string> Restore(const ClusterSecret& secret) {
    EXPECT_TRUE(Do(SaveClusterSecret(&me().fs(), "/secret", secret)));
    return Do(RestoreMaster(&me(), {"/backup", "/restored", "/secret"}));
  }
};

TEST_F(Metadata, NothingIsBegunInTheReserve) {
  world_.mutable_config().disk_capacity_bytes = 200 << 20;
  world_.RunFor(2s);
  EXPECT_EQ(CodeOf(Do(fs_->Mkdir("/d", false, 0755))), Code::kReadOnly);
  world_.mutable_config().disk_capacity_bytes = 1 << 30;
  world_.RunFor(2s);
  EXPECT_EQ(CodeOf(Do(fs_->Mkdir("/d", false, 0755))), Code::kOk);
}

TEST_F(Metadata, AVersionThatCouldNotBeWrittenReachesNoReplica) {
  const ChunkId chunk = OpenFile(1000);
  world_.RunFor(10s);
  master().disk().faults.fail_writes = true;
  BreakConnections(me());
  BeginFlush(1000, 500);
  EXPECT_FALSE(FlushResult());
  master().disk().faults = {};
  Reboot(master());
  EXPECT_LE(Replica(0, chunk).replica().version(), Chunk().minted());
}

TEST_F(Metadata, ARottenRowIsNotServed) {
  const std::string owner = "qzjxkvwpyfgbmhuc";  // which does not compress
  ASSERT_TRUE(Do(fs_->Mkdir("/d", false, 0755)));
  const auto change = [&](int64_t times) {
    for (int64_t i = 1; i <= times; ++i) ASSERT_TRUE(Do(fs_->SetTime("/", i)));
  };
  change(100);  // the row and its entry in the log are in different blocks
  ASSERT_TRUE(Do(fs_->SetOwner("/d", owner, "")));
  change(1000);  // a start compares the rows of so many with the log
  const std::string table = Table(), bytes = master().disk().Contents(table).value();
  const size_t in_the_log = bytes.rfind(owner);
  ASSERT_TRUE(master().disk().FlipBit(table, bytes.rfind(owner, in_the_log - 1), 0));
  ASSERT_TRUE(master().disk().Unlink("/picket/meta/table_sums"));  // or the start would find it by the table's checksum
  master().Restart();
  const auto status = Do(fs_->Stat("/d"));
  EXPECT_FALSE(status) << "owned by " << status->owner();
}

TEST_F(Metadata, RotOutsideOfEveryBlockIsFoundByScrubbing) {
  const std::string table = Table();
  ASSERT_TRUE(master().disk().FlipBit(table, master().disk().Find(table)->size() - 10, 0));  // in its footer
  world_.RunFor(6min);
  EXPECT_EQ(CodeOf(Do(fs_->Stat("/"))), Code::kCorrupt);
}

TEST_F(Metadata, AnEntryOfAnotherHistoryInTheLogStopsTheStart) {
  ClosedFile(1000);
  master().Crash(Node::Death::kProcess);
  master().Start();
  Fn replace = [this] {
    const auto database = MetaDatabase::Open(&master(), {"/picket/meta", 1 << 20}).value();
    record::LogEntry entry;
    ASSERT_TRUE(entry.ParseFromString(database->Get(keys::Log(3))->value()));
    entry.set_epoch(7);
    MetaDatabase::Write write;
    write.Put(keys::Log(3), entry.SerializeAsString());
    ASSERT_TRUE(database->Commit(write, true));
  };
  ASSERT_TRUE(RunTask(world_, master(), master().Offload(std::move(replace))));
  master().Crash(Node::Death::kProcess);
  ASSERT_FALSE(Do(fs_->Stat("/f")));
  EXPECT_THAT(world_.log(), testing::Contains(HasSubstr("the metadata log is broken at revision 4")));
}

TEST_F(Metadata, ABackupIsRestoredWithItsOwnSecretOnly) {
  BackUp();
  ClusterSecret other = cluster_.secret();
  other.key[0] ^= 1;
  EXPECT_EQ(CodeOf(Restore(other)), Code::kWrongCluster);
}

TEST_F(Metadata, ABackupWithADamagedPageIsNotRestored) {
  BackUp();
  ASSERT_TRUE(me().disk().FlipBit(FileNamed(me(), "rows"), 4, 0));  // the first page's checksum
  EXPECT_EQ(CodeOf(Restore(cluster_.secret())), Code::kCorrupt);
  EXPECT_FALSE(me().disk().Exists("/restored"));
}

}  // namespace
}  // namespace picket::sim
