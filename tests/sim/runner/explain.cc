#include "tests/sim/runner/explain.h"

#include <fmt/format.h>

#include <algorithm>
#include <regex>
#include <set>

namespace picket::sim {
namespace {

constexpr size_t kOfTheObject = 40;
constexpr size_t kOfAll = 12;

// Ids of chunks and servers, and paths.
std::set<std::string> NamedIn(const std::string& detail) {
  static const std::regex kName("[0-9a-f]{16}|/[A-Za-z0-9_./-]+");
  std::set<std::string> names;
  for (auto it = std::sregex_iterator(detail.begin(), detail.end(), kName); it != std::sregex_iterator(); ++it) {
    names.insert(it->str());
  }
  return names;
}

}  // namespace

std::string Explain(const Plan& plan, const RunResult& result) {
  if (!result.violation) return {};
  const auto end = std::ranges::find_if(result.log, [](const std::string& line) { return line.contains(" VIOLATION "); });
  std::set<size_t> chosen;
  const std::set<std::string> names = NamedIn(result.violation->detail);
  const auto last = static_cast<size_t>(end - result.log.begin());
  for (size_t i = last; i > 0 && chosen.size() < kOfTheObject; --i) {
    const std::string& line = result.log[i - 1];
    if (std::ranges::any_of(names, [&](const std::string& name) { return line.contains(name); })) chosen.insert(i - 1);
  }
  for (size_t i = last; i > 0 && last - i < kOfAll; --i) chosen.insert(i - 1);
  // What was found afterwards on disks, too.
  for (size_t i = last; i < result.log.size(); ++i) {
    const std::string& line = result.log[i];
    if (i == last || std::ranges::any_of(names, [&](const std::string& n) { return line.contains(n); })) chosen.insert(i);
  }

  std::string text = "faults in force then, or within 30 s before:\n";
  for (const Fault& fault : plan.faults) {
    // A run's clock is a little ahead of its faults': the cluster had to start first.
    if (fault.at > result.violation->time || fault.at + fault.lasts + 30s < result.violation->time) continue;
    text += "  " + ToText(fault) + "\n";
  }
  text += "what led to it (all of it: -v --debug):\n";
  size_t before = 0;
  for (const size_t i : chosen) {
    if (i > before + 1) text += fmt::format("  … {} lines\n", i - before - 1);
    text += "  " + result.log[i] + "\n";
    before = i;
  }
  return text;
}

}  // namespace picket::sim
