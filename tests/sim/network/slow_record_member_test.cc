// Record appenders have a slow pipeline member replaced as other writers do, and each record is in the file once.
#include "tests/sim/network/testbed.h"

namespace picket::sim {
namespace {

// Slows the server of the `nth` replica that is created, and appends 48 MiB. That is less than a chunk, so only a
// replacement can leave the server.
void ExpectQuickAppends(int nth, size_t clients, size_t record_bytes) {
  SCOPED_TRACE(nth);
  const size_t records = 48 * kMiB / record_bytes;
  Testbed bed({.servers = 5, .clients = clients});
  bed.world().AddObserver([&bed, nth, created = 0](Node& node, const ProtocolEvent& event) mutable {
    if (event.kind == ProtocolEvent::Kind::kReplicaCreated && created++ == nth) bed.SetLink(node, kLink / 20);
  });
  // With the slow member, the share would be at most 0.05.
  bed.ExpectShare(0.1, kLink, [&](TestClient& c) { return c.AppendRecords("/log", records / clients, record_bytes); });
  bed.world().RunFor(5s);
  EXPECT_EQ(bed.UnderReplicatedChunks("/log"), 0U);
  bed.SetServerLinks(kLink);
  bed.Prepare([&](TestClient& c) { return c.ReadRecords("/log", records, record_bytes); });
}

TEST(SlowRecordMember, IsLeftByAnAppenderOfLargeRecords) {
  for (int nth = 0; nth < 3; ++nth) ExpectQuickAppends(nth, 1, 256 * kKiB);
}

TEST(SlowRecordMember, IsLeftByAnAppenderOfBatchesOfSmallRecords) { ExpectQuickAppends(0, 1, 6 * kKiB); }

TEST(SlowRecordMember, IsLeftWhileOtherAppendersHaveRecordsInFlight) { ExpectQuickAppends(0, 3, 256 * kKiB); }

}  // namespace
}  // namespace picket::sim
