// Where the fragments of a new coded chunk go, and what a cluster that is too small is told.
#include <gmock/gmock.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "master/chunks/fragments/fragment_placement.h"

namespace picket::test {
namespace {

using testing::HasSubstr;
using Candidates = std::vector<PlacementCandidate>;

constexpr FragmentRules kSixThree{.code = {6, 3}};

// Server IDs count from 1, host by host and rack by rack.
Candidates Grid(size_t racks, size_t hosts_per_rack, size_t servers_per_host) {
  Candidates all;
  for (size_t i = 0; i < racks * hosts_per_rack * servers_per_host; ++i) {
    all.push_back({.server = ServerId(i + 1),
                   .rack = "rack" + std::to_string(i / servers_per_host / hosts_per_rack),
                   .live = true,
                   .total_bytes = 1ULL << 40,
                   .free_bytes = 1ULL << 39,
                   .host = "host" + std::to_string(i / servers_per_host)});
  }
  return all;
}

Result<std::vector<ServerId>> PlaceOn(const Candidates& all, FragmentRules rules = kSixThree,
                                      const std::vector<ServerId>& replicas = {}, uint64_t tie = 1) {
  return PlaceFragments({.rules = rules, .chunk_length = 64 << 20, .replicas = replicas, .tie = tie}, all);
}

std::string LackOf(const FragmentRules& rules, const Candidates& all) { return DescribeLack(rules, all, {}); }

size_t MostInOne(std::string PlacementCandidate::* domain, const Candidates& all, const std::vector<ServerId>& chosen) {
  EXPECT_EQ(std::set(chosen.begin(), chosen.end()).size(), chosen.size()) << "a server has two fragments";
  std::map<std::string, size_t> count;
  size_t most = 0;
  for (const ServerId server : chosen) most = std::max(most, ++count[all.at(server.value - 1).*domain]);
  return most;
}

TEST(FragmentPlacement, KeepsBothRulesAndPutsParityOnTheReplicas) {
  Candidates all = Grid(3, 4, 2);
  for (size_t i = 0; i < 8; ++i) all[i].free_bytes = all[i].total_bytes;  // the first rack is the emptiest
  const std::vector replicas = {ServerId(1), ServerId(9), ServerId(11)};
  for (uint64_t tie = 0; tie < 50; ++tie) {
    const std::vector<ServerId> chosen = PlaceOn(all, kSixThree, replicas, tie).value();
    ASSERT_EQ(chosen.size(), 9U);
    EXPECT_EQ(MostInOne(&PlacementCandidate::host, all, chosen), 1U);
    EXPECT_EQ(MostInOne(&PlacementCandidate::rack, all, chosen), 3U);
    EXPECT_THAT(std::vector(chosen.begin() + 6, chosen.end()), testing::UnorderedElementsAreArray(replicas));
  }
}

TEST(FragmentPlacement, ReplicasOnOneHostGetOneParityFragment) {
  const Candidates all = Grid(1, 9, 3);
  const auto chosen = PlaceOn(all, kSixThree, {ServerId(1), ServerId(2), ServerId(3)}).value();
  EXPECT_EQ(MostInOne(&PlacementCandidate::host, all, chosen), 1U);
}

TEST(FragmentPlacement, AClusterOnOneHostSpreadsOverItsServers) {
  const Candidates all = Grid(1, 1, 9);
  EXPECT_EQ(MostInOne(&PlacementCandidate::host, all, PlaceOn(all).value()), 9U);
  EXPECT_THAT(LackOf(kSixThree, Grid(1, 1, 8)), HasSubstr("needs 9 chunkservers, and the cluster has 8"));
}

TEST(FragmentPlacement, HostsAreSharedOnlyByWaiverAndUpToParity) {
  const FragmentRules shared{.code = {6, 3}, .share_hosts = true};
  const Candidates three = Grid(1, 3, 5);
  EXPECT_THAT(LackOf(kSixThree, three), HasSubstr("needs 9 hosts, and the cluster has 3"));
  EXPECT_EQ(LackOf(shared, three), "");
  EXPECT_EQ(MostInOne(&PlacementCandidate::host, three, PlaceOn(three, shared).value()), 3U);
  EXPECT_THAT(LackOf(shared, Grid(1, 2, 5)), HasSubstr("at least 3 hosts"));
}

TEST(FragmentPlacement, TwoRacksNeedTheWaiver) {
  const Candidates all = Grid(2, 6, 1);
  EXPECT_THAT(LackOf(kSixThree, all), HasSubstr("at least 3 racks"));
  EXPECT_EQ(MostInOne(&PlacementCandidate::rack, all, PlaceOn(all, {.code = {6, 3}, .ignore_racks = true}).value()),
            5U);
}

TEST(FragmentPlacement, ARackThatIsDownStillCountsIfItHasAReplica) {
  Candidates all = Grid(1, 10, 1);
  all[9].rack = "other";
  all[9].live = false;
  EXPECT_TRUE(PlaceOn(all));
  EXPECT_FALSE(PlaceOn(all, kSixThree, {ServerId(1), ServerId(10)}));
}

TEST(FragmentPlacement, HostsAndRacksOfTheLayoutCountWhileTheyAreDown) {
  EXPECT_EQ(DescribeLack(kSixThree, Grid(1, 1, 9), {.servers = 9, .hosts = 1, .racks = 1}), "");
  EXPECT_THAT(DescribeLack(kSixThree, Grid(1, 1, 9), {.servers = 10, .hosts = 2, .racks = 1}), HasSubstr("9 hosts"));
  EXPECT_THAT(DescribeLack(kSixThree, Grid(1, 9, 1), {.servers = 18, .hosts = 18, .racks = 2}),
              testing::AllOf(HasSubstr("at least 3 racks"), HasSubstr("down or in maintenance: 9")));
}

TEST(FragmentPlacement, LeavesOutFullServersAndSaysSo) {
  Candidates all = Grid(1, 10, 1);
  all[0].free_bytes = 1000;
  EXPECT_THAT(PlaceOn(all, kSixThree, {ServerId(1)}).value(), testing::Not(testing::Contains(ServerId(1))));
  all[1].free_bytes = 1000;
  EXPECT_THAT(LackOf(kSixThree, all), HasSubstr("without free space: 2"));
}

TEST(FragmentPlacement, PrefersEmptyDisks) {
  Candidates all = Grid(1, 10, 1);
  all[4].free_bytes /= 4;
  EXPECT_THAT(PlaceOn(all).value(), testing::Not(testing::Contains(ServerId(5))));
}

}  // namespace
}  // namespace picket::test
