// Each test causes a fault, does what the remedy of its check says, and reaches "healthy". The remedies that are
// commands are tested in tests/fault/commands/remedies_test.py.
#include <gmock/gmock.h>

#include <algorithm>
#include <span>
#include <string>

#include "client/core/metadata_backup.h"
#include "tests/sim/cluster/remedy_watch.h"
#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

// A single master that has been backed up by hand.
class Remedies : public Scene {
 protected:
  static constexpr const char* kAuditFile = "/audit";

  Remedies() : Scene(3, 11, Options()) {}
  static MasterOptions Options() {
    MasterOptions options;
    options.audit.path = kAuditFile;
    options.metadata_scrub_period = 5min;
    options.cache_bytes = 0;  // so that a disk's errors show
    return options;
  }
  void SetUp() override {
    BackUp("/first");
    ASSERT_EQ(watch_.AwaitHealth(), "");
  }
  void BackUp(const std::string& dir) { ASSERT_TRUE(Do(BackupMetadata(&me(), fs_->options(), dir, false))); }
  void RestartWithLastBackup(const std::string& text) {
    ASSERT_TRUE(RunTask(world_, master(), WriteFileAtomic(&master().fs(), "/picket/last_backup", text)).value());
    Reboot(master());
  }
  void LeaveFree(Node& node, uint64_t bytes) { node.disk().foreign_bytes = DiskBytes() - bytes; }
  uint64_t DiskBytes() { return world_.config().disk_capacity_bytes; }

  RemedyWatch watch_{world_, [this] { return Do(fs_->admin().ClusterStatus(false)); }};
};

TEST_F(Remedies, ForAMastersDiskThatFillsUp) {
  LeaveFree(master(), uint64_t{1} << 30);
  EXPECT_THAT(watch_.AwaitFailure("metadata_space"), HasSubstr("Free space on the master's disk"));
  LeaveFree(master(), uint64_t{200} << 20);
  EXPECT_THAT(watch_.AwaitFailure("metadata_writable"), HasSubstr("Free space on the master's disk"));
  master().disk().foreign_bytes = 0;
  EXPECT_EQ(watch_.AwaitHealth(), "");
  EXPECT_TRUE(Do(fs_->Mkdir("/d", false, 0755)));
}

TEST_F(Remedies, ForATableThatCannotBeRead) {
  Reboot(master());  // a start moves all that was written into a table
  SimDisk& disk = master().disk();
  const std::vector<std::string> files = disk.Files();
  const auto table = std::ranges::find_if(files, [](const std::string& path) { return path.ends_with(".ldb"); });
  ASSERT_TRUE(table != files.end());
  const std::string bytes = disk.Contents(*table).value();
  disk.SpoilSector(*table, bytes.size() - 10);  // in its footer, which only the scrub reads again
  world_.RunFor(4min);
  EXPECT_THAT(watch_.AwaitFailure("metadata_scrub"), HasSubstr("Check the master's disk"));
  const InodePtr file = disk.Find(*table);
  ASSERT_TRUE(file != nullptr);
  ASSERT_TRUE(disk.Write(*file, 0, std::as_bytes(std::span(bytes))));
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

TEST_F(Remedies, ForChunksThatCannotBeCounted) {
  ClosedFile(1000);
  Reboot(master());
  Reboot(master());  // the table that a start writes stays in memory until the next one
  ASSERT_EQ(watch_.AwaitHealth(), "");
  master().disk().faults.fail_reads = true;
  EXPECT_THAT(watch_.AwaitFailure("census"), HasSubstr("check the master's disk"));
  master().disk().faults.fail_reads = false;
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

TEST_F(Remedies, ForAChunkserversTaskThatKeepsFailing) {
  constexpr const char* kQuarantine = "/picket/quarantine";
  ASSERT_TRUE(server(0).disk().RemoveDir(kQuarantine));
  world_.RunFor(20min);
  EXPECT_THAT(watch_.AwaitFailure("background_tasks"), HasSubstr("on that chunkserver"));
  ASSERT_TRUE(server(0).disk().MakeDir(kQuarantine));
  world_.RunFor(10min);
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

TEST_F(Remedies, ForAnAuditLogThatCannotBeWritten) {
  ASSERT_TRUE(master().disk().Unlink(kAuditFile));
  ASSERT_TRUE(master().disk().MakeDir(kAuditFile));
  ASSERT_TRUE(Do(fs_->Mkdir("/d", false, 0755)));
  EXPECT_THAT(watch_.AwaitFailure("audit_log"), HasSubstr("can write to its audit log"));
  ASSERT_TRUE(master().disk().RemoveDir(kAuditFile));
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

TEST_F(Remedies, ForAnOldBackupWhichARestartDoesNotHide) {
  RestartWithLastBackup(std::to_string(master().WallNanos() - Nanos(24h * 8).count()));
  EXPECT_THAT(watch_.AwaitFailure("backup"), HasSubstr("Back up the metadata"));
  BackUp("/second");
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

TEST_F(Remedies, ForADamagedRecordOfTheLastBackup) {
  RestartWithLastBackup("18x0");
  EXPECT_THAT(watch_.AwaitFailure("first_backup"), HasSubstr("Back up the metadata"));
  BackUp("/second");
  Reboot(master());
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

TEST_F(Remedies, ForAnUnfinishedUpgrade) {
  AlterRequests<proto::RegisterCompleteRequest>(proto::REGISTER_COMPLETE,
                                                [](auto& request, Message&) { request.set_software("0.0.1"); });
  Reboot(server(0));
  EXPECT_THAT(watch_.AwaitFailure("versions"), HasSubstr("Finish the upgrade"));
  NothingIsLostAnyMore();
  Reboot(server(0));
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

TEST_F(Remedies, ForLittleHeadroom) {
  for (size_t i = 0; i < 3; ++i) LeaveFree(server(i), DiskBytes() / 8);
  EXPECT_THAT(watch_.AwaitFailure("space_headroom"), HasSubstr("delete files"));
  for (size_t i = 0; i < 3; ++i) server(i).disk().foreign_bytes = 0;
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

TEST_F(Remedies, ForAClosedPort) {
  LoseRequests(proto::HELLO, server(0).name(), 1000);
  EXPECT_THAT(watch_.AwaitFailure("ports"), HasSubstr("Open the server's port"));
  NothingIsLostAnyMore();
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

TEST_F(Remedies, ForAWrongClock) {
  server(0).JumpWall(-7min);
  EXPECT_THAT(watch_.AwaitFailure("clocks"), HasSubstr("time synchronisation"));
  server(0).JumpWall(7min);
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

class GroupRemedies : public GroupScene {
 protected:
  static constexpr uint64_t kEtcdQuota = 256 << 10;
  GroupRemedies() : GroupScene({.etcd_quota = kEtcdQuota}) { etcd().store().set_quota_bytes(kEtcdQuota); }

  RemedyWatch watch_{world_, [this] { return Do(fs_->admin().ClusterStatus(false)); }};
};

TEST_F(GroupRemedies, ForForeignKeysInEtcd) {
  ASSERT_TRUE(etcd().store().Txn({.puts = {{"/foreign", std::string(kEtcdQuota / 5 * 3, 'x')}}}));
  EXPECT_THAT(watch_.AwaitFailure("etcd_space"), HasSubstr("keys that are not Picket's"));
  ASSERT_TRUE(etcd().store().Txn({.removes = {{"/foreign"}}}));
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

}  // namespace
}  // namespace picket::sim
