// Links so slow that one packet takes longer than the timeouts for a dead server. Everything must still succeed, and
// retries must not use up the links.
#include "common/rpc/congestion.h"
#include "tests/sim/network/testbed.h"

namespace picket::sim {
namespace {

struct Bottleneck {
  size_t clients = 0;
  uint64_t client_link = kLink;
  uint64_t server_link = kLink;
};

class Overload : public testing::TestWithParam<Bottleneck> {
 protected:
  static constexpr double kTarget = 0.6;
  // For a few clients that read one file, whose share depends much on the seed. One server alone gives a third.
  static constexpr double kSharedFileFloor = 0.4;

  Overload() : bed_({.servers = 3, .clients = GetParam().clients}) {}

  // Each of the three servers receives every byte that is written, and any of them can serve a read.
  void ExpectWrites(const Testbed::Job& job) { Expect(kTarget, GetParam().server_link, job); }
  void ExpectReads(const Testbed::Job& job) { Expect(kTarget, 3 * GetParam().server_link, job); }
  void ExpectReadsOfOneFile(const Testbed::Job& job) {
    Expect(GetParam().clients > 1 ? kSharedFileFloor : kTarget, 3 * GetParam().server_link, job);
  }

  Testbed bed_;

 private:
  void Expect(double floor, uint64_t server_limit, const Testbed::Job& job) {
    const Bottleneck& links = GetParam();
    bed_.SetServerLinks(links.server_link);
    for (size_t i = 0; i < links.clients; ++i) bed_.SetLink(bed_.client_node(i), links.client_link);
    bed_.ExpectShare(floor, std::min(server_limit, links.clients * links.client_link), job);
    bed_.ExpectUndisturbed();
  }
};

void PrintTo(const Bottleneck& links, std::ostream* out) { *out << links.clients << "_clients"; }

INSTANTIATE_TEST_SUITE_P(SlowClient, Overload, testing::Values(Bottleneck{.clients = 1, .client_link = Kbit(256)}));
INSTANTIATE_TEST_SUITE_P(SlowServers, Overload, testing::Values(Bottleneck{.clients = 3, .server_link = Kbit(512)}));

TEST_P(Overload, WriteStream) {
  ExpectWrites([](TestClient& c) { return c.Write({c.path(), Scaled(5 * kMiB)}); });
}

TEST_P(Overload, ReadStream) {
  const TestFile file{"/f", Scaled(6 * kMiB)};
  bed_.Store(file);
  ExpectReadsOfOneFile([&](TestClient& c) { return c.Read(file); });
}

TEST_P(Overload, AppendRecords) {
  ExpectWrites([](TestClient& c) { return c.AppendRecords("/log", Scaled(64), 64 * kKiB); });
}

TEST_P(Overload, ReadRecords) {
  bed_.Prepare([](TestClient& c) { return c.AppendRecords("/log", Scaled(64), 64 * kKiB); });
  ExpectReadsOfOneFile([](TestClient& c) { return c.ReadRecords("/log", Scaled(64), 64 * kKiB); });
}

TEST_P(Overload, WriteSmallFiles) {
  ExpectWrites([](TestClient& c) { return c.WriteSmallFiles(c.path(), Scaled(100), 40 * kKiB); });
}

// Too large to share a request, and together far more than the link carries before a reservation expires.
TEST_P(Overload, WriteFilesOfOnePacket) {
  ExpectWrites([](TestClient& c) { return c.WriteSmallFiles(c.path(), Scaled(40), 200 * kKiB); });
}

TEST_P(Overload, ReadSmallFiles) {
  bed_.Prepare([](TestClient& c) { return c.WriteSmallFiles("/small", Scaled(100), 40 * kKiB); });
  ExpectReads([](TestClient& c) { return c.ReadSmallFiles("/small", Scaled(100), 40 * kKiB); });
}

// A cut of 6 s stands in for TCP's back-off after losses, which the simulated links do not have.
TEST(SlowConnection, SurvivesAPause) {
  Testbed bed({});
  bed.SetLink(bed.client_node(0), Kbit(256));
  bed.world().After(60s, [&] {
    for (size_t i = 0; i < 3; ++i) bed.world().Cut(bed.client_node(0), bed.server(i));
  });
  bed.world().After(66s, [&] { bed.world().HealAll(); });
  bed.ExpectShare(0.80, Kbit(256), [](TestClient& c) { return c.Write({c.path(), Scaled(5 * kMiB)}); });
  bed.ExpectUndisturbed();
}

TEST(SlowConnection, ExcusesThePauseOfANewOneForAWhile) {
  Testbed bed({});
  const TestFile file{"/f", 2 * kMiB};
  const auto cut = [&] {
    for (size_t i = 0; i < 3; ++i) bed.world().Cut(bed.client_node(0), bed.server(i));
  };
  bed.SetLink(bed.client_node(0), Kbit(256));
  bed.Run([&](TestClient& c) { return c.Write(file); });
  cut();
  bed.world().After(11s, [&] { bed.world().HealAll(); });
  bed.Run([&](TestClient& c) { return c.Read(file); });

  bed.world().RunFor(2min);
  EXPECT_EQ(Congestion::Of(bed.client_node(0)).Allowance(bed.client_node(0).Now()), 0ns);
}

TEST(SlowConnection, OneAppendersTimeoutDoesNotInterruptTheOthers) {
  Testbed bed({.clients = 10});
  bed.SetServerLinks(Mbit(1));
  const auto versions = std::make_shared<int>(0);
  bed.world().AddObserver([versions](Node&, const ProtocolEvent& event) {
    *versions += event.kind == ProtocolEvent::Kind::kLeaseGranted ? 1 : 0;
  });
  bed.world().After(20s, [&] {
    for (size_t i = 0; i < 3; ++i) bed.world().Cut(bed.client_node(0), bed.server(i));
  });
  bed.world().After(65s, [&] { bed.world().HealAll(); });
  bed.Run([](TestClient& c) { return c.AppendRecords("/log", 8, 128 * kKiB); });
  EXPECT_EQ(*versions, 1);
  bed.SetServerLinks(kLink);
  bed.Prepare([](TestClient& c) { return c.ReadRecords("/log", 80, 128 * kKiB); });
}

Task<Result<uint64_t>> ReadAfter(Nanos delay, TestClient* client, TestFile file) {
  co_await client->env.Sleep(delay);
  co_return co_await client->Read(std::move(file));
}

// The newcomer has measured nothing itself, and loses all packets for longer than it would wait for dead servers.
TEST(SlowConnection, ANewReaderLearnsFromTheMasterThatServersAreBusy) {
  constexpr size_t kCrowd = 45;
  Testbed bed({.clients = kCrowd + 1});
  const TestFile file{"/f", 512 * kKiB};
  bed.Store(file);
  bed.SetServerLinks(Mbit(1));
  for (size_t i = 0; i < 3; ++i) bed.world().Cut(bed.client_node(kCrowd), bed.server(i));
  bed.world().After(35s, [&] { bed.world().HealAll(); });
  bed.Run([&](TestClient& c) { return ReadAfter(c.index == kCrowd ? 15s : 0s, &c, file); });
}

TEST(SlowMaster, AReaderWaitsForTheReportsAfterARestart) {
  Testbed bed({});
  const TestFile file{"/f", kKiB};
  bed.Prepare([](TestClient& c) { return c.WriteSmallFiles("/small", 1000, kKiB); });
  bed.Store(file);
  bed.SetLink(bed.cluster().master(), Kbit(100));
  bed.cluster().master().Restart(Node::Death::kProcess);
  EXPECT_GT(bed.Run([&](TestClient& c) { return c.Read(file); }).last, 10s);
}

TEST(SlowMaster, FailsNoClientAndSuspectsNoServer) {
  Testbed bed({.clients = 10});
  bed.SetLink(bed.cluster().master(), Kbit(200));
  bed.Run([](TestClient& c) { return c.WriteSmallFiles(c.path(), 200, kKiB); });
  bed.Run([](TestClient& c) { return c.ReadSmallFiles(c.path(), 200, kKiB); });
  bed.ExpectUndisturbed();
}

}  // namespace
}  // namespace picket::sim
