#include "client/csi/kubernetes/node_watch.h"

#include <utility>

namespace picket::csi {
namespace {

constexpr const char* kLeasesPath = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
constexpr Nanos kTwoRenewals = 20s;
constexpr const char* kDeleted = "deleted";

}  // namespace

Status NodeWatch::Follow(const std::set<std::string>& nodes) {
  std::erase_if(nodes_, [&nodes](const auto& entry) { return !nodes.contains(entry.first); });
  for (const std::string& name : nodes) nodes_.try_emplace(name);
  if (nodes_.empty()) return {};
  return api_.List(kLeasesPath, {}, [this](const Json& lease) {
    const auto found = nodes_.find(NameOf(lease));
    if (found == nodes_.end()) return;
    Watched& node = found->second;
    const std::string before = std::exchange(node.renewal, TextAt(lease, "/spec/renewTime"));
    if (!before.empty() && before != node.renewal) node.alive_until = Clock::now() + kTwoRenewals;
  });
}

Result<bool> NodeWatch::Look() {
  std::map<std::string, std::string> outages;  // all are read first, so that a failure hides no change
  for (const auto& [name, node] : nodes_) {
    if (Clock::now() < node.alive_until) continue;
    PICKET_ASSIGN(outage, ReadOutage(name));
    outages[name] = std::move(outage);
  }
  bool changed = false;
  for (auto& [name, node] : nodes_) {
    const std::string& outage = outages[name];
    if (outage == node.outage) continue;
    // The deletion of a silent node continues its absence.
    if (node.outage.empty() || outage != kDeleted) node.lost_at = node.disturbed_at = Clock::now();
    node.outage = outage;
    changed = true;
  }
  return changed;
}

Result<bool> NodeWatch::IsStillLost(const std::string& node) {
  PICKET_ASSIGN(outage, ReadOutage(node));
  return outage == kDeleted || outage == OutageOf(node);
}

void NodeWatch::Disturb(const std::string& node) { nodes_.at(node).disturbed_at = Clock::now(); }

std::map<std::string, Absence> NodeWatch::Absences() const {
  const Clock::time_point now = Clock::now();
  std::map<std::string, Absence> absences;
  for (const auto& [name, node] : nodes_) {
    if (!node.outage.empty()) absences[name] = {.total = now - node.lost_at, .undisturbed = now - node.disturbed_at};
  }
  return absences;
}

bool NodeWatch::IsDeleted(const std::string& node) const { return OutageOf(node) == kDeleted; }

// With the time of the transition, a node that has reported between two looks begins a new outage.
Result<std::string> NodeWatch::ReadOutage(const std::string& node) {
  PICKET_ASSIGN(found, api_.Find(PathOfNode(node)));
  if (found.is_null()) return kDeleted;
  if (!IsSilent(found)) return "";
  return TextAt(found, "/metadata/uid") + " " + TextAt(ReadinessOf(found), "/lastTransitionTime");
}

}  // namespace picket::csi
