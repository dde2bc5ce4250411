#include "master/operations/group/etcd_choice.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "common/base/mutation.h"

namespace picket {
namespace {

size_t EndpointsIn(std::span<const EtcdEndpointState> all, const EtcdCluster& cluster) {
  return static_cast<size_t>(std::ranges::count_if(all, [&](const auto& one) { return one.cluster == cluster; }));
}

bool HasMostEndpoints(std::span<const EtcdEndpointState> all, const EtcdCluster& cluster) {
  return 2 * EndpointsIn(all, cluster) > all.size();
}

// Another cluster that is at least as likely to be the group's. Of two equal ones, neither is used.
std::optional<EtcdCluster> RivalOf(std::span<const EtcdEndpointState> all, const EtcdCluster& own) {
  const auto rank = [all](const EtcdCluster& c) {
    return std::tuple(c.has_journal, !c.too_small, EndpointsIn(all, c));
  };
  for (const EtcdEndpointState& other : all) {
    if (!other.cluster || *other.cluster == own || (other.down && HasMostEndpoints(all, own))) continue;
    if (rank(*other.cluster) >= rank(own)) return other.cluster;
  }
  return std::nullopt;
}

}  // namespace

EtcdVerdict JudgeEtcdEndpoint(std::span<const EtcdEndpointState> all, size_t index) {
  if (!all[index].cluster) return EtcdVerdict::kUndecided;
  if (PICKET_MUTANT(etcd_one_cluster)) return EtcdVerdict::kUse;
  const EtcdCluster& own = *all[index].cluster;
  if (RivalOf(all, own)) return EtcdVerdict::kIgnore;
  if ((own.has_journal && !own.too_small) || HasMostEndpoints(all, own)) return EtcdVerdict::kUse;
  if (std::ranges::any_of(all, [](const auto& one) { return !one.cluster && !one.down; })) {
    return EtcdVerdict::kUndecided;
  }
  return std::ranges::any_of(all, &EtcdEndpointState::down) ? EtcdVerdict::kUseUnconfirmed : EtcdVerdict::kUse;
}

std::string WhyEtcdEndpointIsIgnored(std::span<const EtcdEndpointState> all, size_t index) {
  const EtcdCluster own = all[index].cluster.value();
  const EtcdCluster rival = RivalOf(all, own).value();
  return fmt::format("belongs to a separate etcd cluster ({}){}",
                     own.id == rival.id ? fmt::format("with the same cluster ID, {:x}", own.id)
                                        : fmt::format("cluster ID {:x}, not {:x}", own.id, rival.id),
                     own.has_journal     ? " that has a copy of the journal"
                     : rival.has_journal ? " that lacks the journal"
                                         : "");
}

}  // namespace picket
