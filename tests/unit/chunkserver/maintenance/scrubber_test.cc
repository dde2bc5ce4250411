// Scrubbing: what is found, what never is, how it goes on, and when a finding has healed.
#include "chunkserver/maintenance/scrub_log.h"
#include "tests/unit/chunkserver/clone_rig.h"

namespace picket::cs {
namespace {

using clone_test::kMiB;

// ---- what is remembered ----------------------------------------------------------------------------

TEST(ScrubLog, IsReadAsItWasWritten) {
  ScrubLog log;
  log.Begin(100, true);
  log.now().set_offset(5);
  EXPECT_TRUE(log.Found(ChunkId(7), "rot", 101));
  EXPECT_FALSE(log.Found(ChunkId(7), "rot", 102)) << "it is known";
  auto back = ScrubLog::Decode(log.Encode());
  ASSERT_TRUE(back);
  EXPECT_EQ(back->now().SerializeAsString(), log.now().SerializeAsString());
  std::string bytes = log.Encode();
  bytes.back() ^= 1;
  EXPECT_EQ(CodeOf(ScrubLog::Decode(bytes)), Code::kCorrupt);
  EXPECT_EQ(CodeOf(ScrubLog::Decode("")), Code::kCorrupt);
}

TEST(ScrubLog, ForgetsWhatHasHealedFirst) {
  ScrubLog log;
  for (int i = 1; i <= ScrubLog::kMaxFindings; ++i) log.Found(ChunkId(static_cast<uint64_t>(i)), "rot", i);
  log.Healed(ChunkId(500), "a copy", 2000);
  log.Found(ChunkId(5000), "rot", 2001);
  EXPECT_EQ(log.now().findings_size(), ScrubLog::kMaxFindings);
  EXPECT_EQ(log.Open().size(), static_cast<size_t>(ScrubLog::kMaxFindings));
  EXPECT_EQ(log.Open().front(), ChunkId(1));
  EXPECT_EQ(log.now().healed(), 1u);
  proto::ScrubStatus status;
  log.Report(&status);
  EXPECT_TRUE(status.state().contains("more replicas may be corrupt"));
}

TEST(ScrubRate, EndsInTimeAndStaysBelowTheLimit) {
  EXPECT_EQ(ScrubRate(1000, 10s, 0), 100u);
  EXPECT_EQ(ScrubRate(1000, 10s, 30), 30u);
  EXPECT_EQ(ScrubRate(1000, 0s, 30), 30u);
  EXPECT_EQ(ScrubRate(0, 10s, 30), 1u);
}

// ---- a server --------------------------------------------------------------------------------------

proto::ScrubStatus Scrub(Cluster& c, size_t i, bool now = false) {
  proto::ScrubReplicasRequest r;
  *r.mutable_header() = c.Header(i);
  r.set_now(now);
  auto answer = c.Call<proto::ScrubReplicasResponse>(i, proto::SCRUB_REPLICAS, r);
  EXPECT_TRUE(answer) << answer.error().ToString();
  return answer ? answer->status() : proto::ScrubStatus();
}

// Until the status is as wanted; the last one.
template <class Wanted>
proto::ScrubStatus Await(Cluster& c, size_t i, Wanted wanted, Nanos pause = 1s, int times = 1000) {
  proto::ScrubStatus status = Scrub(c, i);
  for (int n = 0; n < times && !wanted(status); ++n) {
    c.world.RunFor(pause);
    status = Scrub(c, i);
  }
  EXPECT_TRUE(wanted(status)) << status.ShortDebugString();
  return status;
}

TEST(ScrubberTest, FindsRotAndTellsWhenItHasHealed) {
  clone_test::Rig rig;
  Cluster& c = rig.c_;
  rig.SealedAt(clone_test::kSource, rig.content_);
  rig.SealedAt(clone_test::kTarget, rig.content_);
  ASSERT_TRUE(c.nodes[0]->disk().FlipBit(c.DataPath(), 2 * kMiB + 70'000, 3));
  Scrub(c, 0, true);
  const auto status = Await(c, 0, [](const auto& s) { return s.corrupt() == 1 && s.last_ended_ns() != 0; });
  EXPECT_EQ(status.findings(0).chunk(), kChunk);
  EXPECT_NE(status.findings(0).what().find("do not match their checksums"), std::string::npos);
  EXPECT_EQ(rig.Target().state(), proto::CORRUPT);
  EXPECT_EQ(CodeOf(c.Read(0, 0, 100)), Code::kCorrupt) << "it serves nothing any more";

  // As the master orders it when no other server is fit.
  ASSERT_TRUE(rig.Clone(rig.Order()));
  rig.ExpectWhole();
  const auto healed = Await(c, 0, [](const auto& s) { return s.healed() == 1; });
  EXPECT_EQ(healed.corrupt(), 0u);
  EXPECT_EQ(healed.findings(0).healed_by(), "copied anew from a good replica, or from intact blocks");
  EXPECT_EQ(rig.FilesIn("data/quarantine/").size(), 2u) << "what was corrupt is kept";
}

TEST(ScrubberTest, WhatIsBeingWrittenIsNeverCalledBad) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Cluster c(1, seed);
    c.Open({0});
    std::string content = RandomBytes(seed, kMiB + 12'345);
    ASSERT_TRUE(c.Write(0, 1, 0, content.substr(0, kMiB)));
    ASSERT_TRUE(c.Write(0, 2, kMiB, content.substr(kMiB)));
    Rng rng(seed);
    uint64_t serial = 2;
    for (int i = 0; i < 60; ++i) {
      if (i % 3 == 0) Scrub(c, 0, true);
      const std::string piece = RandomBytes(seed * 100 + static_cast<uint64_t>(i), 1 + rng.Next() % 200'000);
      const bool append = i % 4 == 0 && content.size() + piece.size() <= kChunkSize;
      const uint64_t at = append ? content.size() : rng.Next() % (content.size() - piece.size());
      proto::WritePacketRequest packet = c.Packet(0, ++serial, at, piece);
      packet.set_overwrite(!append);
      packet.set_sync(i % 7 == 0);
      const auto written = c.Call<proto::WritePacketResponse>(0, proto::WRITE_PACKET, packet, Buffer::Copy(piece));
      ASSERT_TRUE(written) << written.error().ToString();
      if (append) {
        content += piece;
      } else {
        content.replace(at, piece.size(), piece);
      }
    }
    const auto status = Await(c, 0, [](const auto& s) { return s.last_ended_ns() != 0; });
    EXPECT_EQ(status.findings_size(), 0) << status.ShortDebugString();
    EXPECT_EQ(c.Describe(0).replica().state(), proto::OPEN);
  }
}

TEST(ScrubberTest, ADiskThatReadsNothingForAWhileCostsNoReplica) {
  Cluster c(1);
  c.Open({0});
  const std::string content = RandomBytes(1, 3 * kMiB);
  for (uint64_t i = 0; i < 3; ++i) ASSERT_TRUE(c.Write(0, i + 1, i * kMiB, content.substr(i * kMiB, kMiB)));
  ASSERT_TRUE(c.Seal(0, content.size()));
  c.nodes[0]->disk().faults.fail_reads = true;
  Scrub(c, 0, true);
  c.world.RunFor(100s);
  c.nodes[0]->disk().faults.fail_reads = false;
  EXPECT_EQ(Await(c, 0, [](const auto& s) { return s.last_ended_ns() != 0; }).findings_size(), 0);
  EXPECT_TRUE(c.Read(0, 0, kMiB)->bytes == content.substr(0, kMiB));
  // What stays unreadable is bad.
  c.nodes[0]->disk().faults.fail_reads = true;
  Scrub(c, 0, true);
  const auto found = Await(c, 0, [](const auto& s) { return s.corrupt() == 1; });
  EXPECT_NE(found.findings(0).what().find("cannot be read"), std::string::npos);
}

TEST(ScrubberTest, ARestartGoesOnWhereItWas) {
  Cluster c(1);
  c.scrub_bytes_per_second = 16 << 10;  // a step in a minute
  c.Restart(0, Node::Death::kProcess);
  c.Open({0});
  const std::string content = RandomBytes(1, 4 * kMiB);
  for (uint64_t i = 0; i < 4; ++i) ASSERT_TRUE(c.Write(0, i + 1, i * kMiB, content.substr(i * kMiB, kMiB)));
  ASSERT_TRUE(c.Seal(0, content.size()));
  const auto begun = Scrub(c, 0, true);
  const auto before = Await(c, 0, [](const auto& s) { return s.pass_bytes() >= 3 * kMiB; });
  c.world.RunFor(61s);
  c.Restart(0, Node::Death::kPower);
  const auto after = Await(c, 0, [](const auto& s) { return s.pass_began_ns() != 0 || s.last_ended_ns() != 0; });
  if (after.pass_began_ns() != 0) {
    EXPECT_EQ(after.pass_began_ns(), begun.pass_began_ns());
    EXPECT_GE(after.pass_bytes(), before.pass_bytes());
  }
  const auto ended = Await(c, 0, [](const auto& s) { return s.last_ended_ns() != 0; });
  EXPECT_EQ(ended.last_began_ns(), begun.pass_began_ns());
}

TEST(ScrubberTest, EveryReplicaIsReadWithinThePeriodWithoutBeingAsked) {
  Cluster c(1);
  c.scrub_period = 2h;
  c.Restart(0, Node::Death::kProcess);
  c.Open({0});
  const std::string content = RandomBytes(1, 3 * kMiB);
  for (uint64_t i = 0; i < 3; ++i) ASSERT_TRUE(c.Write(0, i + 1, i * kMiB, content.substr(i * kMiB, kMiB)));
  ASSERT_TRUE(c.Seal(0, content.size()));
  c.world.RunFor(30min);
  const auto under_way = Scrub(c, 0);
  EXPECT_NE(under_way.pass_began_ns(), 0) << under_way.ShortDebugString();
  EXPECT_LT(under_way.pass_bytes(), 3 * kMiB) << "it spreads over the period";
  c.world.RunFor(90min);
  const auto ended = Scrub(c, 0);
  EXPECT_NE(ended.last_ended_ns(), 0) << ended.ShortDebugString();
  ASSERT_TRUE(c.nodes[0]->disk().FlipBit(c.DataPath(), 5, 3));
  c.world.RunFor(3h);
  EXPECT_EQ(Scrub(c, 0).corrupt(), 1u);
}

}  // namespace
}  // namespace picket::cs
