// Masters whose metadata is on a slow disk and in no cache (I720 to I722).
#include <fmt/format.h>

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
    return shape;
  }

  ColdMetadata() : Scene(SmallCaches(), 11) {
    EXPECT_TRUE(Do(fs_->Mkdir("/bucket", false, 0755)));
    for (int first = 0; first < kEntries; first += kAtOnce) EXPECT_TRUE(MakeMany(first));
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
