// Where a pod's successor may run because of other pods: required pod affinity and anti-affinity, and spread
// constraints. Pure. A domain is a value of a topology key, such as one zone.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "client/csi/kubernetes/json.h"

namespace picket::csi {

struct TopologyRule {
  enum class Kind : uint8_t { kOnlyIn, kNotIn };

  bool Allows(const Json& node) const;

  Kind kind;
  std::string key;
  std::set<std::string> domains;
};

// Label queries that find at least the pods which the rules depend on.
std::set<std::string> QueriesForNeighbours(const Json& pod);

std::vector<TopologyRule> TopologyRulesOf(const Json& pod, const std::vector<Json>& nodes,
                                          const std::vector<Json>& neighbours);

}  // namespace picket::csi
