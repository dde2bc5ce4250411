// A session is not opened between the request for a recovery and its first batch, which would fence that session.
#include "client/core/records/record_appender.h"
#include "tests/sim/locks/lock_scene.h"

namespace picket::sim {
namespace {

class OpenBeforeRecovery : public LockScene {};

TEST_F(OpenBeforeRecovery, WhoAsksJustAfterTheLastAppenderHasLeftKeepsItsSession) {
  FileSystemOptions of_other;
  of_other.master = cluster_.master_endpoint();
  FileSystem other(me(), of_other);
  AppendFileOptions options;
  options.made.chunk_size = 1 << 20;
  auto appender = Do(fs_->AppendRecords("/log", options)).value();
  for (int round = 0; round < 100; ++round) {
    ASSERT_EQ(Outcome(Do(appender->Append(Buffer::Copy("record"), /*sync=*/true))), "OK");
    master().Pause();
    const auto closed = std::make_shared<internal::TaskResult<Status>>();
    const auto last = std::move(appender);
    me().Spawn(internal::RunAndKeep<Status>(closed, last->Close()));
    world_.RunFor(50ms);
    world_.At(world_.now() + 50ms, [this] { master().Resume(); });
    appender = Do((round % 2 == 0 ? other : *fs_).AppendRecords("/log", options)).value();
    world_.RunFor(1s);
    ASSERT_TRUE(closed->value.has_value());
    ASSERT_TRUE(Do(fs_->Stat("/log"))->open());
  }
  EXPECT_EQ(Outcome(Do(appender->Close())), "OK");
}

}  // namespace
}  // namespace picket::sim
