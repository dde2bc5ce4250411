// Deletions on disks that other software has filled (I1042).
#include <string>

#include "tests/sim/disaster/disaster_scene.h"

namespace picket::sim {
namespace {

class LastByte : public DisasterScene {
 protected:
  static constexpr size_t kSize = kMiB + 1;  // too large for the put log

  LastByte() {
    options_.read_grace = 0s;
    StartCluster();
    Put("/f", kSize);
    world_.RunFor(5s);
  }
  void Fill(size_t server) { s(server).disk().foreign_bytes += s(server).disk().Space().free_bytes; }
  void FillAll() {
    for (size_t i = 0; i < kServers; ++i) Fill(i);
  }
  size_t DataFilesOnFullDisks() {
    size_t count = 0;
    for (size_t i = 0; i < kServers; ++i) {
      if (s(i).disk().foreign_bytes == 0) continue;
      count +=
          std::ranges::count_if(s(i).disk().Files(), [](const std::string& path) { return path.ends_with(".data"); });
    }
    return count;
  }
  void ExpectDeletionFreesSpace() {
    ASSERT_GT(DataFilesOnFullDisks(), 0U);
    ASSERT_TRUE(Do(fs_->Remove("/f", false, /*skip_trash=*/true)));
    EXPECT_TRUE(Eventually([&] { return DataFilesOnFullDisks() == 0; }));
  }
};

TEST_F(LastByte, ADeletionFreesSpaceAlthoughTheArchiveHasNone) {
  FillAll();
  ExpectDeletionFreesSpace();
  for (size_t i = 0; i < kServers; ++i) s(i).disk().foreign_bytes = 0;
  ExpectHealthy();
}

TEST_F(LastByte, AlsoAfterEverythingHasRestarted) {
  FillAll();
  MakeDirectory("/not-archived");
  Kill(m(0));
  for (size_t i = 0; i < kServers; ++i) StartServer(i);
  StartMaster(0);
  world_.RunFor(1min);
  ExpectDeletionFreesSpace();
}

TEST_F(LastByte, ThePurgeWaitsWhileAnotherServerCanTakeTheArchive) {
  const size_t spare = ArchiveServers(/*wanted=*/false).front();
  for (const size_t server : ArchiveServers()) Fill(server);
  ExpectDeletionFreesSpace();
  LoseMasters();
  Restore(FromArchive(spare));
  EXPECT_THAT(Names("/"), testing::Not(testing::Contains("f")));
}

}  // namespace
}  // namespace picket::sim
