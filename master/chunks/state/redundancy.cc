#include "master/chunks/state/redundancy.h"

#include "common/base/mutation.h"

namespace picket {
namespace {

void CountReplica(const JudgedReplica& replica, const ServerAvailability& server, Redundancy& out) {
  const bool dead = server.liveness == Liveness::kDead;
  const bool readable = IsReadable(replica.worth);
  if (dead && (readable || replica.worth == Worth::kUnclean)) out.offline.push_back(replica.server);
  if (!dead && replica.worth == Worth::kUnclean) ++out.unclean;
  if (!dead && replica.worth == Worth::kAhead) ++out.ahead;
  if (!dead && replica.damaged && replica.in_session) out.damaged.push_back(replica.server);
  if (!dead && readable) ++out.readable;
  if (!dead && readable && (replica.in_session || PICKET_MUTANT(reported_now))) ++out.readable_in_session;
  if (!IsGood(replica.worth)) return;
  if (!dead) out.valid.push_back(replica.server);
  if (!dead && replica.in_session) ++out.valid_in_session;
  if (server.liveness == Liveness::kLive) ++out.live;
  const bool confirmed = (server.is_there() && replica.reported) || PICKET_MUTANT(repair_from_memory);
  if (confirmed) out.confirmed.push_back(replica.server);
  if (server.duty == Duty::kMaintenance) out.maintained.push_back(replica.server);
  if (server.duty == Duty::kLeaving) ++out.decommissioning;
  if (!server.in_service() && !PICKET_MUTANT(goal_in_service)) return;
  if (confirmed) out.in_service.push_back(replica.server);
  if (!confirmed && !server.missed) out.awaited.push_back(replica.server);
}

}  // namespace

bool Redundancy::MayBeSalvaged() const {
  if (!damaged.empty()) return true;
  if (Indexes(&Redundancy::damaged) == 0) return false;
  const auto present = [](const Redundancy& one) { return one.readable > 0 || !one.damaged.empty(); };
  return static_cast<size_t>(std::ranges::count_if(fragments, present)) >= code.data;
}

size_t Redundancy::survivable_losses() const {
  // A server may hold both a whole replica and a fragment, so the two margins do not add up.
  const size_t spare_fragments = std::max<size_t>(Indexes(&Redundancy::confirmed), code.data) - code.data;
  return std::max(std::max<size_t>(confirmed.size(), 1) - 1, spare_fragments);
}

Redundancy JudgeRedundancy(const record::Chunk& record, const std::vector<JudgedReplica>& replicas,
                           const std::function<ServerAvailability(ServerId)>& server_of) {
  Redundancy out{.factor = record.replication()};
  if (record.has_coding()) {
    out.code = CodeOf(record);
    out.fragments.resize(out.code.fragments(), Redundancy{.factor = 1});
  } else {
    for (auto* list : {&out.valid, &out.confirmed, &out.in_service}) list->reserve(replicas.size());
  }
  size_t position = 0;
  for (const JudgedReplica& replica : replicas) {
    if (!replica.fragment) {
      CountReplica(replica, server_of(replica.server), out);
      continue;
    }
    // Two copies of one fragment are one fragment (I382, HDFS-14699).
    const size_t index = PICKET_MUTANT(fragments_distinct) ? position++ % out.fragments.size() : replica.index;
    CountReplica(replica, server_of(replica.server), out.fragments.at(index));
  }
  for (const Redundancy& fragment : out.fragments) {
    out.ahead += fragment.ahead;
    if (fragment.readable > 0) continue;
    for (const ServerId server : fragment.offline) {
      if (std::ranges::count(out.offline, server) == 0) out.offline.push_back(server);
    }
  }
  return out;
}

}  // namespace picket
