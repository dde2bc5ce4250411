// A server is lost: writers stay quick, and re-replication uses idle links without taking them from clients.
#include <iostream>

#include "tests/sim/network/testbed.h"

namespace picket::sim {
namespace {

// Kills the first server, and waits until re-replication begins.
class LostServer {
 public:
  explicit LostServer(Testbed* bed) : bed_(*bed) {
    bed_.world().AddSendObserver([ordered = ordered_](Node&, Node&, uint64_t, const Frame& frame) {
      proto::RpcHeader header;
      if (!*ordered) *ordered = header.ParseFromString(frame.header) && header.method() == proto::CLONE_REPLICA;
    });
    bed_.world().AddObserver([copied = copied_](Node&, const ProtocolEvent& event) {
      if (event.kind == ProtocolEvent::Kind::kReplicaSealed) ++*copied;
    });
    bed_.cluster().Stop(bed_.server(0));
    EXPECT_TRUE(bed_.world().RunUntil([&] { return *ordered_; }, 1h));
    begun_ = bed_.world().now();
  }

  size_t copied() const { return *copied_; }
  // The time from the first command until so many replicas have been copied.
  Nanos AwaitCopies(size_t count) {
    EXPECT_TRUE(bed_.world().RunUntil([&] { return copied() >= count; }, 20min));
    const Nanos took = bed_.world().now() - begun_;
    EXPECT_EQ(bed_.RepairStatus().clones_failed(), 0U);
    return took;
  }

 private:
  Testbed& bed_;
  const std::shared_ptr<bool> ordered_ = std::make_shared<bool>(false);
  const std::shared_ptr<size_t> copied_ = std::make_shared<size_t>(0);
  Nanos begun_{};
};

// Counts the replicas that the first server seals from now on.
std::shared_ptr<const size_t> CountSealsOfFirstServer(Testbed* bed) {
  const auto count = std::make_shared<size_t>(0);
  bed->world().AddObserver([count, first = &bed->server(0)](Node& node, const ProtocolEvent& event) {
    if (&node == first && event.kind == ProtocolEvent::Kind::kReplicaSealed) ++*count;
  });
  return count;
}

void UseRotatingDisks(Testbed* bed) {
  for (Node* server : bed->cluster().servers()) server->disk().device = {.bytes_per_s = 100'000'000, .sync_time = 20ms};
}

TEST(Degraded, SmallFilesAreWrittenAsQuickly) {
  Testbed bed({});
  UseRotatingDisks(&bed);
  const auto write = [&](const std::string& prefix) {
    return bed.Run([&](TestClient& c) { return c.WriteSmallFiles(prefix, 600, 4 * kKiB); }).last / 1ms;
  };
  const int64_t healthy_ms = write("/healthy");
  bed.cluster().Stop(bed.server(1));
  bed.world().RunFor(100ms);
  EXPECT_LE(write("/unnoticed"), healthy_ms * 3 / 2);
  bed.world().RunFor(30s);
  EXPECT_LE(write("/suspect"), healthy_ms * 3 / 2);
  EXPECT_EQ(bed.client(0).warnings.size(), 1200U);
  bed.Run([](TestClient& c) { return c.ReadSmallFiles("/unnoticed", 600, 4 * kKiB); });
}

TEST(Degraded, SmallFilesAreRepairedAsQuicklyAsTheyWereWritten) {
  Testbed bed({.servers = 4, .link = Mbit(1000)});
  UseRotatingDisks(&bed);
  const auto lost = CountSealsOfFirstServer(&bed);
  const Nanos writing = bed.Run([](TestClient& c) { return c.WriteSmallFiles("/f", 2000, 4 * kKiB); }).last;
  ASSERT_GT(*lost, 1000U);
  const Nanos repairing = LostServer(&bed).AwaitCopies(*lost);
  std::cout << repairing / 1ms << " ms to repair, " << writing / 1ms << " ms to write\n";
  EXPECT_LE(repairing / 1ms, writing / 1ms);
}

TEST(Degraded, RepairFillsIdleLinks) {
  Testbed bed({.servers = 4});
  const auto lost = CountSealsOfFirstServer(&bed);
  bed.Store({"/f", 240 * kMiB, 2 * kMiB});
  const Nanos took = LostServer(&bed).AwaitCopies(*lost);
  EXPECT_GE(*lost * 2 * kMiB * 1000 / (took / 1ms), 3 * kLink * 6 / 10);
}

// On average, because the share of one run depends on how its copies happen to overlap.
TEST(Degraded, RepairLeavesClientsHalfOfTheLinks) {
  constexpr uint64_t kSeeds = 8;
  constexpr uint64_t kSlowLink = kLink / 4;
  double shares = 0;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    Testbed bed({.servers = 4, .seed = seed});
    const auto lost = CountSealsOfFirstServer(&bed);
    bed.Store({"/f", 400 * kMiB, 2 * kMiB});
    bed.SetServerLinks(kSlowLink);
    const LostServer repair(&bed);
    const auto written = bed.Run([](TestClient& c) { return c.Write({"/new", 48 * kMiB}); });
    const double share =
        static_cast<double>(written.bytes) / std::chrono::duration<double>(written.last).count() / kSlowLink;
    std::cout << "seed " << seed << ": share " << share << "\n";
    shares += share;
    EXPECT_GT(repair.copied(), 3U) << "re-replication must not stop";
    EXPECT_LT(repair.copied(), *lost) << "the writer had the links to itself for a while";
  }
  EXPECT_GE(shares / kSeeds, 0.5);
}

TEST(Degraded, RepairDoesNotYieldToClientsThatAreGone) {
  Testbed bed({.servers = 4});
  bed.Store({"/earlier", 48 * kMiB, 4 * kMiB});
  bed.Store({"/f", 2 * kMiB});
  bed.world().RunFor(2min);
  bed.SetServerLinks(kMiB);
  size_t copies = 0;
  bed.world().AddObserver([&copies](Node&, const ProtocolEvent& event) {
    if (event.kind == ProtocolEvent::Kind::kReplicaSealed) ++copies;
  });
  ASSERT_TRUE(RunTask(bed.world(), bed.client_node(0), bed.client(0).fs.SetReplication("/f", 4, {})).value());
  // The copy takes 2 s, and one pause for clients would add 8 s.
  EXPECT_TRUE(bed.world().RunUntil([&copies] { return copies == 1; }, 8s));
}

TEST(Degraded, RepairOverVerySlowLinksDoesNotTimeOut) {
  Testbed bed({.servers = 4});
  const auto lost = CountSealsOfFirstServer(&bed);
  bed.Store({"/f", 16 * kMiB, 4 * kMiB});
  bed.SetServerLinks(Kbit(512));
  EXPECT_GT(LostServer(&bed).AwaitCopies(*lost), 60s);
}

}  // namespace
}  // namespace picket::sim
