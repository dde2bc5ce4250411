#include "client/core/session/peer_table.h"

#include <gtest/gtest.h>

namespace picket {
namespace {

TEST(PeerTable, OrdersByFailurePreferenceAndSpread) {
  const std::vector<ReplicaPlace> replicas{{ServerId(1), {}}, {ServerId(2), {}}, {ServerId(3), {}}};
  const auto order = [&](const PeerTable& peers, uint64_t preferred, uint64_t spread, Mono now) {
    std::vector<uint64_t> ids;
    ids.reserve(replicas.size());
    for (const auto& r : peers.Order(replicas, ServerId(preferred), spread, now)) ids.push_back(r.server.value);
    return ids;
  };
  using Ids = std::vector<uint64_t>;
  const Mono now{100s};
  PeerTable peers;
  EXPECT_EQ(order(peers, 0, 0, now), (Ids{1, 2, 3}));
  EXPECT_EQ(order(peers, 0, 1, now), (Ids{2, 3, 1}));
  EXPECT_EQ(order(peers, 0, UINT64_MAX, now).size(), 3u);
  EXPECT_EQ(order(peers, 3, 0, now), (Ids{3, 1, 2}));
  peers.NoteFailed(ServerId(3), now);
  EXPECT_EQ(order(peers, 3, 0, now), (Ids{1, 2, 3}));
  EXPECT_EQ(order(peers, 0, 2, now), (Ids{1, 2, 3}));
  EXPECT_EQ(order(peers, 3, 0, now + peer_policy::kMemory), (Ids{3, 1, 2})) << "it fades";
  peers.ClearFailed(ServerId(3), now);
  EXPECT_EQ(order(peers, 3, 0, now), (Ids{3, 1, 2}));
  EXPECT_TRUE(peers.Order({}, ServerId(), 5, now).empty());
}

TEST(PeerTable, AsksDepartingServersLast) {
  const std::vector<ReplicaPlace> replicas{{ServerId(1), {}, true}, {ServerId(2), {}}, {ServerId(3), {}}};
  PeerTable peers;
  for (uint64_t spread = 0; spread < 6; ++spread) {
    EXPECT_EQ(peers.Order(replicas, ServerId(1), spread, Mono(1s)).back().server, ServerId(1)) << spread;
  }
}

TEST(PeerTable, IsBoundedAndKeepsOutstandingReads) {
  PeerTable peers;
  WriteExclusions excluded(peers);
  peers.Began(ServerId(1), true, Mono(1s));
  for (uint64_t i = 1; i < 5000; ++i) excluded.Add(ServerId(i), Mono(1s));
  EXPECT_LE(excluded.All(Mono(1s)).size(), PeerTable::kMaxServers);
  EXPECT_TRUE(excluded.Contains(ServerId(4999), Mono(1s)));
  EXPECT_EQ(peers.Outstanding(ServerId(1)), 1U);
}

TEST(PeerTable, AWriterExcludesOnlyWhatFailedWritesSinceItBegan) {
  const Mono now{100s};
  PeerTable peers;
  WriteExclusions first(peers);
  first.Add(ServerId(1), now);
  WriteExclusions second(peers);
  first.Add(ServerId(2), now);
  peers.NoteFailed(ServerId(3), now);
  peers.ClearFailed(ServerId(2), now);
  EXPECT_EQ(first.All(now), (std::vector{ServerId(1), ServerId(2)}));
  first.Clear();
  EXPECT_TRUE(first.All(now).empty());
  EXPECT_EQ(second.All(now), std::vector{ServerId(2)});
  EXPECT_TRUE(second.All(now + peer_policy::kMemory).empty());
}

TEST(PeerTable, UnreachableServersExpire) {
  const Mono now{100s};
  PeerTable peers;
  peers.NoteUnreachable(ServerId(1), now, 7);
  peers.NoteUnreachable(ServerId(2), now);
  EXPECT_EQ(peers.UnreachableIncarnations(now), (std::vector<std::pair<ServerId, uint64_t>>{{ServerId(1), 7}}));
  EXPECT_TRUE(peers.UnreachableAfter(ServerId(2), now - 1s, now));
  EXPECT_FALSE(peers.UnreachableAfter(ServerId(2), now, now));
  const Mono later = now + peer_policy::kUnreachableFor;
  EXPECT_FALSE(peers.UnreachableAfter(ServerId(2), now - 1s, later));
  EXPECT_TRUE(peers.UnreachableIncarnations(later).empty());
}

}  // namespace
}  // namespace picket
