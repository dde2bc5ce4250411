// The size of a volume counts the stored bytes of its live files once (I1005).
#include "master/metadata/namespace/quota/quota_limits.h"
#include "proto/cluster_status.pb.h"
#include "proto/links.pb.h"
#include "proto/quota.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/trees.pb.h"
#include "tests/sim/volumes/volume_scene.h"

namespace picket::sim {
namespace {

class VolumeSize : public VolumeScene {
 protected:
  VolumeSize() : mount_(Hold()) {}

  static std::string In(const std::string& name) { return "/volumes/v/data/" + name; }
  uint64_t Store(const std::string& name, size_t bytes) { return Put(mount_, In(name), std::string(bytes, 'x')); }
  void Delete(const std::string& name, const std::string& more = "") {
    Must<proto::DELETE>(mount_, fmt::format("path: '{}' {}", In(name), more));
  }
  // It also compares the answers for `ls` and for `df` with each other and with the rows.
  uint64_t Used() {
    ExpectConsistentRows();
    const proto::VolumeInfo info = Info();
    const auto space = Must<proto::STAT_FILE_SYSTEM>(mount_, "path: '/volumes/v/data'");
    EXPECT_EQ(space.total_bytes(), info.size());
    EXPECT_EQ(space.free_bytes(), info.size() - std::min(info.size(), info.used()));
    return info.used();
  }
  bool IsReportedAsFull() {
    world_.RunFor(1min);
    return Must<proto::CLUSTER_STATUS>(admin_).ShortDebugString().contains("95% full");
  }
  void ReportUnsealed(uint64_t bytes) {
    Must<proto::RENEW_ATTACHMENT>(mount_, fmt::format("unsealed_bytes: {}", bytes));
  }

  Actor mount_;
};

TEST_F(VolumeSize, ItFollowsWritesTruncationsAndOverwrites) {
  Store("f", 1000);
  EXPECT_EQ(Used(), 1000U);
  Must<proto::SET_ATTRIBUTES>(mount_, "path: '/volumes/v/data/f' replication: 2");
  EXPECT_EQ(Used(), 1000U);
  Must<proto::TRUNCATE>(mount_, "path: '/volumes/v/data/f' length: 400 holder: 8");
  EXPECT_EQ(Used(), 400U);
  Must<proto::TRUNCATE>(mount_, "path: '/volumes/v/data/f' length: 1000000000 may_grow: true holder: 8");
  EXPECT_EQ(Used(), 400U) << "a hole";
  Store("f", 70);
  EXPECT_EQ(Used(), 70U);
  Delete("f");
  EXPECT_EQ(Used(), 0U);
}

TEST_F(VolumeSize, AFileWithSeveralNamesCountsOnce) {
  Store("f", 1000);
  Must<proto::MKDIR>(mount_, "path: '/volumes/v/data/d'");
  Must<proto::LINK>(mount_, "existing: '/volumes/v/data/f' path: '/volumes/v/data/d/g'");
  EXPECT_EQ(Used(), 1000U);
  Delete("f");
  EXPECT_EQ(Used(), 1000U);
  Store("h", 30);
  Must<proto::RENAME>(mount_, "from: '/volumes/v/data/h' to: '/volumes/v/data/d/g' overwrite: true");
  EXPECT_EQ(Used(), 30U);
  Delete("d", "recursive: true");
  world_.RunFor(10min);  // a tree is taken apart in the background
  EXPECT_EQ(Used(), 0U);
}

TEST_F(VolumeSize, ARemovedFileCountsWhileTheMountKeepsIt) {
  const uint64_t first = Store("f", 1000);
  Store("g", 30);
  Delete("f", "keep: true");
  Delete("g", "keep: true");
  EXPECT_EQ(Used(), 1030U);
  Must<proto::RELEASE_KEPT>(mount_, fmt::format("inodes: {}", first));
  EXPECT_EQ(Used(), 30U);
  mount_ = Hold();
  EXPECT_EQ(Used(), 0U);
}

TEST_F(VolumeSize, SnapshotsDoNotCount) {
  Store("f", 1000);
  Store("g", 30);
  Snapshot("CREATE", "s");
  Must<proto::TRUNCATE>(mount_, "path: '/volumes/v/data/f' length: 400 holder: 8");
  Delete("g");
  world_.RunFor(10min);
  EXPECT_EQ(Used(), 400U);
  Snapshot("REMOVE", "s");
  world_.RunFor(1min);
  EXPECT_EQ(Used(), 400U);
}

TEST_F(VolumeSize, OrdinaryQuotasLeaveItAlone) {
  Must<proto::MKDIR>(mount_, "path: '/volumes/v/data/d'");
  Store("d/f", 1000);
  for (const char* path : {"/volumes/v/data/d", "/volumes/v/data", "/volumes"}) {
    Must<proto::QUOTA>(admin_, fmt::format("action: SET path: '{}' max_names: 99", path));
  }
  Store("d/g", 30);
  Must<proto::RENAME>(mount_, "from: '/volumes/v/data/d' to: '/volumes/v/data/e'");
  Must<proto::RENAME>(mount_, "from: '/volumes/v/data/e/g' to: '/volumes/v/data/g'");
  EXPECT_EQ(Used(), 1030U);
  for (const char* path : {"/volumes/v/data/e", "/volumes/v/data", "/volumes"}) {
    Must<proto::QUOTA>(admin_, fmt::format("action: SET path: '{}' clear_names: true", path));
  }
  world_.RunFor(30min);
  Reboot(master());
  EXPECT_EQ(Used(), 1030U);
  EXPECT_EQ(Info().size(), 4U << 20);
}

TEST_F(VolumeSize, AQuotaAboveRefusesSnapshotsInsteadOfOverwrites) {
  Store("f", 100'000);
  Must<proto::QUOTA>(admin_, "action: SET path: '/volumes' max_bytes: 303000");
  world_.RunFor(1min);
  EXPECT_EQ(Must<proto::STAT_FILE_SYSTEM>(mount_, "path: '/volumes/v/data'").free_bytes(), 1000U);
  Snapshot("CREATE", "first");
  Must<proto::TRUNCATE>(mount_, "path: '/volumes/v/data/f' length: 99999 holder: 8");
  world_.RunFor(1min);
  EXPECT_EQ(Must<proto::STAT_FILE_SYSTEM>(mount_, "path: '/volumes/v/data'").free_bytes(), 0U);
  for (const char* path : {"/volumes/v", "/volumes/v/data"}) {
    EXPECT_EQ(Try(admin_, proto::SNAPSHOT, fmt::format("action: CREATE path: '{}' name: 'more'", path)),
              "QUOTA_EXCEEDED");
  }
  Snapshot("REMOVE", "first");
  world_.RunFor(1min);
  Snapshot("CREATE", "second");
}

TEST_F(VolumeSize, WhatItsMountReportsCountsUntilItIsSealed) {
  ReportUnsealed(4'000'000);
  ASSERT_EQ(Renew(mount_), "ok");
  EXPECT_EQ(Info().used(), 4'000'000U);
  EXPECT_TRUE(IsReportedAsFull());
  EXPECT_EQ(Volume(ann_, "RESIZE", "v", "size: 2097152"), "INVALID_ARGUMENT");
  Store("f", 1000);
  EXPECT_EQ(Info().used(), 4'000'000U);
  ReportUnsealed(UINT64_MAX);
  EXPECT_EQ(Info().used(), Info().size() + 1000);
  Unmount(mount_);
  EXPECT_EQ(Info().used(), 1000U);
  EXPECT_FALSE(IsReportedAsFull());
}

TEST_F(VolumeSize, TheStatusDividesTheRoomOfAQuotaByTheReplicas) {
  const uint64_t margin = Info().size() / 20;
  for (const uint64_t room : {3 * margin + 3, 3 * margin}) {
    Must<proto::QUOTA>(admin_, fmt::format("action: SET path: '/volumes' max_bytes: {}", room));
    EXPECT_EQ(IsReportedAsFull(), room == 3 * margin);
  }
}

TEST_F(VolumeSize, ItShrinksOnlyToWhatIsStored) {
  Store("f", 2 << 20);
  EXPECT_EQ(Volume(ann_, "RESIZE", "v", "size: 2097151"), "INVALID_ARGUMENT");
  EXPECT_EQ(Volume(ann_, "RESIZE", "v", "size: 2097152"), "ok");
  EXPECT_EQ(Used(), Info().size());
  Store("g", 1 << 20);  // the mount has accepted these bytes, so the master takes them
  EXPECT_EQ(Volume(ann_, "RESIZE", "v", "size: 2097153"), "ok") << "it may always grow";
  EXPECT_EQ(Used(), 3U << 20);
}

// The copies share one chunk, so the simulated disks hold little.
TEST_F(VolumeSize, TheMasterRefusesAMountThatIgnoresIt) {
  constexpr uint64_t kFileBytes = 32 << 20;
  Store("f", kFileBytes);
  Snapshot("CREATE", "s");
  for (uint64_t copy = 0; copy < QuotaLimits::kMaxOvercommitBytes / kFileBytes; ++copy) {
    Must<proto::RESTORE_ENTRY>(mount_, fmt::format("source: '{}' path: '{}{}'", In(".snapshot/s/f"), In("f"), copy));
  }
  const auto made = Must<proto::CREATE>(mount_, "path: '/volumes/v/data/new' holder: 7");
  const std::string session =
      fmt::format("inode: {} generation: {} holder: 7", made.status().inode(), made.generation());
  EXPECT_EQ(Try(mount_, proto::ADD_CHUNK, session), "full");
  EXPECT_EQ(Try(mount_, proto::RESTORE_ENTRY, fmt::format("source: '{}' path: '{}'", In(".snapshot/s/f"), In("g"))),
            "full");
  Delete("f");
  EXPECT_EQ(Try(mount_, proto::ADD_CHUNK, session), "ok");
}

}  // namespace
}  // namespace picket::sim
