// Masters whose metadata is on a slow disk and in no cache (I720 to I722).
#include <fmt/format.h>

#include "common/env/cache_misses.h"
#include "proto/many_names.pb.h"
#include "proto/objects.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class ColdMetadata : public Scene {
 protected:
  static constexpr int kEntries = 3000;
  static constexpr int kAtOnce = 60;
  static constexpr Nanos kReadTime = 100ms;

  static Cluster::Shape SmallCaches() {
    Cluster::Shape shape{.chunkservers = 1, .clients = 0, .masters = 2};
    shape.master.cache_bytes = 128 << 10;
    shape.master.trash_retention = 3min;
    return shape;
  }

  explicit ColdMetadata(bool cooled = true) : Scene(SmallCaches(), 11) {
    EXPECT_TRUE(Do(fs_->Mkdir("/bucket", false, 0755)));
    for (int first = 0; first < kEntries; first += kAtOnce) EXPECT_TRUE(MakeMany(first));
    if (cooled) Cool();
  }

  void Cool() {
    for (int start = 0; start < 2; ++start) {  // the first one keeps its new table in memory
      world_.RunFor(5s);
      for (Node* node : cluster_.masters()) cluster_.Stop(*node);
      for (Node* node : cluster_.masters()) cluster_.Boot(node);
    }
    world_.RunFor(20s);
    EXPECT_TRUE(Do(fs_->Stat("/bucket")));
    epoch_ = epoch();
    master().disk().DropCache(kReadTime);
    world_.AllowParkedReadsPerStep(8);  // the first seek, which finds out that the disk is needed
  }

  uint32_t epoch() { return cluster_.group()->checker().head().epoch().number(); }
  static std::string NameOf(int number) { return fmt::format("{:04}-{:40}", number, 0); }
  // Names from all over the directory, so that neighbours have their inodes in different blocks.
  Result<proto::ManyNamesResponse> MakeMany(int first) {
    proto::MkdirManyRequest request;
    request.set_directory("/bucket");
    request.set_mode(0755);
    for (int i = first; i < first + kAtOnce; ++i) request.add_names(NameOf(i * 1151 % kEntries));
    return Do(fs_->Change<proto::ManyNamesResponse>(proto::MKDIR_MANY, request));
  }
  // The master learns that its reads are slow, and its periodic tasks get their rows.
  void MeetTheDisk() {
    EXPECT_TRUE(Do(fs_->Stat("/bucket/" + NameOf(1500))));
    world_.RunFor(20s);
  }
  void ExpectNoTakeover() {
    world_.RunFor(5s);
    EXPECT_EQ(epoch(), epoch_);
    EXPECT_GT(master().disk().cold_reads(), 25) << "together they must outlast the lease";
  }

  uint32_t epoch_ = 0;
};

TEST_F(ColdMetadata, AListingIsCompleteAndItsPagesEndByTime) {
  int listed = 0;
  int pages = 0;
  for (bool more = true; more; ++pages) {
    const auto page = Do(fs_->List("/bucket", listed == 0 ? "" : NameOf(listed - 1), 0)).value();
    for (const proto::FileStatus& entry : page.entries()) ASSERT_EQ(entry.name(), NameOf(listed++));
    more = page.more();
  }
  EXPECT_EQ(listed, kEntries);
  EXPECT_GT(pages, 3);
  ExpectNoTakeover();
}

TEST_F(ColdMetadata, ACachedStatDoesNotWaitForListers) {
  MeetTheDisk();
  std::vector<Task<Result<proto::ListResponse>>> listers(8);
  for (int i = 0; auto& lister : listers) lister = fs_->List("/bucket", NameOf(300 * i++), 0);
  const auto listed = Spawn(WhenAll(&me(), std::move(listers)));
  int fast = 0;
  int slow = 0;
  while (!listed->value) {
    const Nanos begun = world_.now();
    ASSERT_TRUE(Do(fs_->Stat("/bucket")));
    ++(world_.now() - begun < kReadTime ? fast : slow);
    world_.RunFor(20ms);
  }
  EXPECT_GT(fast, 100);
  EXPECT_LE(slow, 3) << "the listings push its rows out of the tiny cache, and each is loaded once";
  for (const auto& page : *listed->value) EXPECT_TRUE(page);
  ExpectNoTakeover();
}

TEST_F(ColdMetadata, EachKeyIsListedOnce) {
  proto::ListKeysRequest request;
  request.set_path("/bucket");
  request.set_limit(200);
  const auto page = Do(fs_->Ask<proto::ListKeysResponse>(proto::LIST_KEYS, request)).value();
  ASSERT_EQ(page.entries_size(), 200);
  for (int i = 0; i < page.entries_size(); ++i) ASSERT_EQ(page.entries(i).key(), NameOf(i) + "/");
  ExpectNoTakeover();
}

TEST_F(ColdMetadata, ASummaryLoadsItsRows) {
  EXPECT_EQ(Do(fs_->Summary("/bucket")).value().directories(), kEntries + 1);
  ExpectNoTakeover();
}

TEST_F(ColdMetadata, FsckLoadsItsRows) {
  MeetTheDisk();
  proto::FsckRequest request;
  request.set_path("/bucket");
  EXPECT_GT(Do(fs_->Ask<proto::FsckResponse>(proto::FSCK, request)).value().totals().directories(), 0);
  ExpectNoTakeover();
}

TEST_F(ColdMetadata, ThePurgeLoadsItsRows) {
  MeetTheDisk();
  ASSERT_TRUE(Do(fs_->Remove("/bucket", true, true)));
  world_.RunFor(30s);
  ExpectNoTakeover();
}

TEST_F(ColdMetadata, TheRowsOfAChangeAreLoadedFirst) {
  MeetTheDisk();
  const auto made = MakeMany(0).value();
  for (const proto::NameOutcome& outcome : made.outcomes()) EXPECT_FALSE(outcome.has_status()) << "it exists";
  ExpectNoTakeover();
}

TEST_F(ColdMetadata, TheCountForAQuotaLoadsItsRows) {
  MeetTheDisk();
  proto::QuotaRequest limit;
  limit.set_action(proto::QuotaRequest::SET);
  limit.set_path("/bucket");
  limit.set_max_names(1'000'000);
  ASSERT_TRUE(Do(fs_->Quota(limit)));
  EXPECT_EQ(Do(fs_->ListQuotas("/bucket")).value().quotas(0).names(), kEntries + 1);
  ExpectNoTakeover();
}

// Some entries have gone to the trash since a snapshot.
class ColdHistory : public ColdMetadata {
 protected:
  static constexpr int kTrashed = 150;

  ColdHistory() : ColdMetadata(/*cooled=*/false) {
    EXPECT_TRUE(Snapshot(proto::SnapshotRequest::CREATE));
    for (int i = 0; i < kTrashed; ++i) EXPECT_TRUE(Do(fs_->Remove("/bucket/" + NameOf((19 * i) + 1), true, false)));
    Cool();
    MeetTheDisk();
    parked_ = cache_misses.parked;
  }
  Result<proto::SnapshotResponse> Snapshot(proto::SnapshotRequest::Action action, const std::string& cursor = "") {
    proto::SnapshotRequest request;
    request.set_action(action);
    request.set_path("/bucket");
    request.set_name("s");
    request.set_cursor(cursor);
    return Do(fs_->Snapshot(request));
  }
  void ExpectHardlyParked() {
    EXPECT_LE(cache_misses.parked - parked_, 8U);
    ExpectNoTakeover();
  }

  uint64_t parked_ = 0;
};

TEST_F(ColdHistory, ADiffLoadsItsRows) {
  proto::SnapshotResponse page = Snapshot(proto::SnapshotRequest::DIFF).value();
  int changes = page.changes_size();
  while (!page.cursor().empty()) {
    page = Snapshot(proto::SnapshotRequest::DIFF, page.cursor()).value();
    changes += page.changes_size();
  }
  EXPECT_EQ(changes, kTrashed + 1);
  ExpectHardlyParked();
}

TEST_F(ColdHistory, TheSweepLoadsItsRows) {
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::REMOVE));
  world_.RunFor(30s);
  ExpectHardlyParked();
}

TEST_F(ColdHistory, TheTrashExpiryLoadsItsRows) {
  for (int i = 0; i < 8; ++i) {  // one read keeps the master aware of its disk for a minute
    ASSERT_TRUE(Do(fs_->Stat("/bucket/" + NameOf(19 * 17 * i))));
    world_.RunFor(30s);
  }
  EXPECT_LT(Do(fs_->Summary("/.Trash")).value().directories(), 10U);
  ExpectHardlyParked();
}

TEST_F(ColdMetadata, AParkedChangeKeepsTheTerm) {
  world_.AllowParkedReadsPerStep(1000);
  const auto made = MakeMany(0).value();
  for (const proto::NameOutcome& outcome : made.outcomes()) EXPECT_FALSE(outcome.has_status()) << "it exists";
  ExpectNoTakeover();
}

TEST_F(ColdMetadata, AMasterWhoseReadsHangStepsDown) {
  MeetTheDisk();
  master().disk().faults.hung = true;
  EXPECT_TRUE(Do(fs_->Stat("/bucket/" + NameOf(700))));
  EXPECT_GT(epoch(), epoch_);
}

}  // namespace
}  // namespace picket::sim
