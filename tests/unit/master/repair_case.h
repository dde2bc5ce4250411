// Chunks with their replicas and servers in a few words, for tests of what is planned for them.
#pragma once

#include <string>
#include <vector>

#include "master/upkeep/replication/repair_plan.h"

namespace picket::test {

inline constexpr uint64_t kNow = (uint64_t{3} << 32) + 7;  // the record's version

// One server of a case: its rack, how it stands, and its replica.
enum class Is { kLive, kSuspect, kDead, kMissed, kUnreported };
enum class Has { kNone, kGood, kUnreportedGood, kOld, kCorrupt, kHalf, kUnfinished, kOtherContent, kLeaving, kBetween };

struct At {
  const char* rack;
  Is is;
  Has has;
};

class Case {
 public:
  explicit Case(std::vector<At> places, uint32_t goal = 3) {
    record.set_inode(9);
    record.set_sealed(true);
    record.set_current(kNow);
    record.set_minted(kNow);
    record.set_length(1000);
    record.set_digest(77);
    record.set_replication(goal);
    for (size_t i = 0; i < places.size(); ++i) Add(ServerId(i + 1), places[i]);
  }
  RepairCase Facts() const { return RepairCase{record, replicas, servers, rules}; }
  RepairPlan Plan() const { return PlanRepair(Facts()); }
  CloneWorth Judge(const CloneFacts& clone, bool source_up = true, bool target_up = true) {
    return JudgeClone(Facts(), clone, source_up, target_up, &why);
  }
  RepairServer& server(uint64_t i) { return servers.at(ServerId(i)); }

  record::Chunk record;
  std::vector<JudgedReplica> replicas;
  RepairServers servers;
  RepairRules rules;
  std::string why;

 private:
  void Add(ServerId id, const At& place) {
    RepairServer& s = servers[id];
    s.rack = place.rack;
    s.liveness = place.is == Is::kSuspect                           ? Liveness::kSuspect
                 : place.is == Is::kDead || place.is == Is::kMissed ? Liveness::kDead
                                                                    : Liveness::kLive;
    s.missed = place.is == Is::kMissed;
    s.reported = place.is != Is::kUnreported;
    s.total_bytes = 1 << 30;
    s.free_bytes = 1 << 29;
    if (place.has == Has::kNone) return;
    JudgedReplica& r = replicas.emplace_back();
    r.server = id;
    r.version = Version(kNow);
    r.state = proto::SEALED;
    r.reported = true;
    r.worth = Worth::kStale;
    switch (place.has) {
      case Has::kNone: break;
      case Has::kGood: r.worth = Worth::kCounted; break;
      case Has::kUnreportedGood:
        r.worth = Worth::kCounted;
        r.reported = false;
        break;
      case Has::kOld: r.version = Version(kNow - 1); break;
      case Has::kCorrupt: r.state = proto::CORRUPT; break;
      case Has::kHalf: r.state = proto::CREATING; break;
      case Has::kUnfinished: r.state = proto::RECOVERING; break;
      case Has::kOtherContent: break;
      case Has::kLeaving: r.worth = Worth::kLeaving; break;
      case Has::kBetween:
        r.worth = Worth::kBetween;
        r.version = Version(kNow + 1);
        break;
    }
  }
};

inline constexpr At kGood{"r", Is::kLive, Has::kGood};
inline constexpr At kFree{"r", Is::kLive, Has::kNone};

}  // namespace picket::test
