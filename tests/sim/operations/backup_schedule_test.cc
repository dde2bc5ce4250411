// Scheduled backups of the metadata.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "master/tools/restore.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class ScheduledBackups : public Scene {
 protected:
  static constexpr Nanos kInterval = 10s;
  explicit ScheduledBackups(size_t masters = 1) : Scene(ShapeOf(masters), 11) { world_.RunFor(2s); }
  static Cluster::Shape ShapeOf(size_t masters) {
    Cluster::Shape shape{.chunkservers = 1, .clients = 0, .masters = masters};
    shape.master.backup = {"/backups", kInterval, 2};
    return shape;
  }

  // The revisions of the backups that have a manifest, each of which must pass the checks of a restore.
  std::vector<uint64_t> Revisions() {
    std::vector<uint64_t> revisions;
    std::map<std::string, std::string> files;
    for (const std::string& path : master().disk().Files()) files[path] = master().disk().Contents(path).value();
    for (const auto& [path, text] : files) {
      if (!path.ends_with("Z/manifest")) continue;
      const BackupManifest manifest = ParseManifest(text, cluster_.secret(), path).value();
      const std::string& rows = files.at(EnclosingDirectory(path) + "/" + BackupRowsFile(manifest.backup));
      EXPECT_TRUE(Do(WriteFileAtomic(&me().fs(), "/rows", rows)));
      EXPECT_TRUE(Do(VerifyBackupRows(&me(), "/rows", manifest))) << path;
      revisions.push_back(manifest.revision);
    }
    return revisions;
  }
  std::vector<std::string> Names() { return master().disk().List("/backups").value(); }
  uint64_t Change() { return Do(fs_->Mkdir("/d", false, 0755)).value().create_revision(); }
  std::string Metrics() {
    MetricsPage page;
    EXPECT_TRUE(RunTask(world_, master(), Cluster::RoleOf(master())->Measure(&page)));
    return page.Text();
  }
};

TEST_F(ScheduledBackups, TheNewestAreKeptAndARestartTakesNoExtraOne) {
  const auto first = Names();
  master().Restart();
  world_.RunFor(kInterval / 2);
  EXPECT_EQ(Names(), first);
  const std::string foreign = first.at(0) + "-kept";
  ASSERT_TRUE(master().disk().MakeDir("/backups/" + foreign));
  const uint64_t changed = Change();
  world_.RunFor(3 * kInterval);
  EXPECT_THAT(Revisions(), testing::ElementsAre(testing::Ge(changed), testing::Ge(changed)));
  EXPECT_THAT(Names(), testing::ElementsAre(foreign, testing::_, testing::_));
}

TEST_F(ScheduledBackups, AnOperatorsCopiesOfTheFilesAreKept) {
  const std::string first = "/backups/" + Names().at(0) + "/";
  std::vector<std::string> copies = master().disk().List("/backups/" + Names().at(0)).value();
  for (std::string& name : copies) {
    name = fmt::format("{}{}.gz", first, name);
    ASSERT_TRUE(RunTask(world_, master(), WriteFileAtomic(&master().fs(), name, "copy")).value());
  }
  world_.RunFor(4 * kInterval);
  EXPECT_EQ(Revisions().size(), 2U);
  EXPECT_THAT(master().disk().Files(), testing::IsSupersetOf(copies));
}

TEST_F(ScheduledBackups, OneWithALaterRevisionThanTheMetadataIsKept) {
  const std::string first = Names().at(0);
  const std::string path = "/backups/" + first + "/manifest";
  BackupManifest manifest = ParseManifest(master().disk().Contents(path).value(), cluster_.secret(), path).value();
  manifest.revision += 1000;
  const std::string text = FormatManifest(manifest, cluster_.secret());
  ASSERT_TRUE(RunTask(world_, master(), WriteFileAtomic(&master().fs(), path, text)).value());
  world_.RunFor(4 * kInterval);
  EXPECT_THAT(Names(), testing::ElementsAre(first, testing::_, testing::_));
}

TEST_F(ScheduledBackups, AFullDiskCostsNoOldBackupAndStopsNoChange) {
  world_.RunFor(kInterval);
  const auto before = Names();
  master().disk().foreign_bytes = world_.config().disk_capacity_bytes - (400 << 20);
  world_.RunFor(3 * kInterval);
  const uint64_t changed = Change();
  EXPECT_EQ(Names(), before);
  EXPECT_THAT(Metrics(), testing::HasSubstr("\npicket_backup_failing 1"));
  master().disk().foreign_bytes = 0;
  world_.RunFor(kInterval);
  EXPECT_THAT(Revisions(), testing::ElementsAre(testing::Lt(changed), testing::Ge(changed)));
  EXPECT_THAT(Metrics(), testing::HasSubstr("\npicket_backup_failing 0"));
}

TEST_F(ScheduledBackups, APowerCutAtAnyStepLeavesOnlyWholeOnes) {
  world_.RunFor(kInterval);
  for (uint64_t step = 1; step <= 20; ++step) {
    master().disk().faults.lose_power_at = step;
    ASSERT_TRUE(world_.RunUntil([this] { return !master().powered(); }, 3 * kInterval));
    EXPECT_GE(Revisions().size(), 2U) << step;
    world_.RunFor(5s);
  }
  world_.RunFor(2 * kInterval);
  EXPECT_EQ(Names().size(), 2U);
}

TEST_F(ScheduledBackups, GoOnAfterTheClockIsSetBack) {
  master().JumpWall(-24h);
  const uint64_t changed = Change();
  world_.RunFor(kInterval);
  EXPECT_THAT(Revisions(), testing::Contains(testing::Ge(changed)));
}

class ScheduledGroupBackups : public ScheduledBackups {
 protected:
  ScheduledGroupBackups() : ScheduledBackups(3) {}
};

TEST_F(ScheduledGroupBackups, TheSuccessorTakesOneAtOnce) {
  const uint64_t changed = Change();
  cluster_.Stop(master());
  world_.RunFor(kInterval / 2);
  EXPECT_THAT(Revisions(), testing::ElementsAre(testing::Ge(changed)));
}

}  // namespace
}  // namespace picket::sim
