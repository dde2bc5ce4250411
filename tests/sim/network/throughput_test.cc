// The scenes of bench/network, with smaller files and chunks: what share of the links do clients get?
// bench/README.md lists the scenes whose floor is below their target.
#include <fmt/format.h>

#include "tests/sim/network/testbed.h"

namespace picket::sim {
namespace {

TestFile ScaledFile(std::string path, uint64_t chunks, uint64_t chunk_mib) {
  const uint64_t chunk_size = Scaled(chunk_mib * kMiB);
  return {std::move(path), chunks * chunk_size, std::min(chunk_size, MasterOptions().default_chunk_size)};
}

// The parameter is the round trip in microseconds.
class Throughput : public testing::TestWithParam<int> {
 protected:
  static Nanos round_trip() { return std::chrono::microseconds(GetParam()); }
  static bool lan() { return round_trip() < 1ms; }

  static void AppendToOneFile(double floor, size_t count, size_t record_bytes) {
    Testbed bed({.servers = 4, .clients = 16, .round_trip = round_trip()});
    bed.ExpectShare(floor, kLink, [&](TestClient& c) { return c.AppendRecords("/log", count, record_bytes); });
    bed.ExpectUndisturbed();
    bed.Prepare([&](TestClient& c) { return c.ReadRecords("/log", 16 * count, record_bytes); });
  }
};

INSTANTIATE_TEST_SUITE_P(Lan, Throughput, testing::Values(200));
INSTANTIATE_TEST_SUITE_P(Wan, Throughput, testing::Values(50'000));

TEST_P(Throughput, OneClientWritesAndReads) {
  Testbed bed({.servers = 16, .round_trip = round_trip()});
  const TestFile file = ScaledFile("/f", 2, 64);
  // Starting and sealing a chunk take several round trips, during which the link is idle.
  bed.ExpectShare(lan() ? 0.85 : 0.75, kLink, [&](TestClient& c) { return c.Write(file); });
  bed.ExpectShare(0.85, kLink, [&](TestClient& c) { return c.Read(file); });
  bed.ExpectUndisturbed();
}

TEST_P(Throughput, SixteenClientsWriteAndRead) {
  Testbed bed({.servers = 16, .clients = 16, .trunk = 10 * kLink, .round_trip = round_trip()});
  bed.ExpectShare(0.70, 16 * kLink / 3, [](TestClient& c) { return c.Write(ScaledFile(c.path(), 2, 16)); });
  bed.ExpectShare(0.80, 10 * kLink, [](TestClient& c) { return c.Read(ScaledFile(c.path(), 2, 16)); });
  bed.ExpectUndisturbed();
}

TEST_P(Throughput, SixteenClientsAppendLargeRecords) { AppendToOneFile(lan() ? 0.75 : 0.68, Scaled(24), 256 * kKiB); }

TEST_P(Throughput, SixteenClientsAppendSmallRecords) { AppendToOneFile(lan() ? 0.75 : 0.58, Scaled(1100), 4 * kKiB); }

TEST_P(Throughput, OneClientWritesSmallFiles) {
  Testbed bed({.round_trip = round_trip()});
  bed.server(0).disk().foreign_bytes = bed.server(1).disk().foreign_bytes =
      bed.world().config().disk_capacity_bytes / 2;
  bed.world().RunFor(30s);
  bed.ExpectShare(0.60, kLink, [](TestClient& c) { return c.WriteSmallFiles("/small", Scaled(1000), 40 * kKiB); });
  bed.ExpectShare(0.60, kLink, [](TestClient& c) { return c.WriteSmallFiles("/medium", Scaled(200), 300 * kKiB); });
  bed.ExpectUndisturbed();
}

TEST_P(Throughput, ManyClientsReadOneChunk) {
  Testbed bed({.servers = 6, .clients = 24, .round_trip = round_trip()});
  const TestFile file{"/hot", std::min(Scaled(16), uint64_t{64}) * kMiB};
  bed.Store(file);
  bed.ExpectShare(0.80, 3 * kLink, [&](TestClient& c) { return c.Read(file); });
  bed.ExpectUndisturbed();
}

TEST_P(Throughput, ClientBehindASlowLink) {
  Testbed bed({.round_trip = round_trip()});
  const TestFile file{"/f", Scaled(12 * kMiB)};
  bed.Store(file);
  bed.SetLink(bed.client_node(0), Mbit(2));
  bed.ExpectShare(0.75, Mbit(2), [&](TestClient& c) { return c.Write({c.path(), file.bytes}); });
  bed.ExpectShare(0.75, Mbit(2), [&](TestClient& c) { return c.Read(file); });
  bed.ExpectUndisturbed();
}

TEST_P(Throughput, EmptyServerAmongHalfFullOnes) {
  Testbed bed({.servers = 12, .clients = 12, .round_trip = round_trip()});
  for (size_t i = 0; i < 11; ++i) bed.server(i).disk().foreign_bytes = bed.world().config().disk_capacity_bytes / 2;
  bed.world().RunFor(30s);
  bed.ExpectShare(0.60, 12 * kLink / 3, [](TestClient& c) { return c.Write(ScaledFile(c.path(), 1, 16)); });
  bed.ExpectUndisturbed();
  EXPECT_GE(bed.cluster().ReplicasOf(11).size(), 3U) << "the empty server gets less than the average";
}

TEST_P(Throughput, WriterLeavesASlowServer) {
  Testbed bed({.servers = 5, .round_trip = round_trip()});
  // Slowing the first server that gets a replica keeps the writer from missing it by luck.
  bed.world().AddObserver([&bed, slowed = false](Node& node, const ProtocolEvent& event) mutable {
    if (event.kind == ProtocolEvent::Kind::kReplicaCreated && !std::exchange(slowed, true))
      bed.SetLink(node, kLink / 20);
  });
  bed.ExpectShare(0.60, kLink, [](TestClient& c) { return c.Write(ScaledFile("/f", 5, 64)); });
}

TEST_P(Throughput, SmallFilesAvoidASlowServer) {
  Testbed bed({.servers = 5, .round_trip = round_trip()});
  bed.SetLink(bed.server(0), kLink / 20);
  const double floor = lan() ? 0.70 : 0.35;
  bed.ExpectShare(floor, kLink, [](TestClient& c) { return c.WriteSmallFiles("/small", Scaled(2000), 60 * kKiB); });
}

TEST_P(Throughput, FilesOfOnePacketAvoidASlowServer) {
  Testbed bed({.servers = 5, .round_trip = round_trip()});
  bed.SetLink(bed.server(0), kLink / 20);
  bed.ExpectShare(0.40, kLink, [](TestClient& c) { return c.WriteSmallFiles("/medium", Scaled(200), 700 * kKiB); });
}

TEST_P(Throughput, ReaderAvoidsASlowServer) {
  Testbed bed({.servers = 5, .round_trip = round_trip()});
  const TestFile file = ScaledFile("/f", 8, 16);
  bed.Store(file);
  ASSERT_FALSE(bed.cluster().ReplicasOf(0).empty());
  bed.SetLink(bed.server(0), kLink / 20);
  bed.ExpectShare(0.70, kLink, [&](TestClient& c) { return c.Read(file); });
}

TEST_P(Throughput, ReadsOfSmallFilesLeaveASlowServer) {
  Testbed bed({.servers = 5, .round_trip = round_trip()});
  bed.Prepare([](TestClient& c) { return c.WriteSmallFiles("/medium", Scaled(200), 700 * kKiB); });
  bed.SetLink(bed.server(0), kLink / 20);
  bed.ExpectShare(0.70, kLink, [](TestClient& c) { return c.ReadSmallFiles("/medium", Scaled(200), 700 * kKiB); });
}

// The slow member needs 7 s for the put, and the other one a third of a second.
TEST(SlowServer, IsReportedBeforeALargePutHasReachedIt) {
  Testbed bed({.servers = 3});
  bool slowed = false;
  bed.world().AddSendObserver([&](Node&, Node& to, uint64_t, const Frame& frame) {
    if (frame.payload.size() < kMiB || std::exchange(slowed, true)) return;
    bed.SetLink(bed.server(&to == &bed.server(0) ? 1 : 0), kLink / 20);
  });
  bool noted = false;
  bed.world().After(5s, [&] { noted = bed.world().marks().contains("slow_server_noted"); });
  EXPECT_GT(bed.Run([](TestClient& c) { return c.WriteSmallFiles("/large", 1, 4 * kMiB); }).last, 6s);
  EXPECT_TRUE(noted);
}

TEST(SlowServer, APrimaryThatSlowsDownIsTheOneThatIsReplaced) {
  for (Nanos delay = 2s; delay < 3500ms; delay += 300ms) {
    Testbed bed({.servers = 5, .link = Mbit(20)});
    const auto primary = std::make_shared<Node*>();
    bed.world().AddSendObserver([primary](Node&, Node& to, uint64_t, const Frame& frame) {
      if (*primary == nullptr && frame.payload.size() == kMiB) *primary = &to;
    });
    bed.world().After(delay, [&] { bed.SetLink(**primary, Mbit(1)); });
    EXPECT_LT(bed.Run([](TestClient& c) { return c.Write({"/f", 30 * kMiB}); }).last, 80s) << delay / 1ms;
  }
}

TEST(SlowServer, IsReportedByTheWriterOfAShortFile) {
  Testbed bed({.servers = 5});
  bed.SetLink(bed.server(0), kLink / 20);
  for (int i = 0; i < 12; ++i) bed.Store({.path = fmt::format("/f{}", i), .bytes = 2 * kMiB, .streamed = true});
  EXPECT_EQ(bed.cluster().ReplicasOf(0).size(), 1U);
}

// A put that enters at the slow server shows nothing, because all other members are late alike.
TEST(SlowServer, IsReportedByTheMemberThatForwardsALargePut) {
  Testbed bed({.servers = 5});
  bed.SetLink(bed.server(0), kLink / 20);
  for (int i = 0; i < 12; ++i) bed.Store({fmt::format("/f{}", i), 2 * kMiB});
  EXPECT_LE(bed.cluster().ReplicasOf(0).size(), 3U);
}

TEST_P(Throughput, FastClientReadsFromManyServers) {
  Testbed bed({.servers = 9, .round_trip = round_trip()});
  const TestFile file = ScaledFile("/f", 6, 64);
  bed.Store(file);
  bed.SetLink(bed.client_node(0), 10 * kLink);
  bed.ExpectShare(0.60, 9 * kLink, [&](TestClient& c) { return c.ReadRanges(file); });
  bed.ExpectUndisturbed();
}

// There are enough servers for every pipeline to have its own. Two that share a server run at half the rate.
TEST(LargeCluster, WritersAndReadersSpreadOverAllServers) {
  constexpr size_t kClients = 64;
  Testbed bed({.servers = 240, .clients = kClients});
  bed.ExpectShare(0.60, kClients * kLink, [](TestClient& c) { return c.Write(ScaledFile(c.path(), 1, 16)); });
  bed.ExpectShare(0.70, kClients * kLink, [](TestClient& c) { return c.Read(ScaledFile(c.path(), 1, 16)); });
  bed.ExpectUndisturbed();
}

TEST(SlowDisks, WritersAndReadersFillThem) {
  constexpr uint64_t kDisk = 5'000'000;
  Testbed bed({.servers = 6, .clients = 12, .link = Mbit(1000)});
  for (Node* server : bed.cluster().servers()) server->disk().device = {.bytes_per_s = kDisk, .sync_time = 20ms};
  bed.ExpectShare(0.70, 6 * kDisk / 3, [](TestClient& c) { return c.Write(ScaledFile(c.path(), 2, 8)); });
  bed.ExpectShare(0.70, 6 * kDisk, [](TestClient& c) { return c.Read(ScaledFile(c.path(), 2, 8)); });
  bed.ExpectUndisturbed();
}

TEST(SlowDisks, AReadThatHasWaitedLongSurvivesLostConnections) {
  Testbed bed({});
  const TestFile file{"/f", kMiB};
  bed.Store(file);
  for (Node* server : bed.cluster().servers()) server->disk().device = {.bytes_per_s = 20'000};
  bed.world().After(40s, [&] {
    for (Node* server : bed.cluster().servers()) {
      server->disk().device.reset();
      server->Restart();
    }
  });
  EXPECT_GT(bed.Run([&](TestClient& c) { return c.Read(file); }).last, 40s);
}

TEST(SlowDisks, ReadersWaitInALongQueue) {
  constexpr uint64_t kDisk = 2'000'000;
  Testbed bed({.clients = 30, .link = Mbit(1000)});
  const TestFile file{"/f", Scaled(8 * kMiB)};
  bed.Store(file);
  for (Node* server : bed.cluster().servers()) server->disk().device = {.bytes_per_s = kDisk};
  bed.ExpectShare(0.60, 3 * kDisk, [&](TestClient& c) { return c.Read(file); });
  bed.ExpectUndisturbed();
}

}  // namespace
}  // namespace picket::sim
