#include "master/upkeep/replication/departure_plan.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "master/upkeep/replication/fragment_plan.h"

namespace picket {
namespace {

bool IsMember(const record::Chunk& record, ServerId server) {
  return std::ranges::find(record.members(), server.value, &record::Member::server) != record.members().end();
}

}  // namespace

std::string NeededFor(const RepairCase& chunk, ServerId server) {
  const record::Chunk& record = chunk.record;
  const RepairServer& self = chunk.servers.at(server);
  const auto replica = std::ranges::find(chunk.replicas, server, &JudgedReplica::server);
  const bool listed = replica != chunk.replicas.end();
  if (listed && replica->worth == Worth::kAhead) {
    return "its replica is newer than the master's metadata: see 'picket admin adopt --dry-run'";
  }
  if (record.inode() == 0) return "";
  const bool has_damaged =
      std::ranges::any_of(chunk.replicas, [server](const JudgedReplica& r) { return r.server == server && r.damaged; });
  if (has_damaged && !RedundancyOf(chunk).CanBeRead(&Redundancy::confirmed) && !PICKET_MUTANT(let_go_damaged)) {
    return "its damaged copy may have blocks that are intact nowhere else: see 'picket explain CHUNK'";
  }
  if (record.has_coding()) return NeededForFragments(chunk, server);
  constexpr const char* kStopped = "the chunk is frozen: its replicas do not match the acknowledged writes";
  if (!record.sealed()) {
    if (!IsMember(record, server) || PICKET_MUTANT(let_go_open)) return "";
    return record.integrity() ? kStopped : "it is being written";
  }
  const bool has = listed && IsReadable(replica->worth);
  const bool may_have = !self.is_there() && !PICKET_MUTANT(let_go_reported);
  if (!has && !may_have) return "";
  if (record.integrity()) return kStopped;
  if (record.minted() != record.current()) return "it is being reopened for writing";
  const Elsewhere elsewhere = CountElsewhere(chunk, server);
  const bool returns = self.duty == Duty::kMaintenance;
  const size_t goal = record.replication();
  const size_t needed = returns ? std::min<size_t>(chunk.rules.min_write_replicas, goal) : goal;
  const size_t there = elsewhere.in_service + (returns ? 0 : elsewhere.maintained);
  if (there >= needed || PICKET_MUTANT(let_go_goal)) return "";
  return std::to_string(there) + " of " + std::to_string(needed) + " replicas are elsewhere";
}

}  // namespace picket
