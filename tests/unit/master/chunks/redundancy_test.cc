// Which replicas count for which decision.
#include "master/chunks/state/redundancy.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace picket {
namespace {

struct PlacedReplica {
  Worth worth = Worth::kCounted;
  Liveness liveness = Liveness::kLive;
  Duty duty = Duty::kInService;
  bool in_session = true;
  bool has_instance = true;
  bool full_report = true;
  bool missed = false;
  bool overdue = false;
};

Redundancy AtFactorTwo(const std::vector<PlacedReplica>& placed) {
  record::Chunk record;
  record.set_replication(2);
  std::vector<JudgedReplica> replicas;
  replicas.reserve(placed.size());
  for (const PlacedReplica& p : placed) {
    replicas.push_back({{ServerId(replicas.size() + 1)}, p.worth, p.in_session, p.in_session && p.has_instance});
  }
  return JudgeRedundancy(record, replicas, [&placed](ServerId id) {
    const PlacedReplica& p = placed.at(id.value - 1);
    return ServerAvailability{p.liveness, p.duty, p.full_report, p.missed, p.overdue};
  });
}

std::string NonZeroFields(const Redundancy& r) {
  const std::pair<const char*, size_t> fields[] = {{"readable", r.readable},
                                                   {"readable_in_session", r.readable_in_session},
                                                   {"valid", r.valid.size()},
                                                   {"valid_in_session", r.valid_in_session},
                                                   {"live", r.live},
                                                   {"confirmed", r.confirmed.size()},
                                                   {"in_service", r.in_service.size()},
                                                   {"awaited", r.awaited.size()},
                                                   {"maintained", r.maintained.size()},
                                                   {"decommissioning", r.decommissioning},
                                                   {"offline", r.offline.size()},
                                                   {"unclean", r.unclean},
                                                   {"ahead", r.ahead}};
  std::string names;
  for (const auto& [name, count] : fields) {
    if (count > 0) names.append(names.empty() ? "" : " ").append(name);
  }
  return names;
}

TEST(Redundancy, WhereOneReplicaCounts) {
  const std::string known = "readable readable_in_session valid valid_in_session ";
  const std::pair<PlacedReplica, std::string> rows[] = {
      {{}, known + "live confirmed in_service"},
      {{.overdue = true}, known + "live awaited"},
      {{.worth = Worth::kMember}, known + "live confirmed in_service"},
      {{.in_session = false}, "readable valid live awaited"},
      {{.has_instance = false}, known + "live awaited"},
      {{.full_report = false}, known + "live awaited"},
      {{.liveness = Liveness::kSuspect}, known + "awaited"},
      {{.liveness = Liveness::kDead}, "awaited offline"},
      {{.liveness = Liveness::kDead, .missed = true}, "offline"},
      {{.duty = Duty::kMaintenance}, known + "live confirmed maintained"},
      {{.liveness = Liveness::kDead, .duty = Duty::kMaintenance}, "maintained offline"},
      {{.duty = Duty::kLeaving}, known + "live confirmed decommissioning"},
      {{.duty = Duty::kLetGo}, known + "live confirmed"},
      {{.worth = Worth::kBetween}, "readable readable_in_session"},
      {{.worth = Worth::kUnclean}, "unclean"},
      {{.worth = Worth::kUnclean, .liveness = Liveness::kDead}, "offline"},
      {{.worth = Worth::kAhead}, "ahead"},
      {{.worth = Worth::kAhead, .liveness = Liveness::kDead}, ""},
      {{.worth = Worth::kStale}, ""},
      {{.worth = Worth::kStale, .liveness = Liveness::kDead}, ""},
      {{.worth = Worth::kLeaving}, ""},
      {{.worth = Worth::kGarbage}, ""},
      {{.worth = Worth::kOrphan}, ""},
  };
  for (size_t i = 0; i < std::size(rows); ++i) {
    EXPECT_EQ(NonZeroFields(AtFactorTwo({rows[i].first})), rows[i].second) << "row " << i;
  }
}

TEST(Redundancy, WhatAChunkLacksSurvivesAndCanSpare) {
  const PlacedReplica good;
  const struct {
    const char* what;
    std::vector<PlacedReplica> replicas;
    bool missing;
    size_t lacking, survivable_losses, removable;
  } rows[] = {
      {"no replica", {}, true, 2, 0, 0},
      {"only on a dead server", {{.liveness = Liveness::kDead}}, true, 2, 0, 0},
      {"being reopened", {{.worth = Worth::kBetween}, {.worth = Worth::kBetween}}, false, 0, 0, 0},
      {"the last replica", {good}, false, 1, 0, 0},
      {"fully replicated", {good, good}, false, 0, 1, 0},
      {"one too many", {good, good, good}, false, 0, 2, 1},
      {"the third is suspect", {good, good, {.liveness = Liveness::kSuspect}}, false, 0, 1, 0},
      {"the third is being deleted", {good, good, {.worth = Worth::kLeaving}}, false, 0, 1, 0},
      {"the third is being decommissioned", {good, good, {.duty = Duty::kLeaving}}, false, 0, 2, 0},
  };
  for (const auto& row : rows) {
    const Redundancy redundancy = AtFactorTwo(row.replicas);
    EXPECT_EQ(redundancy.missing(), row.missing) << row.what;
    EXPECT_EQ(redundancy.lacking(), row.lacking) << row.what;
    EXPECT_EQ(redundancy.survivable_losses(), row.survivable_losses) << row.what;
    EXPECT_EQ(redundancy.removable(), row.removable) << row.what;
  }
}

}  // namespace
}  // namespace picket
