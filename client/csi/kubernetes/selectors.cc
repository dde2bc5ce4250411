#include "client/csi/kubernetes/selectors.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstdint>
#include <vector>

#include "common/base/number.h"

namespace picket::csi {
namespace {

constexpr const char* kNodeAffinity = "/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution";

bool MeetsAll(const Json& labels, const Json& requirements) {
  return AllOf(requirements, [&labels](const Json& requirement) {
    const std::string test = TextAt(requirement, "/operator");
    const auto label = labels.find(TextAt(requirement, "/key"));
    if (label == labels.end()) return test == "NotIn" || test == "DoesNotExist";
    if (test == "In" || test == "NotIn") return Holds(At(requirement, "/values"), *label) == (test == "In");
    if (test != "Gt" && test != "Lt") return test == "Exists";
    const auto value = ParseNumber<int64_t>(TextAt(*label, ""));
    const auto bound = ParseNumber<int64_t>(TextAt(requirement, "/values/0"));
    return value && bound && (test == "Gt" ? *value > *bound : *value < *bound);
  });
}

bool HasAll(const Json& labels, const Json& wanted) {
  for (const auto& [key, value] : wanted.items()) {
    if (!labels.contains(key) || labels.at(key) != value) return false;
  }
  return true;
}

}  // namespace

bool Selects(const Json& selector, const Json& labels) {
  return !selector.is_null() && HasAll(labels, At(selector, "/matchLabels")) &&
         MeetsAll(labels, At(selector, "/matchExpressions"));
}

std::string QueryOf(const Json& selector) {
  std::vector<std::string> parts;
  for (const auto& [key, value] : At(selector, "/matchLabels").items()) parts.push_back(key + "=" + TextAt(value, ""));
  for (const Json& requirement : At(selector, "/matchExpressions")) {
    if (TextAt(requirement, "/operator") != "In") continue;
    std::vector<std::string> values;
    for (const Json& value : At(requirement, "/values")) values.push_back(TextAt(value, ""));
    parts.push_back(fmt::format("{} in ({})", TextAt(requirement, "/key"), fmt::join(values, ",")));
  }
  return fmt::format("{}", fmt::join(parts, ","));
}

bool Admits(const Json& selector, const Json& node) {
  return selector.is_null() || AnyOf(At(selector, "/nodeSelectorTerms"), [&node](const Json& term) {
           const Json& labels = At(term, "/matchExpressions");
           const Json& fields = At(term, "/matchFields");
           return !(labels.empty() && fields.empty()) && MeetsAll(At(node, "/metadata/labels"), labels) &&
                  MeetsAll({{"metadata.name", NameOf(node)}}, fields);
         });
}

bool SelectsNode(const Json& pod, const Json& node) {
  return HasAll(At(node, "/metadata/labels"), At(pod, "/spec/nodeSelector")) && Admits(At(pod, kNodeAffinity), node);
}

}  // namespace picket::csi
