#include "master/upkeep/replication/balance_plan.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <utility>

#include "common/base/mutation.h"
#include "master/upkeep/replication/fragment_plan.h"
#include "master/upkeep/replication/repair_room.h"

namespace picket {

bool BalanceWeights::balanced() const { return std::ranges::all_of(servers, &ServerWeight::within); }

BalanceWeights WeighServers(const RepairServers& servers, const std::map<ServerId, int64_t>& on_the_way,
                            double threshold) {
  BalanceWeights out;
  double space = 0, taken = 0;
  std::map<ServerId, double> bytes;
  for (const auto& [id, server] : servers) {
    if (!server.is_there() || !server.in_service() || server.total_bytes == 0) continue;
    const auto coming = on_the_way.find(id);
    const double more = coming == on_the_way.end() ? 0 : static_cast<double>(coming->second);
    bytes[id] = std::max(0.0, static_cast<double>(server.replica_bytes) + more);
    space += static_cast<double>(server.total_bytes);
    taken += bytes[id];
  }
  if (bytes.empty()) return out;
  out.average = taken / space;
  for (const auto& [id, has] : bytes) {
    const auto total = static_cast<double>(servers.at(id).total_bytes);
    const double excess = has - out.average * total;
    out.servers.push_back(ServerWeight{id, std::llround(excess), std::abs(excess) <= threshold * total});
  }
  std::ranges::sort(out.servers, {}, [](const ServerWeight& w) { return std::pair(-w.excess_bytes, w.server); });
  return out;
}

std::optional<ServerId> PlanMove(const RepairCase& chunk, ServerId source, const BalanceWeights& weights,
                                 ChunkId fragment) {
  if (chunk.record.has_coding() && !fragment) return std::nullopt;  // its whole replicas go anyway
  const auto replica = std::ranges::find_if(chunk.replicas, [&](const JudgedReplica& r) {
    return r.server == source && r.fragment == fragment && r.reported && IsGood(r.worth);
  });
  if (replica == chunk.replicas.end() || !MaySend(chunk, chunk.servers.at(source))) return std::nullopt;
  const uint64_t bytes = fragment ? replica->length : chunk.record.length();
  const auto length = static_cast<int64_t>(bytes);
  const auto from = std::ranges::find(weights.servers, source, &ServerWeight::server);
  if (from == weights.servers.end() || from->excess_bytes <= 0 || length == 0) return std::nullopt;
  // The emptiest first.
  for (auto to = weights.servers.rbegin(); to != weights.servers.rend() && to->excess_bytes < 0; ++to) {
    if (from->within && to->within) return std::nullopt;
    const int64_t before = from->excess_bytes - to->excess_bytes;
    const int64_t after = std::abs(from->excess_bytes - length) + std::abs(to->excess_bytes + length);
    if (after >= before && !PICKET_MUTANT(balance_improves)) continue;
    const RepairServer& target = chunk.servers.at(to->server);
    if (RoomForCopy(target, RepairPriority::kBalance) < bytes || !MayReceive(chunk, target)) continue;
    if (std::ranges::find(chunk.replicas, to->server, &JudgedReplica::server) != chunk.replicas.end()) continue;
    if (fragment) {
      if (MayMoveFragment(chunk, replica->index, source, to->server)) return to->server;
      continue;
    }
    const auto victim = VictimWith(chunk, to->server);
    if (victim && (*victim == source || PICKET_MUTANT(balance_victim))) return to->server;
  }
  return std::nullopt;
}

}  // namespace picket
