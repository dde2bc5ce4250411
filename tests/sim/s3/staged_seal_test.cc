// The health of a chunk whose seal is waiting for the master's disk.
#include "proto/fsck.pb.h"
#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

class StagedSeal : public ObjectScene {};

TEST_F(StagedSeal, FsckFindsItsReplicas) {
  Capture(proto::COMMIT_FILE);
  Capture(proto::COMMIT_SEAL);
  LoseRequests(proto::HEARTBEAT, "", 1000);
  master().disk().faults.extra_latency = 50ms;
  ClusterAdmin admin = fs_->admin();
  for (const bool whole : {true, false}) {
    const auto put = Spawn(bucket_.Put({"k"}, PatternBuffer(1, 0, whole ? 10 : kMaxPutPayload + 10), {}));
    ASSERT_TRUE(Arrives(whole ? proto::COMMIT_FILE : proto::COMMIT_SEAL, 10s));
    const proto::FsckTotals totals = Must(admin.FsckPage(kDirectory, "")).totals();
    EXPECT_GT(totals.goals(), 0U);
    EXPECT_EQ(totals.replicas(), totals.goals()) << whole;
    EXPECT_TRUE(Await(put));
  }
  NothingIsLostAnyMore();
}

TEST_F(StagedSeal, OfARecoveryHasItsReplicas) {
  OpenFile(1000);
  Capture(proto::FINISH_RECOVERY);
  LoseRequests(proto::HEARTBEAT, "", 1000);
  master().disk().faults.extra_latency = 300ms;
  ClusterAdmin admin = fs_->admin();
  const auto recovery = Spawn(fs_->RecoverLease("/f", true));
  ASSERT_TRUE(Arrives(proto::FINISH_RECOVERY, 10s));
  world_.RunFor(150ms);
  ASSERT_FALSE(recovery->value.has_value());
  const proto::FsckTotals totals = Must(admin.FsckPage("/", "")).totals();
  EXPECT_EQ(totals.goals(), 3U);
  EXPECT_EQ(totals.replicas(), 3U);
  NothingIsLostAnyMore();
  EXPECT_TRUE(Await(recovery));
}

}  // namespace
}  // namespace picket::sim
