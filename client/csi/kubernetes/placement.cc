#include "client/csi/kubernetes/placement.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "client/csi/kubernetes/pods.h"

namespace picket::csi {
namespace {

constexpr const char* kAntiAffinity = "/spec/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution";
constexpr const char* kNodeAffinity = "/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution";

std::optional<int64_t> IntegerIn(const std::string& text) {
  int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(value) : std::nullopt;
}

bool MeetsAll(const Json& labels, const Json& requirements) {
  return AllOf(requirements, [&labels](const Json& requirement) {
    const std::string test = TextAt(requirement, "/operator");
    const auto label = labels.find(TextAt(requirement, "/key"));
    if (label == labels.end()) return test == "NotIn" || test == "DoesNotExist";
    if (test == "In" || test == "NotIn") return Holds(At(requirement, "/values"), *label) == (test == "In");
    if (test != "Gt" && test != "Lt") return test == "Exists";
    const auto value = IntegerIn(TextAt(*label, ""));
    const auto bound = IntegerIn(TextAt(requirement, "/values/0"));
    return value && bound && (test == "Gt" ? *value > *bound : *value < *bound);
  });
}

bool HasAll(const Json& labels, const Json& wanted) {
  for (const auto& [key, value] : wanted.items()) {
    if (!labels.contains(key) || labels.at(key) != value) return false;
  }
  return true;
}

// A missing label selector selects nothing, and an empty one everything.
bool Selects(const Json& selector, const Json& labels) {
  return !selector.is_null() && HasAll(labels, At(selector, "/matchLabels")) &&
         MeetsAll(labels, At(selector, "/matchExpressions"));
}

// A missing node selector admits every node, and an empty term none.
bool Admits(const Json& selector, const Json& node) {
  return selector.is_null() || AnyOf(At(selector, "/nodeSelectorTerms"), [&node](const Json& term) {
           const Json& labels = At(term, "/matchExpressions");
           const Json& fields = At(term, "/matchFields");
           return !(labels.empty() && fields.empty()) && MeetsAll(At(node, "/metadata/labels"), labels) &&
                  MeetsAll({{"metadata.name", NameOf(node)}}, fields);
         });
}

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

// Of a namespace's labels, only the one with its name is known.
bool IsRival(const Json& pod, const Json& term, const Json& other) {
  const std::string space = TextAt(other, "/metadata/namespace");
  const Json& named = At(term, "/namespaces");
  const Json& selected = At(term, "/namespaceSelector");
  const bool is_in_scope = named.empty() && selected.is_null()
                               ? space == TextAt(pod, "/metadata/namespace")
                               : Holds(named, space) || Selects(selected, {{"kubernetes.io/metadata.name", space}});
  return is_in_scope && FullNameOf(other) != FullNameOf(pod) &&
         Selects(At(term, "/labelSelector"), At(other, "/metadata/labels"));
}

// The labels, as key and value, of the places that the pod's anti-affinity rules out.
std::set<std::pair<std::string, std::string>> PlacesOfRivals(const Json& pod, const Surroundings& around) {
  std::set<std::pair<std::string, std::string>> places;
  for (const Json& term : At(pod, kAntiAffinity)) {
    std::set<std::string> taken;
    for (const Json& other : around.rivals) {
      if (IsRival(pod, term, other)) taken.insert(TextAt(other, "/spec/nodeName"));
    }
    const std::string key = TextAt(term, "/topologyKey");
    for (const Json& node : around.nodes) {
      const Json& labels = At(node, "/metadata/labels");
      if (taken.contains(NameOf(node)) && labels.contains(key)) places.emplace(key, TextAt(labels.at(key), ""));
    }
  }
  return places;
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

std::set<std::string> SelectorsOfRivals(const Json& pod) {
  std::set<std::string> selectors;
  for (const Json& term : At(pod, kAntiAffinity)) {
    std::vector<std::string> parts;
    for (const auto& [key, value] : At(term, "/labelSelector/matchLabels").items()) {
      parts.push_back(key + "=" + TextAt(value, ""));
    }
    for (const Json& requirement : At(term, "/labelSelector/matchExpressions")) {
      std::vector<std::string> values;
      for (const Json& value : At(requirement, "/values")) values.push_back(TextAt(value, ""));
      if (TextAt(requirement, "/operator") != "In") continue;
      parts.push_back(fmt::format("{} in ({})", TextAt(requirement, "/key"), fmt::join(values, ",")));
    }
    selectors.insert(fmt::format("{}", fmt::join(parts, ",")));
  }
  return selectors;
}

OtherNodes CountOtherNodes(const Json& pod, const std::vector<const Json*>& volumes, const std::string& driver,
                           const Surroundings& around) {
  std::set<std::string> with_driver;
  for (const Json& node : around.csi_nodes) {
    const auto is_ours = [&driver](const Json& entry) { return TextAt(entry, "/name") == driver; };
    if (AnyOf(At(node, "/spec/drivers"), is_ours)) with_driver.insert(NameOf(node));
  }
  const auto requests = RequestsOf(pod);
  const auto taken = PlacesOfRivals(pod, around);
  OtherNodes count;
  for (const Json& node : around.nodes) {
    const Json& labels = At(node, "/metadata/labels");
    const auto reaches = [&node](const Json* volume) {
      return Admits(At(*volume, "/spec/nodeAffinity/required"), node);
    };
    const auto is_in = [&labels](const auto& place) {
      return labels.contains(place.first) && labels.at(place.first) == place.second;
    };
    const bool suits = NameOf(node) != TextAt(pod, "/spec/nodeName") &&
                       (around.csi_nodes.empty() || with_driver.contains(NameOf(node))) && ToleratesTaints(pod, node) &&
                       HasAll(labels, At(pod, "/spec/nodeSelector")) && Admits(At(pod, kNodeAffinity), node) &&
                       std::ranges::all_of(volumes, reaches) && IsLargeEnough(node, requests) &&
                       std::ranges::none_of(taken, is_in);
    if (suits && IsSilent(node)) ++count.silent;
    if (suits && TextAt(ReadinessOf(node), "/status") == "True") ++count.ready;
  }
  return count;
}

}  // namespace picket::csi
