#include "client/csi/kubernetes/placement.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <map>
#include <set>

#include "client/csi/kubernetes/pods.h"
#include "client/csi/kubernetes/selectors.h"
#include "client/csi/kubernetes/topology.h"

namespace picket::csi {
namespace {

bool ToleratesTaints(const Json& pod, const Json& node) {
  const Json cordon = {{"key", "node.kubernetes.io/unschedulable"}, {"effect", "NoSchedule"}};
  if (At(node, "/spec/unschedulable") == true && TolerationOf(pod, cordon) == nullptr) return false;
  return AllOf(At(node, "/spec/taints"), [&](const Json& taint) {
    const std::string key = TextAt(taint, "/key");
    // A silent node is judged as it was before Kubernetes tainted it for its state.
    const bool is_for_state =
        key.starts_with("node.kubernetes.io/") || key.starts_with("node.cloudprovider.kubernetes.io/");
    return TextAt(taint, "/effect") == "PreferNoSchedule" || (is_for_state && IsSilent(node)) ||
           TolerationOf(pod, taint) != nullptr;
  });
}

// In thousandths, so that sums of CPUs are exact. The forms are those of the API server: 500m, 2Gi, 12e6.
double QuantityOf(const Json& quantity) {
  const std::string text = TextAt(quantity, "");
  double number = 0;
  const std::string_view suffix(std::from_chars(text.data(), text.data() + text.size(), number).ptr);
  if (suffix.ends_with('i')) {
    number *= std::pow(1024.0, static_cast<double>(std::string_view("KMGTPE").find(suffix[0]) + 1));
  } else if (!suffix.empty()) {
    number *= std::pow(1000.0, static_cast<double>(std::string_view("num kMGTPE").find(suffix[0])) - 3);
  }
  return std::round(number * 1000);
}

// A lower bound of what the scheduler reserves.
std::map<std::string, double> RequestsOf(const Json& pod) {
  std::map<std::string, double> requests;
  for (const Json& container : At(pod, "/spec/containers")) {
    for (const auto& [name, amount] : At(container, "/resources/requests").items()) {
      requests[name] += QuantityOf(amount);
    }
  }
  const auto raise_to = [&requests](const Json& part) {
    for (const auto& [name, amount] : At(part, "/resources/requests").items()) {
      requests[name] = std::max(requests[name], QuantityOf(amount));
    }
  };
  for (const Json& container : At(pod, "/spec/initContainers")) raise_to(container);
  raise_to(At(pod, "/spec"));
  return requests;
}

bool IsLargeEnough(const Json& node, const std::map<std::string, double>& requests) {
  const Json& size = At(node, "/status/allocatable");
  return size.empty() || std::ranges::all_of(requests, [&size](const auto& request) {
           return request.second <= QuantityOf(size.value(request.first, Json()));
         });
}

}  // namespace

const Json& ReadinessOf(const Json& node) {
  static const Json kNone;
  for (const Json& condition : At(node, "/status/conditions")) {
    if (TextAt(condition, "/type") == "Ready") return condition;
  }
  return kNone;
}

bool IsSilent(const Json& node) { return TextAt(ReadinessOf(node), "/status") == "Unknown"; }

OtherNodes CountOtherNodes(const Json& pod, const std::vector<const Json*>& volumes, const std::string& driver,
                           const Surroundings& around) {
  std::set<std::string> with_driver;
  for (const Json& node : around.csi_nodes) {
    const auto is_ours = [&driver](const Json& entry) { return TextAt(entry, "/name") == driver; };
    if (AnyOf(At(node, "/spec/drivers"), is_ours)) with_driver.insert(NameOf(node));
  }
  const auto requests = RequestsOf(pod);
  const std::vector<TopologyRule> rules = TopologyRulesOf(pod, around.nodes, around.neighbours);
  OtherNodes count;
  for (const Json& node : around.nodes) {
    const auto reaches = [&node](const Json* volume) {
      return Admits(At(*volume, "/spec/nodeAffinity/required"), node);
    };
    const auto allows = [&node](const TopologyRule& rule) { return rule.Allows(node); };
    const bool suits = NameOf(node) != TextAt(pod, "/spec/nodeName") &&
                       (around.csi_nodes.empty() || with_driver.contains(NameOf(node))) && ToleratesTaints(pod, node) &&
                       SelectsNode(pod, node) && std::ranges::all_of(volumes, reaches) &&
                       IsLargeEnough(node, requests) && std::ranges::all_of(rules, allows);
    if (suits && IsSilent(node)) ++count.silent;
    if (suits && TextAt(ReadinessOf(node), "/status") == "True") ++count.ready;
  }
  return count;
}

}  // namespace picket::csi
