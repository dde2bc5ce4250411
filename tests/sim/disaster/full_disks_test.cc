// The archive and deletions on disks that other software has filled (I1042, I1131).
#include <string>

#include "tests/sim/disaster/disaster_scene.h"

namespace picket::sim {
namespace {

class LastByte : public DisasterScene {
 protected:
  static constexpr size_t kSize = kMaxPutPayload + 1;  // too large for the put log
  static constexpr size_t kDirectories = 40;

  LastByte() {
    options_.read_grace = 0s;
    StartCluster();
    Put("/f", kSize);
    world_.RunFor(5s);
  }
  void FillAll() {
    for (size_t i = 0; i < kServers; ++i) Fill(i);
  }
  void FillAllAndSpareRoom() {
    for (size_t i = 0; i < kServers; ++i) FillWithSpareRoom(i);
    MakeDirectories("/unarchived");
    ASSERT_TRUE(Eventually([this] { return Findings().contains("archive: 0 of"); })) << Findings();
  }
  // Their entries need many blocks.
  void MakeDirectories(const std::string& top) {
    for (size_t i = 0; i < kDirectories; ++i) MakeDirectory(top + "/" + std::string(200, 'a') + std::to_string(i));
  }
  // Other software takes whatever becomes free.
  void KeepFull(Nanos time) {
    for (; time > 0s; time -= 1s) {
      FillAll();
      world_.RunFor(1s);
    }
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

TEST_F(LastByte, TheArchiveGoesOnInItsSpareRoom) {
  FillAll();
  MakeDirectories("/first");
  KeepFull(30s);
  EXPECT_THAT(Findings(), testing::Not(testing::HasSubstr("archive:")));
  // The spare room moves to the next segment.
  Kill(m(0));
  for (size_t i = 0; i < kServers; ++i) StartServer(i);
  StartMaster(0);
  KeepFull(1min);
  MakeDirectories("/second");
  KeepFull(5s);
  Restore(FromArchive());
  EXPECT_EQ(Names("/first").size(), kDirectories);
  EXPECT_EQ(Names("/second").size(), kDirectories);
  // The restored master's base is small enough for it.
  KeepFull(30s);
  EXPECT_THAT(Findings(), testing::Not(testing::HasSubstr("archive:")));
}

TEST_F(LastByte, ADeletionFreesSpaceAlthoughTheArchiveHasNone) {
  FillAllAndSpareRoom();
  ExpectDeletionFreesSpace();
  for (size_t i = 0; i < kServers; ++i) s(i).disk().foreign_bytes = 0;
  ExpectHealthy();
}

TEST_F(LastByte, AlsoAfterEverythingHasRestarted) {
  FillAllAndSpareRoom();
  Kill(m(0));
  for (size_t i = 0; i < kServers; ++i) StartServer(i);
  StartMaster(0);
  world_.RunFor(1min);
  ExpectDeletionFreesSpace();
}

TEST_F(LastByte, ThePurgeWaitsWhileAnotherServerCanTakeTheArchive) {
  const size_t spare = ArchiveServers(/*wanted=*/false).front();
  for (const size_t server : ArchiveServers()) FillWithSpareRoom(server);
  MakeDirectories("/unarchived");
  ExpectDeletionFreesSpace();
  LoseMasters();
  Restore(FromArchive(spare));
  EXPECT_THAT(Names("/"), testing::Not(testing::Contains("f")));
}

}  // namespace
}  // namespace picket::sim
