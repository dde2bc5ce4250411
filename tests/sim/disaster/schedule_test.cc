// Snapshot schedules.
#include "tests/sim/disaster/disaster_scene.h"

namespace picket::sim {
namespace {

using proto::SnapshotRequest;
using testing::SizeIs;

class Schedules : public DisasterScene {
 protected:
  Schedules() {
    options_.max_snapshots = 10;
    StartCluster();
    MakeDirectory("/d");
  }
  Status Schedule(FileSystem& client, const std::string& path, Nanos every, uint32_t keep, const std::string& name = "",
                  bool prune = false) {
    SnapshotRequest request;
    request.set_action(name.empty() ? SnapshotRequest::SCHEDULE : SnapshotRequest::NAMED_SCHEDULE);
    request.set_name(name);
    request.set_prune(prune);
    request.set_path(path);
    if (keep > 0) request.mutable_schedule()->set_every_ms(every / 1ms);
    if (keep > 0) request.mutable_schedule()->set_keep(keep);
    PICKET_TRY(Do(client.Snapshot(request)));
    return {};
  }
  std::vector<std::string> Taken() { return Names("/d/.snapshot"); }
};

TEST_F(Schedules, KeepTheNewestAndLeaveOtherSnapshotsAlone) {
  ASSERT_TRUE(Snapshot(SnapshotRequest::CREATE, "/d", "mine"));
  ASSERT_TRUE(Schedule(*fs_, "/d", 1min, 2));
  world_.RunFor(10s);
  ASSERT_THAT(Taken(), SizeIs(2));
  SnapshotRequest rename;
  rename.set_action(SnapshotRequest::RENAME);
  rename.set_path("/d");
  rename.set_name(Taken()[0]);
  rename.set_to("kept");
  ASSERT_TRUE(Do(fs_->Snapshot(rename)));
  Put("/d/f", 1000);
  const auto writer = BeginAppend("/d/f", 1000, 500);
  StartMaster(0);
  world_.RunFor(4min);
  const auto automatic = testing::StartsWith("auto-");
  ASSERT_THAT(Taken(), testing::ElementsAre(automatic, automatic, "kept", "mine"));
  EXPECT_EQ(Differs("/d/.snapshot/" + Taken()[1] + "/f", 1500), "");
  EXPECT_TRUE(Do(writer->Close()));

  const std::vector<std::string> before = Taken();
  ASSERT_TRUE(Schedule(*fs_, "/d", 0s, 0));
  world_.RunFor(3min);
  EXPECT_EQ(Taken(), before);
}

TEST_F(Schedules, ThoseThatWereAcceptedGoOnAtTheLimit) {
  ASSERT_TRUE(Schedule(*fs_, "/d", 10s, 6, "often"));
  EXPECT_THAT(Said(Schedule(*fs_, "/d", 1min, 5, "seldom")), testing::HasSubstr("limit of 10"));
  ASSERT_TRUE(Schedule(*fs_, "/d", 1min, 4, "seldom"));
  EXPECT_FALSE(Snapshot(SnapshotRequest::CREATE, "/d", "mine"));
  world_.RunFor(5min);
  const std::vector<std::string> before = Taken();
  StartMaster(0);
  world_.RunFor(5min);
  EXPECT_THAT(Taken(), testing::Contains(testing::StartsWith("auto-often-")).Times(6));
  EXPECT_THAT(Taken(), testing::Contains(testing::StartsWith("auto-seldom-")).Times(4));
  EXPECT_THAT(Taken(), testing::Not(testing::Contains(testing::AnyOfArray(before))));
  EXPECT_EQ(CodeOf(Schedule(*fs_, "/d", 0s, 0)), Code::kNotFound);
}

TEST_F(Schedules, AChangeRemovesNothingUnlessItPrunes) {
  ASSERT_TRUE(Schedule(*fs_, "/d", 1min, 4));
  world_.RunFor(210s);
  const std::vector<std::string> before = Taken();
  ASSERT_TRUE(Schedule(*fs_, "/d", 2min, 2));
  world_.RunFor(7min);
  EXPECT_THAT(Taken(), testing::AllOf(SizeIs(6), testing::IsSupersetOf(before)));
  ASSERT_TRUE(Schedule(*fs_, "/d", 1h, 1, "", /*prune=*/true));
  world_.RunFor(5s);
  EXPECT_THAT(Taken(), testing::AllOf(SizeIs(5), testing::IsSupersetOf(before)));
}

TEST_F(Schedules, AreForTheOwnerOfADirectoryAndWithinLimits) {
  FileSystemOptions options;
  options.master = Addresses(0, 0);
  options.user = "bob";
  options.groups = {"users"};
  FileSystem bob(*me_, options);
  EXPECT_EQ(CodeOf(Schedule(bob, "/d", 1min, 2)), Code::kPermissionDenied);
  Put("/f", 1);
  EXPECT_EQ(CodeOf(Schedule(*fs_, "/f", 1min, 2)), Code::kNotDirectory);
  EXPECT_EQ(CodeOf(Schedule(*fs_, "/d", 1ms, 2)), Code::kInvalidArgument);
  EXPECT_EQ(CodeOf(Schedule(*fs_, "/d", 1min, 401)), Code::kInvalidArgument);
  EXPECT_THAT(Snapshot(SnapshotRequest::LIST_SCHEDULES, "/", "").value().schedules(), SizeIs(0));
}

}  // namespace
}  // namespace picket::sim
