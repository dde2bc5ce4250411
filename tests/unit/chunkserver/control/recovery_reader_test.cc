// What a reader gets from real chunkservers during a grant or a lease recovery.
#include "tests/unit/chunkserver/control/recovery_rig.h"

namespace picket::cs::recovery_test {
namespace {

TEST(Reader, IsNotHeldUpByAnAttemptThatDied) {
  Cluster c(2);
  c.Open({0, 1});
  ASSERT_TRUE(c.Write(0, 1, 0, "acked"));
  LetAckedBeKnown(&c);
  ASSERT_TRUE(c.Begin(0, kFirst, kSecond, kRecovery));
  ASSERT_TRUE(c.Advance(1, kFirst, kThird));
  for (size_t i = 0; i < 2; ++i) {
    EXPECT_EQ(c.Read(i, 0, 10)->bytes, "acked") << i;
    EXPECT_FALSE(c.Read(i, 0, 10)->header.sealed());
  }
  EXPECT_EQ(c.Read(0, 0, 10, kSecond)->bytes, "acked");
  EXPECT_EQ(CodeOf(c.Read(0, 0, 10, kThird)), Code::kReplicaBehind);
}

TEST(Reader, OfAVersionBeforeTheLastCommittedSetIsStale) {
  Cluster c(1);
  c.Open({0});
  ASSERT_TRUE(c.Write(0, 1, 0, "aaaa"));
  ASSERT_TRUE(c.Advance(0, kFirst, kSecond));
  EXPECT_EQ(c.Read(0, 0, 10)->bytes, "aaaa");
  ASSERT_TRUE(c.Grant({0}, kSecond));  // the master has committed it
  auto refused = c.Read(0, 0, 10);
  ASSERT_EQ(CodeOf(refused), Code::kStaleVersion);
  EXPECT_EQ(refused.error().mark, kSecond.value);
}

TEST(Reader, AMemberThatTakesAPacketKnowsThatItsSetIsCommitted) {
  Cluster c(2);
  c.Open({0, 1});
  for (size_t i = 0; i < 2; ++i) ASSERT_TRUE(c.Advance(i, kFirst, kSecond));
  ASSERT_TRUE(c.Grant({0, 1}, kSecond));
  EXPECT_TRUE(c.Read(1, 0, 10));
  ASSERT_TRUE(c.Write(0, 1, 0, "aaaa", kSecond));
  EXPECT_EQ(CodeOf(c.Read(1, 0, 10)), Code::kStaleVersion);
}

TEST(Reader, SeesNothingThatACommitHasNotMadeSure) {
  // The recovery's seal at more than what is known to be acknowledged may never be committed.
  Cluster c(2);
  c.Open({0, 1});
  ASSERT_TRUE(c.Write(0, 1, 0, "acked"));
  LetAckedBeKnown(&c);
  c.nodes[1]->Pause();
  EXPECT_FALSE(c.Write(0, 2, 5, "never", kFirst, false, 1s));
  ASSERT_TRUE(c.Begin(0, kFirst, kSecond, kRecovery));
  ASSERT_TRUE(c.Finish(0, kSecond, kRecovery, "ackednever", 0));
  auto before = c.Read(0, 0, 100);
  ASSERT_TRUE(before);
  EXPECT_EQ(before->bytes, "acked");
  EXPECT_FALSE(before->header.sealed());
  EXPECT_EQ(c.Read(0, 0, 100, kSecond)->bytes, "ackednever");  // whoever knows this version: committed
  // And another attempt may take it back.
  ASSERT_TRUE(c.Begin(0, kFirst, kThird, kNewerRecovery));
  EXPECT_EQ(c.Read(0, 0, 100)->bytes, "acked");
  ASSERT_TRUE(c.Finish(0, kThird, kNewerRecovery, "acked", 0));
  c.nodes[1]->Resume();
}

TEST(Reader, OfAReopenedChunkSeesAllThatWasSealed) {
  Cluster c(1);
  c.Open({0});
  const std::string bytes = RandomBytes(2, 100000);
  ASSERT_TRUE(c.Write(0, 1, 0, bytes));
  ASSERT_TRUE(c.Seal(0, bytes.size()));
  c.Restart(0, Node::Death::kPower);
  ASSERT_TRUE(c.Advance(0, kFirst, kSecond));  // reopens
  EXPECT_TRUE(c.Read(0, 0, 1 << 20)->bytes == bytes);
  ASSERT_TRUE(c.Begin(0, kFirst, kThird, kRecovery));
  EXPECT_TRUE(c.Read(0, 0, 1 << 20)->bytes == bytes);
}

TEST(Reader, IsNotServedByAReplicaThatMayLackWhatWasAcknowledged) {  // F4
  Cluster c(1);
  c.Open({0});
  ASSERT_TRUE(c.Write(0, 1, 0, "acked"));
  c.Restart(0, Node::Death::kPower);
  EXPECT_EQ(CodeOf(c.Read(0, 0, 10)), Code::kReplicaUnclean);
  ASSERT_TRUE(c.Begin(0, kFirst, kSecond, kRecovery));
  EXPECT_EQ(CodeOf(c.Read(0, 0, 10)), Code::kReplicaUnclean);  // of no set that is committed
}

TEST(Reader, IsNotToldThatARestartedReplicaIsEmptyWhenARecoverySealsIt) {
  Cluster c(1);
  c.Open({0});
  ASSERT_TRUE(c.Write(0, 1, 0, "acked"));
  c.Restart(0, Node::Death::kProcess);
  ASSERT_TRUE(c.Begin(0, kFirst, kSecond, kRecovery));
  ASSERT_TRUE(c.Finish(0, kSecond, kRecovery, "acked", 0));
  EXPECT_EQ(CodeOf(c.Read(0, 0, 10)), Code::kReplicaUnclean);
  const auto committed = c.Read(0, 0, 10, kSecond);
  ASSERT_TRUE(committed);
  EXPECT_EQ(committed->bytes, "acked");
}

TEST(Reader, IsNotToldThatANewMemberIsEmpty) {
  Cluster c(2);
  c.Open({0});
  ASSERT_TRUE(c.Write(0, 1, 0, "acked"));
  ASSERT_TRUE(c.Advance(0, kFirst, kSecond));
  ASSERT_TRUE(c.Set(0, kSecond, kThird, "acked", 0, kThird));
  ASSERT_TRUE(c.Create(1, kSecond, /*joiner=*/true, 9));
  ASSERT_TRUE(c.Set(1, kSecond, kThird, "acked", 0, kThird));
  EXPECT_EQ(CodeOf(c.Read(1, 0, 10, kThird)), Code::kReplicaUnclean);
  ASSERT_TRUE(c.Grant({0, 1}, kThird));
  LetAckedBeKnown(&c);
  const auto announced = c.Read(1, 0, 10, kThird);
  ASSERT_TRUE(announced);
  EXPECT_EQ(announced->bytes, "acked");
}

}  // namespace
}  // namespace picket::cs::recovery_test
