// How much work waits for the purge, the trash expiry and the snapshot sweep, and when that is trouble.
#include <gmock/gmock.h>

#include "common/obs/background_tasks.h"
#include "proto/snapshot.pb.h"
#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

// The tasks run only when a test takes their steps.
class TaskBacklogs : public MetadataTest {
 protected:
  TaskBacklogs() {
    background = false;
    Restart();
  }
  bool ChangeSnapshot(proto::SnapshotRequest::Action action) {
    proto::SnapshotRequest request;
    Identify(request.mutable_mutation());
    request.set_action(action);
    request.set_path("/d");
    request.set_name("s");
    return Call<proto::SnapshotResponse>(proto::SNAPSHOT, request).has_value();
  }
  bool Purge() {
    return sim::RunTask(world, node, half().reclaimer.Step(TestDuty::Of(half().store))).value().has_value();
  }
  bool Sweep() {
    return sim::RunTask(world, node, half().metadata.tasks.StepOnce(SnapshotSweeper::kTaskName)).value().has_value();
  }
};

TEST_F(TaskBacklogs, OfThePurge) {
  Put("/f");
  ASSERT_TRUE(Delete("/f", false, true));
  const BackgroundTasks::Backlog waiting = half().reclaimer.MeasureBacklog().value();
  EXPECT_EQ(waiting.left, 1U);
  EXPECT_FALSE(waiting.behind);
  ASSERT_TRUE(Purge());
  const BackgroundTasks::Backlog done = half().reclaimer.MeasureBacklog().value();
  EXPECT_EQ(done.left, 0U);
  EXPECT_NE(done.marker, waiting.marker);
}

TEST_F(TaskBacklogs, OfTheTrashCountsOnlyWhatIsOverdue) {
  Put("/f");
  ASSERT_TRUE(Delete("/f"));
  node.JumpWall(72h + 1min);
  half().store.age_clock().Accept();
  EXPECT_EQ(half().trash.MeasureBacklog().value().left, 0U);
  node.JumpWall(2min);
  half().store.age_clock().Accept();
  const BackgroundTasks::Backlog waiting = half().trash.MeasureBacklog().value();
  EXPECT_EQ(waiting.left, 1U);
  EXPECT_TRUE(waiting.behind);
  ASSERT_TRUE(sim::RunTask(world, node, half().trash.ExpireSome(TestDuty::Of(half().store))).value());
  const BackgroundTasks::Backlog done = half().trash.MeasureBacklog().value();
  EXPECT_EQ(done.left, 0U);
  EXPECT_NE(done.marker, waiting.marker);
  ASSERT_TRUE(Purge());
}

TEST_F(TaskBacklogs, OfTheSnapshotSweep) {
  ASSERT_TRUE(Mkdir("/d"));
  ASSERT_TRUE(ChangeSnapshot(proto::SnapshotRequest::CREATE));
  ASSERT_TRUE(ChangeSnapshot(proto::SnapshotRequest::REMOVE));
  const BackgroundTasks::Backlog waiting = half().sweeper.MeasureBacklog().value();
  EXPECT_EQ(waiting.left, 1U);
  ASSERT_TRUE(Sweep());
  const BackgroundTasks::Backlog done = half().sweeper.MeasureBacklog().value();
  EXPECT_EQ(done.left, 0U);
  EXPECT_NE(done.marker, waiting.marker);
}

TEST_F(TaskBacklogs, ATaskThatWorksButStaysBehindIsInTrouble) {
  BackgroundTasks tasks(node);
  const Mono start = node.Now();
  uint64_t steps = 0;
  const auto note = [&](Nanos at, bool behind) {
    tasks.NoteBacklog("purge", {512, "files", ++steps, start + at, "", behind});
  };
  note(0h, true);
  note(5h, true);
  EXPECT_THAT(tasks.Troubles(), testing::IsEmpty());
  note(6h, true);
  ASSERT_EQ(tasks.Troubles().size(), 1U);
  EXPECT_EQ(tasks.Troubles().at(0).text, "purge has been behind for 6 h");
  note(7h, false);
  note(8h, true);
  EXPECT_THAT(tasks.Troubles(), testing::IsEmpty());
}

}  // namespace
}  // namespace picket::test
