#include "client/csi/kubernetes/topology.h"

#include <algorithm>
#include <map>

#include "client/csi/kubernetes/pods.h"
#include "client/csi/kubernetes/selectors.h"

namespace picket::csi {
namespace {

using enum TopologyRule::Kind;

constexpr const char* kAffinity = "/spec/affinity/podAffinity/requiredDuringSchedulingIgnoredDuringExecution";
constexpr const char* kAntiAffinity = "/spec/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution";
constexpr const char* kSpread = "/spec/topologySpreadConstraints";

const Json& LabelsOf(const Json& object) { return At(object, "/metadata/labels"); }
std::string SpaceOf(const Json& pod) { return TextAt(pod, "/metadata/namespace"); }
std::string NodeOf(const Json& pod) { return TextAt(pod, "/spec/nodeName"); }
bool IsBinding(const Json& constraint) { return TextAt(constraint, "/whenUnsatisfiable") == "DoNotSchedule"; }

// The driver does not read the labels of namespaces. In doubt, a pod is a partner and no rival, so the volume moves.
bool TermMatches(const Json& pod, const Json& term, const Json& other, TopologyRule::Kind kind) {
  const Json& named = At(term, "/namespaces");
  const Json& selector = At(term, "/namespaceSelector");
  const bool is_selected =
      kind == kOnlyIn ? !selector.is_null() : Selects(selector, {{"kubernetes.io/metadata.name", SpaceOf(other)}});
  const bool is_in_scope = named.empty() && selector.is_null() ? SpaceOf(other) == SpaceOf(pod)
                                                               : Holds(named, SpaceOf(other)) || is_selected;
  return is_in_scope && Selects(At(term, "/labelSelector"), LabelsOf(other));
}

TopologyRule RuleOfTerm(const Json& pod, const Json& term, TopologyRule::Kind kind, const std::vector<Json>& nodes,
                        const std::vector<Json>& neighbours) {
  std::set<std::string> hosts;
  for (const Json& other : neighbours) {
    if (FullNameOf(other) != FullNameOf(pod) && TermMatches(pod, term, other, kind)) hosts.insert(NodeOf(other));
  }
  // Partners that are all on the lost node will be replaced too, and the first of a set may run anywhere.
  const bool leads =
      kind == kOnlyIn && (hosts.empty() ? TermMatches(pod, term, pod, kind) : hosts == std::set{NodeOf(pod)});
  TopologyRule rule{.kind = kind, .key = TextAt(term, "/topologyKey")};
  for (const Json& node : nodes) {
    if ((leads || hosts.contains(NameOf(node))) && LabelsOf(node).contains(rule.key)) {
      rule.domains.insert(TextAt(LabelsOf(node).at(rule.key), ""));
    }
  }
  return rule;
}

// Unless the constraint honours taints, the domain of a silent node still counts, and so keeps the others from growing.
bool CountsForSpread(const Json& pod, const Json& constraint, const Json& node) {
  const auto is_labelled_for = [&node](const Json& each) {
    return !IsBinding(each) || LabelsOf(node).contains(TextAt(each, "/topologyKey"));
  };
  const auto is_tolerated = [&pod](const Json& taint) {
    return TextAt(taint, "/effect") == "PreferNoSchedule" || TolerationOf(pod, taint) != nullptr;
  };
  return AllOf(At(pod, kSpread), is_labelled_for) &&
         (TextAt(constraint, "/nodeAffinityPolicy") == "Ignore" || SelectsNode(pod, node)) &&
         (TextAt(constraint, "/nodeTaintsPolicy") != "Honor" || AllOf(At(node, "/spec/taints"), is_tolerated));
}

bool IsSpreadWith(const Json& pod, const Json& constraint, const Json& other) {
  const auto agrees = [&](const Json& key) {
    const auto own = LabelsOf(pod).find(TextAt(key, ""));
    return own == LabelsOf(pod).end() || (LabelsOf(other).contains(own.key()) && LabelsOf(other).at(own.key()) == *own);
  };
  return SpaceOf(other) == SpaceOf(pod) && Selects(At(constraint, "/labelSelector"), LabelsOf(other)) &&
         AllOf(At(constraint, "/matchLabelKeys"), agrees);
}

TopologyRule RuleOfSpread(const Json& pod, const Json& constraint, const std::vector<Json>& nodes,
                          const std::vector<Json>& neighbours) {
  std::map<std::string, std::set<std::string>> pods_by_node;  // two queries can find the same pod
  for (const Json& other : neighbours) {
    if (FullNameOf(other) == FullNameOf(pod) || IsTerminating(other) || !IsSpreadWith(pod, constraint, other)) continue;
    pods_by_node[NodeOf(other)].insert(FullNameOf(other));
  }
  TopologyRule rule{.kind = kOnlyIn, .key = TextAt(constraint, "/topologyKey")};
  std::map<std::string, size_t> counts;
  for (const Json& node : nodes) {
    if (!CountsForSpread(pod, constraint, node)) continue;
    counts[TextAt(LabelsOf(node).at(rule.key), "")] += pods_by_node[NameOf(node)].size();
  }
  const bool has_too_few = counts.empty() || counts.size() < constraint.value("minDomains", size_t{1});
  const size_t least =
      has_too_few ? 0 : std::ranges::min_element(counts, {}, [](const auto& each) { return each.second; })->second;
  const size_t own = IsSpreadWith(pod, constraint, pod) ? 1 : 0;
  for (const auto& [domain, count] : counts) {
    if (count + own <= least + constraint.value("maxSkew", size_t{1})) rule.domains.insert(domain);
  }
  return rule;
}

}  // namespace

bool TopologyRule::Allows(const Json& node) const {
  const Json& labels = LabelsOf(node);
  return (labels.contains(key) && domains.contains(TextAt(labels.at(key), ""))) == (kind == kOnlyIn);
}

std::set<std::string> QueriesForNeighbours(const Json& pod) {
  std::set<std::string> queries;
  for (const char* terms : {kAffinity, kAntiAffinity}) {
    for (const Json& term : At(pod, terms)) queries.insert(QueryOf(At(term, "/labelSelector")));
  }
  for (const Json& constraint : At(pod, kSpread)) {
    if (IsBinding(constraint)) queries.insert(QueryOf(At(constraint, "/labelSelector")));
  }
  return queries;
}

std::vector<TopologyRule> TopologyRulesOf(const Json& pod, const std::vector<Json>& nodes,
                                          const std::vector<Json>& neighbours) {
  std::vector<TopologyRule> rules;
  for (const Json& term : At(pod, kAffinity)) rules.push_back(RuleOfTerm(pod, term, kOnlyIn, nodes, neighbours));
  for (const Json& term : At(pod, kAntiAffinity)) rules.push_back(RuleOfTerm(pod, term, kNotIn, nodes, neighbours));
  for (const Json& constraint : At(pod, kSpread)) {
    if (IsBinding(constraint)) rules.push_back(RuleOfSpread(pod, constraint, nodes, neighbours));
  }
  return rules;
}

}  // namespace picket::csi
