// The compact location map against a plain one, and the hints that a standby leaves to its term.
#include "master/chunks/state/location_map.h"

#include <gtest/gtest.h>

#include <set>

#include "common/base/replica_digest.h"
#include "common/base/rng.h"

namespace picket {
namespace {

Replica SealedOn(uint64_t server, uint64_t session, uint64_t length = 100) {
  return {.server = ServerId(server),
          .session = session,
          .version = Version(1, 1),
          .generation = Generation(1, 1),
          .state = proto::SEALED,
          .length = length,
          .digest = 7,
          .instance = InstanceId(server * 1000)};
}

// Calls `next` until it has returned everything.
template <class Next>
std::vector<ChunkId> InPages(size_t limit, Next next) {
  std::vector<ChunkId> all;
  for (std::vector<ChunkId> page = next(ChunkId(), limit); !page.empty(); page = next(all.back(), limit)) {
    EXPECT_LE(page.size(), limit);
    all.insert(all.end(), page.begin(), page.end());
  }
  return all;
}

TEST(CompactLocations, HoldWhatAPlainMapHolds) {
  Rng rng(1);
  LocationMap map;
  std::map<ChunkId, std::map<uint64_t, uint64_t>> lengths;  // by server
  for (int step = 0; step < 60'000; ++step) {
    // Around the borders of a page, a section and an epoch.
    const ChunkId chunk((rng.Below(3) << 32U) + (rng.Below(3) * 4096) + 1 + rng.Below(200) + (UINT32_MAX - 100));
    const uint64_t server = 1 + rng.Below(7);
    if (rng.Below(100) < (step < 30'000 ? 30U : 95U)) {
      map.Remove(chunk, ServerId(server));
      lengths[chunk].erase(server);
    } else {
      lengths[chunk][server] = rng.Below(5) == 0 ? rng.Below(3) : 100;
      map.Update(chunk, SealedOn(server, 1 + rng.Below(2), lengths[chunk][server]));
    }
    std::map<uint64_t, uint64_t> found;
    for (const Replica& replica : map.Of(chunk)) {
      ASSERT_EQ(replica.instance.value, replica.server.value * 1000);
      ASSERT_TRUE(found.emplace(replica.server.value, replica.length).second);
    }
    ASSERT_EQ(found, lengths[chunk]) << step;
    if (step % 2000 != 0) continue;
    std::vector<ChunkId> all;
    std::vector<ChunkId> irregular;
    std::vector<ChunkId> of_server;
    size_t replicas = 0;
    for (const auto& [id, by_server] : lengths) {
      std::set<uint64_t> distinct;
      for (const auto& [at, length] : by_server) distinct.insert(length);
      if (!by_server.empty()) all.push_back(id);
      if (distinct.size() > 1 || by_server.size() > 3) irregular.push_back(id);
      if (by_server.contains(server)) of_server.push_back(id);
      replicas += by_server.size();
    }
    const size_t limit = 1 + rng.Below(100);
    ASSERT_EQ(InPages(limit, [&](ChunkId after, size_t n) { return map.Next(after, n); }), all);
    ASSERT_EQ(InPages(limit, [&](ChunkId after, size_t n) { return map.NextIrregular(after, n); }), irregular);
    ASSERT_EQ(InPages(limit, [&](ChunkId after, size_t n) { return map.NextOf(ServerId(server), after, n); }),
              of_server);
    ASSERT_EQ(map.replica_count(), replicas);
  }
}

class LocationHints : public testing::Test {
 protected:
  LocationHints() {
    LocationMap standby;
    for (uint64_t chunk = 1; chunk <= 10; ++chunk) {
      for (uint64_t server = 1; server <= 3; ++server) standby.Update(ChunkId(chunk), SealedOn(server, 1));
    }
    map_.AdoptHints(std::move(standby));
  }
  LocationMap map_;
};

TEST_F(LocationHints, AreNoReplicasUntilTheirServerReportsThem) {
  EXPECT_TRUE(map_.Of(ChunkId(1)).empty());
  EXPECT_FALSE(map_.Find(ChunkId(1), ServerId(1)));
  EXPECT_EQ(map_.HintsOf(ChunkId(1)).size(), 3U);
  EXPECT_EQ(map_.replica_count(), 0U);
  map_.Update(ChunkId(1), SealedOn(1, 1));  // the sessions of a standby and of a term may have one number
  EXPECT_EQ(map_.Of(ChunkId(1)).size(), 1U);
  EXPECT_EQ(map_.HintsOf(ChunkId(1)).size(), 2U);
}

TEST_F(LocationHints, CountOnlyWhenTheirDigestIsConfirmed) {
  const ServerId server(1);
  const Replica sealed = SealedOn(1, 1);
  uint64_t digest = 0;
  for (uint64_t chunk = 3; chunk <= 10; ++chunk) digest += ReplicaDigest(ChunkId(chunk), sealed, sealed.length);
  EXPECT_EQ(map_.SessionOfHints(server), 1U);
  map_.Update(ChunkId(1), SealedOn(1, 9, 200));
  EXPECT_FALSE(map_.ConfirmHints(server, 9, digest));  // the server no longer has chunk 2
  EXPECT_FALSE(map_.Find(ChunkId(3), server));

  map_.DropHint(ChunkId(1), server);
  map_.DropHint(ChunkId(2), server);
  EXPECT_TRUE(map_.ConfirmHints(server, 9, digest));
  ChunkId after;
  EXPECT_TRUE(map_.EndReport(server, 9, &after, 1));
  EXPECT_EQ(map_.Find(ChunkId(3), server).value_or(Replica()).session, 9U);
  EXPECT_EQ(map_.replica_count(), 9U);
  EXPECT_EQ(map_.hint_count(), 20U);
  EXPECT_EQ(map_.SessionOfHints(server), 0U);

  EXPECT_TRUE(map_.EndReport(server, 10, &after, 100));  // a later report names none of them
  EXPECT_EQ(map_.replica_count(), 0U);
}

// Releases must agree on it. The value comes from an implementation in Python.
TEST(ReplicaDigest, IsFixed) { EXPECT_EQ(ReplicaDigest(ChunkId(1), SealedOn(1, 1), 100), 0xee73ec9b041d9f7aU); }

TEST_F(LocationHints, GoWithAFullReportOrWhenTheyAreDropped) {
  map_.Update(ChunkId(4), SealedOn(1, 1));
  map_.Update(ChunkId(4), SealedOn(2, 1));
  for (ChunkId after; !map_.EndReport(ServerId(1), 1, &after, 3);) {
  }
  EXPECT_EQ(map_.NextOf(ServerId(1), ChunkId(), 100), std::vector{ChunkId(4)});
  EXPECT_EQ(map_.hint_count(), 19U);
  for (int i = 0; i < 8; ++i) map_.DropHints(3);
  EXPECT_EQ(map_.hint_count(), 0U);
  EXPECT_EQ(map_.replica_count(), 2U);
  EXPECT_EQ(map_.Next(ChunkId(), 100), std::vector{ChunkId(4)});
  EXPECT_TRUE(map_.attention().Take(100).empty());
}

}  // namespace
}  // namespace picket
