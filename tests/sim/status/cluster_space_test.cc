// Free space counts only what can be used, and a shared file system once (I1063).
#include "common/identity/shared_space.h"
#include "proto/links.pb.h"
#include "proto/operations.pb.h"
#include "tests/sim/status/status_scene.h"

namespace picket::sim {
namespace {

SharedSpace::Directories DirectoryOn(uint64_t file_system, uint64_t total, uint64_t free) {
  SharedSpace::Directories directories;
  proto::Space::Directory* const directory = directories.Add();
  directory->set_file_system(file_system);
  directory->set_total_bytes(total);
  directory->set_free_bytes(free);
  return directories;
}

TEST(SharedSpaceTest, CapacitiesAddUpToWhatTheFileSystemHas) {
  SharedSpace space;
  space.Add(DirectoryOn(1, 100, 50), 30, 20);
  space.Add(DirectoryOn(1, 100, 50), 30, 20);
  EXPECT_EQ(std::pair(space.total_bytes(), space.free_bytes()), std::pair(60UL, 40UL));
  space.Add(DirectoryOn(1, 100, 50), 90, 20);
  space.Add(DirectoryOn(1, 100, 0));
  EXPECT_EQ(std::pair(space.total_bytes(), space.free_bytes()), std::pair(100UL, 50UL));
  space.Add(DirectoryOn(0, 7, 5));
  space.Add(DirectoryOn(0, 7, 5));
  EXPECT_EQ(std::pair(space.total_bytes(), space.free_bytes()), std::pair(114UL, 60UL));
}

class FreeSpace : public StatusScene {
 protected:
  FreeSpace() : StatusScene({.chunkservers = 4, .clients = 0}) {}

  // In the report, the console and statfs.
  void ExpectDisks(uint64_t count) {
    world_.RunFor(15s);
    const uint64_t disk = world_.config().disk_capacity_bytes;
    const proto::ClusterSpace space = Space();
    EXPECT_EQ(space.total_bytes(), count * disk);
    EXPECT_LT(space.free_bytes(), count * disk);
    EXPECT_GT(space.free_bytes(), (count - 1) * disk);
    const proto::ActivityResponse activity = Do(fs_->admin().Activity({})).value();
    EXPECT_EQ(activity.total_bytes(), space.total_bytes());
    EXPECT_EQ(activity.free_bytes(), space.free_bytes());
    proto::StatFileSystemRequest request;
    request.set_path("/");
    const auto statfs = Do(fs_->Ask<proto::StatFileSystemResponse>(proto::STAT_FILE_SYSTEM, request)).value();
    EXPECT_EQ(statfs.total_bytes(), space.total_bytes() / 3);
    EXPECT_EQ(statfs.free_bytes(), space.free_bytes() / 3);
  }
  void Command(size_t index, proto::ServerAdminRequest::Action action) {
    proto::ServerAdminRequest request;
    request.set_action(action);
    request.set_server(ToString(cluster_.server_id(index)));
    ASSERT_TRUE(Do(fs_->admin().ServerAdmin(request)));
  }
};

TEST_F(FreeSpace, AServerOutOfServiceOffersNone) {
  ExpectDisks(4);
  Command(3, proto::ServerAdminRequest::DECOMMISSION);
  ExpectDisks(3);
  cluster_.Stop(server(2));
  world_.RunFor(5s);
  ExpectDisks(2);
}

TEST_F(FreeSpace, ASharedFileSystemCountsOnce) {
  for (const size_t index : {0, 1, 2}) server(index).disk().storage["/"] = {.file_system = 7};
  ExpectDisks(2);
  AddDisk(0, "/second");
  ExpectDisks(2);
  for (const auto report = Do(fs_->ReportServers()).value(); const proto::ServerReport& one : report.servers()) {
    EXPECT_EQ(one.total_bytes(), world_.config().disk_capacity_bytes);
  }
}

}  // namespace
}  // namespace picket::sim
