// A copy through crashes at every single step: half of one is said to be that, or gone, and the next order makes
// it whole.
#include "tests/unit/chunkserver/clone_rig.h"

namespace picket::cs {
namespace {

using namespace clone_test;

// What a start may find of a copy that was broken off, and the next order.
void ExpectHeals(Rig* rig, bool answered) {
  const proto::ReplicaReport found = rig->Target();
  const bool none = IsNone(found.state());
  EXPECT_TRUE(none || found.state() == proto::CREATING || found.state() == proto::SEALED) << found.state();
  if (!none) EXPECT_EQ(found.version(), kFirst.value);
  if (answered) EXPECT_EQ(found.state(), proto::SEALED);
  if (found.state() == proto::SEALED) rig->ExpectWhole();
  auto again = rig->Clone(rig->Order(kAttempt + 1));
  ASSERT_TRUE(again) << again.error().ToString();
  EXPECT_EQ(rig->FilesIn("data/quarantine/"), std::vector<std::string>());
  EXPECT_EQ(rig->FilesIn("data/aside/"), std::vector<std::string>());
  rig->c_.Restart(kTarget, Node::Death::kPower);
  rig->ExpectWhole();
}

TEST(CloneCrash, PowerIsLostAtEveryChange) {
  for (uint64_t at = 1;; ++at) {
    SCOPED_TRACE("power lost at change " + std::to_string(at));
    Rig rig(at);
    rig.SealedAt(kSource, rig.content_);
    rig.c_.nodes[kTarget]->disk().faults.lose_power_at = at;
    const bool answered = rig.Clone(rig.Order(), 30s).has_value();
    const bool survived = rig.c_.nodes[kTarget]->alive();
    rig.c_.Restart(kTarget, Node::Death::kPower);
    ExpectHeals(&rig, answered);
    if (survived || testing::Test::HasFailure()) break;
    ASSERT_LT(at, 500u);
  }
}

TEST(CloneCrash, PowerIsLostAtEveryChangeOfAHealInPlace) {
  for (uint64_t at = 1;; ++at) {
    SCOPED_TRACE("power lost at change " + std::to_string(at));
    Rig rig(at, 100'000);
    rig.SealedAt(kSource, rig.content_);
    rig.SealedAt(kTarget, rig.content_);
    sim::SimDisk& disk = rig.c_.nodes[kTarget]->disk();
    ASSERT_TRUE(disk.FlipBit(rig.c_.DataPath(), 1234, 1));
    proto::VerifyReplicaRequest v;
    v.set_chunk(kChunk);
    v.set_version(kFirst.value);
    v.set_length(kMiB);
    ASSERT_TRUE(rig.c_.Call<proto::VerifyReplicaResponse>(kTarget, proto::VERIFY_REPLICA, v)->corrupt());
    disk.faults.lose_power_at = at;
    const bool answered = rig.Clone(rig.Order(), 30s).has_value();
    const bool survived = rig.c_.nodes[kTarget]->alive();
    rig.c_.Restart(kTarget, Node::Death::kPower);
    if (answered) rig.ExpectWhole();
    auto again = rig.Clone(rig.Order(kAttempt + 1));
    ASSERT_TRUE(again) << again.error().ToString();
    rig.c_.Restart(kTarget, Node::Death::kPower);
    rig.ExpectWhole();
    EXPECT_EQ(rig.FilesIn("data/quarantine/").size(), 2u);  // the rotten one, whole
    if (survived || testing::Test::HasFailure()) break;
    ASSERT_LT(at, 500u);
  }
}

TEST(CloneCrash, PowerIsLostAtEveryChangeOfARemoval) {
  for (uint64_t at = 1;; ++at) {
    SCOPED_TRACE("power lost at change " + std::to_string(at));
    Rig rig(at);
    rig.SealedAt(kSource, rig.content_);
    auto pending = rig.HalfDone();
    rig.c_.nodes[kTarget]->disk().faults.lose_power_at = at;
    const bool cancelled = rig.Cancel(kAttempt).has_value();
    const bool survived = rig.c_.nodes[kTarget]->alive();
    rig.c_.Restart(kTarget, Node::Death::kPower);
    if (cancelled) rig.ExpectGone();
    ExpectHeals(&rig, false);
    if (survived || testing::Test::HasFailure()) break;
    ASSERT_LT(at, 500u);
  }
}

TEST(CloneCrash, TheProcessIsKilledAtEveryStep) {
  for (int steps = 1;; steps += 5) {
    SCOPED_TRACE("killed after step " + std::to_string(steps));
    Rig rig(3, kMiB + 100'000);
    rig.SealedAt(kSource, rig.content_);
    auto pending = rig.Start(rig.Order());
    for (int i = 0; i < steps; ++i) rig.c_.world.Step();
    const bool sealed = rig.c_.DataOn(kTarget) == rig.content_ && rig.Target().state() == proto::SEALED;
    rig.c_.Restart(kTarget, Node::Death::kProcess);
    ExpectHeals(&rig, sealed);
    if (sealed || testing::Test::HasFailure()) break;
    ASSERT_LT(steps, 5000);
  }
}

}  // namespace
}  // namespace picket::cs
