// Copies of sealed replicas at real chunkservers (design §5, F14): what a copy bears, what ends it, and that
// half of one never counts and never stays.
#include "tests/unit/chunkserver/clone_rig.h"

namespace picket::cs {
namespace {

using namespace clone_test;

class CloneTest : public testing::Test, public Rig {};

// ---- what a copy is --------------------------------------------------------------------------------

TEST_F(CloneTest, IsTheSealedReplicaUnderTheOrdersVersionDurablyOnReturn) {
  SealedAt(kSource, content_);
  auto cloned = Clone(Order());
  ASSERT_TRUE(cloned) << cloned.error().ToString();
  EXPECT_EQ(asked_, 4);
  EXPECT_EQ(cloned->incarnation(), c_.Hop(kTarget).incarnation());
  const proto::ReplicaReport& report = cloned->replica();
  EXPECT_EQ(report.chunk(), kChunk);
  EXPECT_EQ(report.state(), proto::SEALED);
  EXPECT_EQ(report.version(), kFirst.value);
  EXPECT_EQ(report.generation(), kSession.value);
  EXPECT_EQ(report.sealed_generation(), kSession.value);
  EXPECT_EQ(report.length(), content_.size());
  EXPECT_EQ(report.digest(), c_.Describe(kSource).replica().digest());
  EXPECT_TRUE(report.clean());
  ExpectWhole();
  EXPECT_EQ(c_.Describe(kTarget).durable_length(), content_.size());
  c_.Restart(kTarget, Node::Death::kPower);
  ExpectWhole();
  EXPECT_EQ(Target().instance(), report.instance());
}

TEST_F(CloneTest, OfAnEmptyChunkIsEmpty) {
  SealedAt(kSource, "");
  proto::CloneReplicaRequest r = Order();
  r.set_length(0);
  r.set_digest(0);
  ASSERT_TRUE(Clone(r));
  EXPECT_EQ(Target().state(), proto::SEALED);
  EXPECT_EQ(Target().length(), 0u);
}

TEST_F(CloneTest, ServesNobodyBeforeItIsWhole) {
  SealedAt(kSource, content_);
  Pending pending = HalfDone();
  EXPECT_EQ(CodeOf(c_.Read(kTarget, 0, 100)), Code::kReplicaBehind);
  proto::ReadReplicaRequest r;
  r.set_chunk(kChunk);
  r.set_version(kFirst.value);
  r.set_length(100);
  EXPECT_EQ(CodeOf(c_.Raw(kTarget, proto::READ_REPLICA, r)), Code::kConflict);
  EXPECT_EQ(CodeOf(c_.Grant({kTarget})), Code::kConflict);
  ASSERT_TRUE(Wait(pending));
  ExpectWhole();
}

TEST_F(CloneTest, MeansAnotherServerAndAChunkThatFits) {
  proto::CloneReplicaRequest r = Order();
  *r.mutable_source() = c_.Hop(kTarget);
  EXPECT_EQ(CodeOf(Clone(r)), Code::kInvalidArgument);
  r = Order();
  r.set_length(kChunkSize + 1);
  EXPECT_EQ(CodeOf(Clone(r)), Code::kInvalidArgument);
  r = Order();
  r.mutable_header()->set_incarnation(99);
  EXPECT_EQ(CodeOf(Clone(r)), Code::kConflict);
  EXPECT_EQ(FilesIn("data/replicas/"), std::vector<std::string>());
}

TEST_F(CloneTest, OfAnotherChunkIsMadeFromTheServersOwnReplica) {
  SealedAt(kSource, content_);
  proto::CloneReplicaRequest r = Order(kAttempt, kSecond);
  *r.mutable_header() = c_.Header(kSource, 3, kAttempt);
  r.set_chunk(kChunk + 1);
  r.set_of_chunk(kChunk);
  r.set_of_version(kFirst.value);
  const auto order = [&] { return c_.Call<proto::CloneReplicaResponse>(kSource, proto::CLONE_REPLICA, r, {}, 1min); };
  auto cloned = order();
  ASSERT_TRUE(cloned) << cloned.error().ToString();
  EXPECT_EQ(cloned->replica().chunk(), kChunk + 1);
  EXPECT_EQ(cloned->replica().state(), proto::SEALED);
  EXPECT_EQ(cloned->replica().version(), kSecond.value);
  EXPECT_EQ(cloned->replica().digest(), DigestOf(content_));
  EXPECT_EQ(c_.Describe(kSource).replica().version(), kFirst.value);
  r.set_chunk(kChunk + 2);
  r.set_of_version(kSecond.value);
  EXPECT_EQ(CodeOf(order()), Code::kReplicaBehind);
  r.set_of_chunk(r.chunk());
  EXPECT_EQ(CodeOf(order()), Code::kInvalidArgument);
}

// ---- F14: the version of a copy --------------------------------------------------------------------

TEST_F(CloneTest, F14ASourceWhoseMarkMovedEndsTheCopy) {
  SealedAt(kSource, content_);
  Pending pending = HalfDone();
  // The chunk is opened again: what is acknowledged from now on is not in the copy.
  ASSERT_TRUE(c_.Advance(kSource, kFirst, kSecond));
  auto ended = Wait(pending);
  ASSERT_EQ(CodeOf(ended), Code::kStaleVersion);
  EXPECT_EQ(ended.error().server, c_.ids[kSource].value);
  EXPECT_EQ(ended.error().token, kFirst.value);
  EXPECT_EQ(ended.error().mark, kSecond.value);
  ExpectGone();
  // Sealed again, it is copied under the version that it has now.
  ASSERT_TRUE(c_.Grant({kSource}, kSecond));
  ASSERT_TRUE(c_.Seal(kSource, content_.size(), kSecond));
  EXPECT_EQ(CodeOf(Clone(Order(kAttempt + 1))), Code::kStaleVersion);
  auto cloned = Clone(Order(kAttempt + 2, kSecond));
  ASSERT_TRUE(cloned) << cloned.error().ToString();
  ExpectWhole(kSecond);
}

TEST_F(CloneTest, F14ASourceThatMissedTheVersionIsNone) {
  SealedAt(kSource, content_);
  auto refused = Clone(Order(kAttempt, kSecond));
  EXPECT_EQ(CodeOf(refused), Code::kReplicaBehind);
  EXPECT_EQ(refused.error().server, c_.ids[kSource].value);
  ExpectGone();
}

TEST_F(CloneTest, ASalvageReportsNoLossIfACopyHasRefused) {
  SealedAt(kSource, content_);
  ASSERT_TRUE(c_.Advance(kSource, kFirst, kSecond));
  proto::CloneReplicaRequest r = Order();
  proto::ChunkCopies& copies = *r.mutable_salvage();
  copies.set_chunk(r.chunk());
  copies.set_version(r.version());
  copies.set_length(r.length());
  copies.set_digest(r.digest());
  copies.set_chunk_size(r.chunk_size());
  proto::ChunkCopies::Copy& copy = *copies.add_copies();
  *copy.mutable_server() = c_.Hop(kSource);
  copy.set_id(r.chunk());
  copy.set_version(r.version());
  auto ended = Clone(r);
  ASSERT_EQ(CodeOf(ended), Code::kUnavailable);
  EXPECT_EQ(ended.error().server, c_.ids[kSource].value);
  ExpectGone();
}

TEST_F(CloneTest, NothingIsCopiedBelowAMark) {
  SealedAt(kSource, content_);
  c_.Open({kTarget});
  ASSERT_TRUE(c_.Write(kTarget, 1, 0, "still written"));
  ASSERT_TRUE(c_.Advance(kTarget, kFirst, kSecond));
  EXPECT_EQ(CodeOf(Clone(Order())), Code::kStaleVersion);
  EXPECT_EQ(c_.DataOn(kTarget), "still written");
  EXPECT_EQ(Target().version(), kSecond.value);
  EXPECT_EQ(asked_, 0);
}

TEST_F(CloneTest, ASealedReplicaWithThatContentIsTheAnswer) {
  SealedAt(kSource, content_);
  SealedAt(kTarget, content_);
  const uint64_t instance = Target().instance();
  auto there = Clone(Order());
  ASSERT_TRUE(there) << there.error().ToString();
  EXPECT_EQ(there->replica().instance(), instance);
  proto::CloneReplicaRequest other = Order(kAttempt + 1);
  other.set_digest(1);
  EXPECT_EQ(CodeOf(Clone(other)), Code::kConflict);
  EXPECT_EQ(asked_, 0);
  ExpectWhole();
}

TEST_F(CloneTest, ASealThatWasNotDurableIsBeforeItIsTheAnswer) {
  SealedAt(kSource, content_);
  c_.Open({kTarget});
  for (uint64_t at = 0; at < content_.size(); at += kMiB) {
    ASSERT_TRUE(c_.Write(kTarget, at / kMiB + 1, at, std::string_view(content_).substr(at, kMiB)));
  }
  ASSERT_TRUE(c_.Seal(kTarget, content_.size(), kFirst, false));
  ASSERT_TRUE(Clone(Order()));
  c_.Restart(kTarget, Node::Death::kPower);
  ExpectWhole();
}

TEST_F(CloneTest, AStaleReplicaGoesToQuarantineFirst) {
  SealedAt(kSource, content_, kSecond);
  c_.Open({kTarget});
  ASSERT_TRUE(c_.Write(kTarget, 1, 0, "stale bytes"));
  const uint64_t stale = Target().instance();
  auto cloned = Clone(Order(kAttempt, kSecond));
  ASSERT_TRUE(cloned) << cloned.error().ToString();
  EXPECT_NE(cloned->replica().instance(), stale);
  EXPECT_EQ(c_.nodes[kTarget]->disk().Contents("data/quarantine/" + ToHex(kChunk) + "." + ToHex(stale) + ".data"),
            "stale bytes");
  ExpectWhole(kSecond);
}

TEST_F(CloneTest, HealsACorruptReplicaInPlace) {
  SealedAt(kSource, content_);
  SealedAt(kTarget, content_);
  const uint64_t rotten = Target().instance();
  ASSERT_TRUE(c_.nodes[kTarget]->disk().FlipBit(c_.DataPath(), 12345, 1));
  proto::VerifyReplicaRequest v;
  v.set_chunk(kChunk);
  v.set_version(kFirst.value);
  v.set_length(kMiB);
  ASSERT_TRUE(c_.Call<proto::VerifyReplicaResponse>(kTarget, proto::VERIFY_REPLICA, v)->corrupt());
  EXPECT_EQ(CodeOf(Clone(Order(1))), Code::kSuperseded);  // not by the attempt that made it
  auto healed = Clone(Order());
  ASSERT_TRUE(healed) << healed.error().ToString();
  EXPECT_NE(healed->replica().instance(), rotten);
  EXPECT_EQ(FilesIn("data/quarantine/").size(), 2u);
  c_.Restart(kTarget, Node::Death::kPower);
  ExpectWhole();
  // A delete order for the rotten one spares its successor (F13).
  EXPECT_EQ(CodeOf(c_.Delete(kTarget, kFirst, rotten)), Code::kConflict);
}

TEST_F(CloneTest, ATombstoneRefusesEveryOrderButANewerAttempt) {
  SealedAt(kSource, content_);
  auto cloned = Clone(Order());
  ASSERT_TRUE(cloned);
  ASSERT_TRUE(c_.Delete(kTarget, kFirst, cloned->replica().instance()));
  // The order comes a second time, late, and so does an earlier one (F13).
  EXPECT_EQ(CodeOf(Clone(Order())), Code::kStaleVersion);
  EXPECT_EQ(CodeOf(Clone(Order(kAttempt - 1))), Code::kStaleVersion);
  c_.Restart(kTarget, Node::Death::kPower);
  EXPECT_EQ(CodeOf(Clone(Order())), Code::kStaleVersion);
  auto again = Clone(Order(kAttempt + 1));
  ASSERT_TRUE(again) << again.error().ToString();
  EXPECT_NE(again->replica().instance(), cloned->replica().instance());
  ExpectWhole();
  // One above the version refuses every attempt.
  ASSERT_TRUE(c_.Advance(kTarget, kFirst, kSecond));
  ASSERT_TRUE(c_.Delete(kTarget, kSecond, again->replica().instance()));
  EXPECT_EQ(CodeOf(Clone(Order(kAttempt + 2))), Code::kStaleVersion);
}

// ---- what ends a copy ------------------------------------------------------------------------------

TEST_F(CloneTest, ACancelEndsItAtOnce) {
  SealedAt(kSource, content_);
  Pending pending = HalfDone();
  EXPECT_FALSE(Cancel(kAttempt - 1)->cancelled());
  EXPECT_FALSE(Cancel(kAttempt + 1)->cancelled());
  const Nanos before = c_.world.now();
  auto cancelled = Cancel(kAttempt);
  ASSERT_TRUE(cancelled);
  EXPECT_TRUE(cancelled->cancelled());
  EXPECT_LT(c_.world.now() - before, 500ms);
  EXPECT_EQ(CodeOf(Wait(pending)), Code::kSuperseded);
  ExpectGone();
  EXPECT_FALSE(Cancel(kAttempt)->cancelled());
  EXPECT_EQ(CodeOf(Clone(Order())), Code::kStaleVersion);  // a repeat that comes late
  ASSERT_TRUE(Clone(Order(kAttempt + 1)));
  ExpectWhole();
}

TEST_F(CloneTest, ACancelDoesNotWaitForASourceThatIsSilent) {
  SealedAt(kSource, content_);
  Pending pending = HalfDone();
  c_.nodes[kSource]->Pause();
  c_.world.RunFor(2s);
  const Nanos before = c_.world.now();
  EXPECT_TRUE(Cancel(kAttempt)->cancelled());
  EXPECT_LT(c_.world.now() - before, 500ms);
  ExpectGone();
  c_.nodes[kSource]->Resume();
}

TEST(Clone, ADeadSourceEndsIt) {
  for (Node::Death death : {Node::Death::kProcess, Node::Death::kPower}) {
    Rig rig;
    rig.SealedAt(kSource, rig.content_);
    auto pending = rig.HalfDone();
    rig.c_.nodes[kSource]->Crash(death);
    const Nanos before = rig.c_.world.now();
    auto ended = rig.Wait(pending);
    ASSERT_FALSE(ended);
    EXPECT_EQ(ended.error().server, rig.c_.ids[kSource].value);
    EXPECT_LT(rig.c_.world.now() - before, CloneService::kFrameTimeout + 2s);
    rig.ExpectGone();
  }
}

TEST_F(CloneTest, ProgressExtendsItsDeadline) {
  SealedAt(kSource, content_);
  const Nanos begun = c_.world.now();
  EXPECT_TRUE(Clone(SlowOrder(), 2s));
  EXPECT_GT(c_.world.now() - begun, 2s);
}

TEST_F(CloneTest, ItsDeadlineEndsIt) {
  SealedAt(kSource, content_);
  c_.nodes[kSource]->Pause();
  EXPECT_EQ(CodeOf(Clone(SlowOrder(), 2s)), Code::kDeadlineExceeded);
  c_.world.RunFor(1s);
  ExpectGone();
}

TEST_F(CloneTest, ANewerMasterEndsIt) {
  SealedAt(kSource, content_);
  Pending pending = HalfDone();
  proto::RevokeLeaseRequest other;
  *other.mutable_header() = c_.Header(kTarget, 4);
  other.set_chunk(kChunk + 1);
  ASSERT_TRUE(c_.Call<proto::RevokeLeaseResponse>(kTarget, proto::REVOKE_LEASE, other));
  EXPECT_EQ(CodeOf(Wait(pending)), Code::kStaleEpoch);
  ExpectGone();
  EXPECT_EQ(CodeOf(Clone(Order(kAttempt + 1))), Code::kStaleEpoch);
  proto::CloneReplicaRequest r = Order();
  *r.mutable_header() = c_.Header(kTarget, 4, uint64_t{4} << 32 | 1);
  ASSERT_TRUE(Clone(r));
  ExpectWhole();
}

TEST_F(CloneTest, ADeletedCopyIsNotGoneOnWith) {
  SealedAt(kSource, content_);
  Pending pending = HalfDone();
  ASSERT_TRUE(c_.Delete(kTarget, kFirst, Target().instance()));
  EXPECT_EQ(CodeOf(Wait(pending)), Code::kNotFound);
  EXPECT_EQ(Target().state(), proto::TOMBSTONE);
}

TEST_F(CloneTest, WhatAnotherOrderMadeInItsPlaceIsLeftAlone) {
  SealedAt(kSource, content_);
  Pending pending = HalfDone();
  auto joiner = c_.Create(kTarget, kSecond, true, kAttempt + 1);
  ASSERT_TRUE(joiner) << joiner.error().ToString();
  EXPECT_EQ(CodeOf(Wait(pending)), Code::kStaleVersion);
  EXPECT_EQ(Target().instance(), joiner->instance());
  EXPECT_EQ(Target().state(), proto::CREATING);
  EXPECT_EQ(Target().length(), 0u);
}

TEST_F(CloneTest, BytesThatAnotherOrderPutThereEndIt) {
  SealedAt(kSource, content_);
  Pending pending = HalfDone();
  // A reconciliation that fails on the way leaves the mark where it was, and other bytes.
  ASSERT_TRUE(c_.nodes[kSource]->disk().FlipBit(c_.DataPath(), 3 * kMiB, 1));
  std::string other = content_;
  other[0] ^= 1;
  EXPECT_FALSE(c_.Set(kTarget, kFirst, kSecond, other, kSource, kFirst));
  EXPECT_FALSE(Wait(pending));
  EXPECT_NE(Target().state(), proto::SEALED);
}

TEST_F(CloneTest, OtherContentThanTheOrdersIsNoCopy) {
  SealedAt(kSource, content_);
  proto::CloneReplicaRequest wrong = Order();
  wrong.set_digest(1);
  auto refused = Clone(wrong);
  EXPECT_EQ(CodeOf(refused), Code::kCorrupt);
  EXPECT_EQ(refused.error().server, c_.ids[kSource].value);
  EXPECT_EQ(refused.error().mark, DigestOf(content_));
  ExpectGone();
  proto::CloneReplicaRequest longer = Order(kAttempt + 1);
  longer.set_length(content_.size() + 1);
  refused = Clone(longer);
  EXPECT_EQ(CodeOf(refused), Code::kShort);
  EXPECT_EQ(refused.error().server, c_.ids[kSource].value);
  ExpectGone();
}

TEST_F(CloneTest, ARottenSourceIsFoundOutAndNotCopied) {
  SealedAt(kSource, content_);
  ASSERT_TRUE(c_.nodes[kSource]->disk().FlipBit(c_.DataPath(), 2 * kMiB + 5, 1));
  auto refused = Clone(Order());
  EXPECT_EQ(CodeOf(refused), Code::kCorrupt);
  EXPECT_EQ(refused.error().server, c_.ids[kSource].value);
  EXPECT_EQ(c_.Describe(kSource).replica().state(), proto::CORRUPT);
  ExpectGone();
}

TEST_F(CloneTest, BytesThatChangedOnTheWayAreNoticedWithTheirFrame) {
  SealedAt(kSource, content_);
  // From the first frame on: the order has a payload too.
  c_.world.AddFrameObserver([this](Node&, Node&, const Frame&) {
    if (asked_ > 0) c_.world.mutable_config().payload_corruption = 1.0;
  });
  EXPECT_EQ(CodeOf(Clone(Order())), Code::kCorrupt);
  EXPECT_EQ(asked_, 1);
  asked_ = 0;
  c_.world.mutable_config().payload_corruption = 0.0;
  ExpectGone();
}

TEST_F(CloneTest, AFullDiskEndsItAndTakesNothingAway) {
  SealedAt(kSource, content_, kSecond);
  c_.Open({kTarget});
  ASSERT_TRUE(c_.Write(kTarget, 1, 0, "stale bytes"));
  c_.world.mutable_config().disk_capacity_bytes = kChunkSize / 2;
  c_.world.RunFor(1s);  // the server remembers for a moment that there was room
  EXPECT_EQ(CodeOf(Clone(Order(kAttempt, kSecond))), Code::kNoSpace);
  EXPECT_EQ(Target().version(), kFirst.value);
  EXPECT_EQ(c_.DataOn(kTarget), "stale bytes");
}

TEST_F(CloneTest, ADiskThatFillsInTheMiddleCannotEndIt) {  // the space was reserved
  SealedAt(kSource, content_);
  c_.nodes[kTarget]->disk().faults.full = true;
  EXPECT_EQ(CodeOf(Clone(Order())), Code::kNoSpace);
  ExpectGone();
  c_.nodes[kTarget]->disk().faults.full = false;
  Pending pending = HalfDone();
  c_.nodes[kTarget]->disk().faults.full = true;
  ASSERT_TRUE(Wait(pending));
  ExpectWhole();
}

// The removal fails too: what stays counts for nothing, and a later order goes over it.
TEST_F(CloneTest, WhatAFailingDiskKeepsIsReplacedByALaterOrder) {
  SealedAt(kSource, content_);
  Pending pending = HalfDone();
  c_.nodes[kTarget]->disk().faults.fail_writes = true;
  EXPECT_EQ(CodeOf(Wait(pending)), Code::kIoError);
  c_.nodes[kTarget]->disk().faults.fail_writes = false;
  EXPECT_EQ(Target().state(), proto::CREATING);
  EXPECT_EQ(CodeOf(Clone(Order())), Code::kSuperseded);
  auto cloned = Clone(Order(kAttempt + 1));
  ASSERT_TRUE(cloned) << cloned.error().ToString();
  EXPECT_EQ(FilesIn("data/quarantine/"), std::vector<std::string>());
  ExpectWhole();
}

// ---- several orders --------------------------------------------------------------------------------

TEST_F(CloneTest, ARepeatedOrderGetsTheSameAnswerAndIsExecutedOnce) {
  SealedAt(kSource, content_);
  Pending first = HalfDone();
  Pending second = Start(SlowOrder());
  auto one = Wait(first);
  auto two = Wait(second);
  ASSERT_TRUE(one && two);
  EXPECT_EQ(one->replica().instance(), two->replica().instance());
  EXPECT_EQ(asked_, 4);
  auto later = Clone(Order());
  ASSERT_TRUE(later);
  EXPECT_EQ(later->replica().instance(), one->replica().instance());
  EXPECT_EQ(asked_, 4);
}

TEST_F(CloneTest, ARepeatedOrderHasTheTimeOfTheLaterOne) {
  SealedAt(kSource, content_);
  Pending first = Start(SlowOrder(), 2s);
  Pending second = Start(SlowOrder(), 1min);
  EXPECT_EQ(CodeOf(Wait(first)), Code::kDeadlineExceeded);
  ASSERT_TRUE(Wait(second));
  ExpectWhole();
}

TEST_F(CloneTest, ANewerAttemptEndsTheOlderAndNotTheOtherWayRound) {
  SealedAt(kSource, content_);
  Pending older = HalfDone();
  const uint64_t half = Target().instance();
  EXPECT_EQ(CodeOf(Clone(Order(kAttempt - 1))), Code::kSuperseded);
  EXPECT_EQ(Target().instance(), half);
  auto newer = Clone(Order(kAttempt + 1));
  ASSERT_TRUE(newer) << newer.error().ToString();
  EXPECT_NE(newer->replica().instance(), half);
  EXPECT_EQ(CodeOf(Wait(older)), Code::kSuperseded);
  ExpectWhole();
}

TEST_F(CloneTest, ABoundedNumberIsUnderWay) {
  c_.nodes[kSource]->Pause();
  std::vector<Pending> pending;
  for (uint64_t i = 0; i < CloneService::kMaxCopies; ++i) {
    proto::CloneReplicaRequest r = Order(kAttempt + i);
    r.set_chunk(kChunk + 100 + i);
    pending.push_back(Start(r));
  }
  c_.world.RunFor(1s);
  auto refused = Clone(Order(kAttempt + 50));
  ASSERT_EQ(CodeOf(refused), Code::kUnavailable);
  EXPECT_GT(refused.error().retry_after_ms, 0u);
  for (const Pending& p : pending) EXPECT_FALSE(Wait(p));
  c_.nodes[kSource]->Resume();
  SealedAt(kSource, content_);
  ASSERT_TRUE(Clone(Order(kAttempt + 51)));
}

TEST_F(CloneTest, ACopyForAWriterDoesNotWaitForTheSlotsOfRepairs) {
  SealedAt(kSource, content_);
  c_.nodes[kSource]->Pause();
  std::vector<Pending> repairs;
  for (uint64_t i = 0; i < CloneService::kMaxCopies; ++i) {
    proto::CloneReplicaRequest r = Order(kAttempt + i);
    r.set_chunk(kChunk + 100 + i);
    repairs.push_back(Start(r));
  }
  c_.world.RunFor(500ms);
  proto::CloneReplicaRequest r = Order(kAttempt + 50, kSecond);
  r.set_chunk(kChunk + 1);
  r.set_of_chunk(kChunk);
  r.set_of_version(kFirst.value);
  const Pending for_writer = Start(r);
  c_.world.RunFor(500ms);
  c_.nodes[kSource]->Resume();
  const auto copied = Wait(for_writer);
  EXPECT_TRUE(copied) << copied.error().ToString();
  for (const Pending& repair : repairs) EXPECT_FALSE(Wait(repair));
}

// ---- limits ----------------------------------------------------------------------------------------

TEST(RateLimiterTest, WhoAsksFirstMovesFirstAndAPauseSavesNothingUp) {
  RateLimiter limit(1000);
  const Mono start = Mono(10s);
  EXPECT_EQ(limit.Book(start, 500), start);
  EXPECT_EQ(limit.Book(start, 1000), start + 500ms);
  EXPECT_EQ(limit.Book(start + 1s, 100), start + 1500ms);
  EXPECT_EQ(limit.Book(start + 1h, 1000), start + 1h);
  EXPECT_EQ(limit.Book(start + 1h, 1000), start + 1h + 1s);
  RateLimiter none(0);
  EXPECT_EQ(none.Book(start, 1 << 20), start);
  EXPECT_EQ(none.Book(start, 1 << 20), start);
}

TEST_F(CloneTest, TheOrdersLimitIsKept) {
  SealedAt(kSource, content_);
  const Nanos before = c_.world.now();
  ASSERT_TRUE(Clone(SlowOrder()));
  EXPECT_GE(c_.world.now() - before, 2990ms);  // the clock of a node may be a little fast
  EXPECT_LT(c_.world.now() - before, 4s);
}

TEST_F(CloneTest, TheServersLimitIsKept) {
  c_.clone_bytes_per_second = kMiB / 2;
  c_.Restart(kTarget, Node::Death::kProcess);
  SealedAt(kSource, content_);
  const Nanos before = c_.world.now();
  ASSERT_TRUE(Clone(SlowOrder()));
  EXPECT_GE(c_.world.now() - before, 5980ms);
  EXPECT_LT(c_.world.now() - before, 7s);
}

}  // namespace
}  // namespace picket::cs
