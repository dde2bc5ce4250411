// How many round trips a writer waits for after each small record.
#include <fmt/format.h>

#include "tests/sim/network/testbed.h"

namespace picket::sim {
namespace {

constexpr Nanos kRoundTrip = 2ms;

// Sets the mean time of a write with its flush or sync.
Task<Result<uint64_t>> WriteLog(TestClient* client, bool sync, Nanos* each) {
  constexpr int kRecords = 100;
  auto writer = co_await client->fs.Create("/log", {});
  if (!writer) co_return Fail(writer.error());
  Mono begun;
  for (int i = 0; i <= kRecords; ++i) {
    PICKET_CO_TRY(co_await (*writer)->Write(Buffer::Copy(std::string(kKiB, 'r'))));
    auto flush = sync ? (*writer)->Sync() : (*writer)->Flush();
    PICKET_CO_TRY(co_await std::move(flush));
    if (i == 0) begun = client->env.Now();  // the first one has built the pipeline
  }
  *each = (client->env.Now() - begun) / kRecords;
  PICKET_CO_TRY(co_await (*writer)->Close());
  co_return (*writer)->bytes_written();
}

Nanos TimePerRecord(bool sync) {
  Testbed bed({.link = Mbit(1000), .round_trip = kRoundTrip});
  for (Node* server : bed.cluster().servers())
    server->disk().device = {.bytes_per_s = 1'000'000'000, .sync_time = 200us};
  Nanos each{};
  bed.Run([&](TestClient& c) { return WriteLog(&c, sync, &each); });
  fmt::print("{} us for each record\n", each / 1us);
  return each;
}

TEST(SmallWrites, AFlushTakesThreeRoundTrips) { EXPECT_LT(TimePerRecord(/*sync=*/false), 4 * kRoundTrip); }

TEST(SmallWrites, ASyncTakesThreeRoundTrips) { EXPECT_LT(TimePerRecord(/*sync=*/true), 4 * kRoundTrip); }

}  // namespace
}  // namespace picket::sim
