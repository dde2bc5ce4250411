// More uploads at once than the disks finish within any timeout. Each must wait, and be written once.
#include <fmt/format.h>

#include "common/env/sync.h"
#include "tests/sim/network/testbed.h"

namespace picket::sim {
namespace {

Task<Status> UploadOne(TestClient* client, std::string path, Buffer bytes, bool streamed) {
  if (!streamed) {
    PICKET_CO_TRY(co_await client->fs.WriteFile(std::move(path), std::move(bytes), {}));
    co_return Status();
  }
  auto writer = co_await client->fs.Create(std::move(path), {});
  if (!writer) co_return Fail(writer.error());
  PICKET_CO_TRY(co_await (*writer)->Write(std::move(bytes)));
  PICKET_CO_TRY(co_await (*writer)->Flush());
  PICKET_CO_TRY(co_await (*writer)->Close());
  co_return Status();
}

Task<Result<uint64_t>> UploadAtOnce(TestClient* client, size_t count, size_t size, bool streamed) {
  const Buffer bytes = Buffer::Copy(std::string(size, 'u'));
  std::vector<Task<Status>> uploads;
  uploads.reserve(count);
  for (size_t i = 0; i < count; ++i) uploads.push_back(UploadOne(client, fmt::format("/{}", i), bytes, streamed));
  PICKET_CO_TRY(co_await AllSucceed(&client->env, std::move(uploads)));
  co_return count* size;
}

void ExpectEachWrittenOnce(SimDisk::Device device, size_t count, size_t size, bool streamed) {
  Testbed bed({.link = Mbit(10000)});
  for (Node* server : bed.cluster().servers()) server->disk().device = device;
  const auto outcome = bed.Run([&](TestClient& c) { return UploadAtOnce(&c, count, size, streamed); });
  fmt::print("{} s\n", outcome.last / 1s);
  EXPECT_GT(outcome.last, 65s) << "longer than a reservation or a lease";
  // These disks have no cache, so a packet that happens to follow a sync makes its server look slow.
  if (!streamed) bed.ExpectUndisturbed();
  for (size_t i = 0; i < bed.cluster().servers().size(); ++i) {
    const auto replicas = bed.cluster().ReplicasOf(i);
    EXPECT_EQ(replicas.size(), count);
    for (const auto& [chunk, replica] : replicas) {
      ASSERT_EQ(replica.slot.state, cs::ReplicaState::kSealed);
      ASSERT_EQ(replica.slot.lineage, 1U) << "its pipeline was recovered";
    }
  }
}

TEST(BusyDisks, WholeFilesWait) {
  ExpectEachWrittenOnce({.bytes_per_s = 1'500'000, .sync_time = 40ms}, 500, 200 * kKiB, /*streamed=*/false);
}

TEST(BusyDisks, StreamsWait) { ExpectEachWrittenOnce({.sync_time = 200ms}, 500, kKiB, /*streamed=*/true); }

}  // namespace
}  // namespace picket::sim
