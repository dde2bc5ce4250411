// Operators' commands on more chunks and snapshots than one step may read (I462), and what they leave behind.
#include <fmt/format.h>

#include "proto/fsck.pb.h"
#include "proto/operations.pb.h"
#include "proto/quarantine.pb.h"
#include "proto/snapshot.pb.h"
#include "tests/unit/master/repair_half.h"

namespace picket::test {
namespace {

class PacedCommands : public RepairTest {
 protected:
  void WriteChunks(const std::string& path, uint64_t count) {
    file = Create(path, 2);
    for (uint64_t index = 0; index < count; ++index) {
      const auto added = AddChunk(file, index);
      ASSERT_TRUE(added) << added.error().ToString();
      Write(*added, "data");
      proto::CommitSealRequest seal = Seal(file, *added);
      seal.set_close(index + 1 == count);
      ASSERT_TRUE(CommitSeal(seal));
    }
    world.RunFor(4s);
  }
  template <class Response, class Request>
  Result<Response> Change(proto::Method method, Request request) {
    Identify(request.mutable_mutation());
    return Call<Response>(method, request);
  }
  void Snapshot(const std::string& path, const std::string& name) {
    proto::SnapshotRequest request;
    request.set_action(proto::SnapshotRequest::CREATE);
    request.set_path(path);
    request.set_name(name);
    ASSERT_TRUE(Change<proto::SnapshotResponse>(proto::SNAPSHOT, request));
  }
  bool Administer(proto::ServerAdminRequest::Action action, size_t server) {
    proto::ServerAdminRequest request;
    request.set_action(action);
    request.set_server(ToString(disk(server).id));
    return Change<proto::ServerAdminResponse>(proto::SERVER_ADMIN, request).has_value();
  }
  void ExpectHealthyChunks(uint64_t count) {
    proto::FsckRequest request;
    request.set_path("/");
    const auto response = Call<proto::FsckResponse>(proto::FSCK, request);
    ASSERT_FALSE(world.failed()) << world.violation()->detail;
    ASSERT_TRUE(response);
    EXPECT_EQ(response->totals().chunks(proto::Health::HEALTHY), count);
  }
};

TEST_F(PacedCommands, FsckCountsTheChunksOfAllFilesOfAStep) {
  for (int i = 0; i < 10; ++i) WriteChunks(fmt::format("/{}", i), 150);
  world.AllowRowsPerStep(2000);
  ExpectHealthyChunks(1500);
}

TEST_F(PacedCommands, FsckCountsTheSnapshotsThatItTries) {
  WriteChunks("/f", 50);
  proto::MkdirRequest other;
  other.set_path("/other");
  ASSERT_TRUE(Change<proto::MkdirResponse>(proto::MKDIR, other));
  for (int i = 0; i < 100; ++i) Snapshot("/other", fmt::format("s{}", i));
  Snapshot("/", "all");
  proto::DeleteRequest remove;
  remove.set_path("/f");
  remove.set_skip_trash(true);
  ASSERT_TRUE(Change<proto::DeleteResponse>(proto::DELETE, remove));
  world.RunFor(10s);
  world.AllowRowsPerStep(4000);
  ExpectHealthyChunks(50);
}

TEST_F(PacedCommands, AdoptTakesOverAPageInSteps) {
  WriteChunks("/f", 600);
  for (size_t i = 0; i < disks.size(); ++i) {
    Kill(i);
    for (auto& [chunk, ahead] : disk(i).replicas) ahead.version += 5;
  }
  RestartMaster();
  for (size_t i = 0; i < disks.size(); ++i) StartServer(i);
  world.RunFor(10s);
  world.AllowRowsPerStep(3000);
  const auto adopted = Change<proto::AdoptResponse>(proto::ADOPT, proto::AdoptRequest());
  ASSERT_FALSE(world.failed()) << world.violation()->detail;
  EXPECT_EQ(adopted.value().replicas_size(), 1200);
}

TEST_F(PacedCommands, AdoptRemovesALongTailInSteps) {
  WriteChunks("/f", 1000);
  uint64_t first = UINT64_MAX;
  for (size_t i = 0; i < disks.size(); ++i) {
    Kill(i);
    for (const auto& [chunk, replica] : disk(i).replicas) first = std::min(first, chunk);
  }
  for (size_t i = 0; i < disks.size(); ++i) {
    if (!disk(i).replicas.contains(first)) continue;
    disk(i).replicas.at(first).version += 5;
    disk(i).replicas.at(first).bytes = "da";
  }
  RestartMaster();
  for (size_t i = 0; i < disks.size(); ++i) StartServer(i);
  world.RunFor(10s);
  world.AllowRowsPerStep(4000);
  const auto adopted = Change<proto::AdoptResponse>(proto::ADOPT, proto::AdoptRequest());
  ASSERT_FALSE(world.failed()) << world.violation()->detail;
  ASSERT_TRUE(adopted);
  proto::StatRequest stat;
  stat.set_path("/f");
  EXPECT_EQ(Call<proto::StatResponse>(proto::STAT, stat).value().status().length(), 2U);
}

TEST_F(PacedCommands, TheLocationsOfAForgottenServerGoAndReturnWithIt) {
  const uint64_t chunk = Sealed();
  const size_t victim = holders[0];
  const auto located = [&] {
    return std::ranges::any_of(Chunk(chunk).replicas(),
                               [&](const auto& replica) { return replica.hop().server() == disk(victim).id.value; });
  };
  ASSERT_TRUE(Administer(proto::ServerAdminRequest::DECOMMISSION, victim));
  world.RunFor(1min);
  Kill(victim);
  world.RunFor(5min);
  ASSERT_TRUE(located());
  ASSERT_TRUE(Administer(proto::ServerAdminRequest::FORGET, victim));
  world.RunFor(5min);
  EXPECT_FALSE(located());
  StartServer(victim);
  EXPECT_TRUE(Await(located));
}

}  // namespace
}  // namespace picket::test
