// The functions of plan.h that are about walks.
#include <fmt/format.h>

#include <map>
#include <set>
#include <utility>

#include "client/cli/engine/copy/plan.h"
#include "client/cli/shell/write_options.h"

namespace picket::cli {
namespace {

bool AnyOverlap(const std::vector<std::string>& targets) {
  std::set<std::string_view> distinct;
  for (std::string_view target : targets) {
    while (target.ends_with('/')) target.remove_suffix(1);
    if (!distinct.insert(target).second) return true;
  }
  // Each is the destination or an entry of it.
  for (const std::string_view target : distinct) {
    const size_t slash = target.rfind('/');
    if (slash != std::string_view::npos && distinct.contains(target.substr(0, slash))) return true;
  }
  return false;
}

}  // namespace

bool Sink::Skip(std::string_view object, std::string_view reason) const {
  if (context != nullptr) context->Skip(object, reason);
  return true;
}

bool Sink::Fail(std::string_view object, const client::Error& error) const {
  if (context != nullptr) context->Fail(object, error);
  return !IsHopeless(error);
}

bool IsPlainName(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && !name.contains('/') && !name.contains('\0');
}

std::string TemporaryNameFor(const std::string& path) {
  const size_t name = path.rfind('/') + 1;
  return fmt::format("{}.picket-new-{:016x}", path.substr(0, name), std::hash<std::string>()(path.substr(name)));
}

Walk WithoutCollisions(const std::vector<std::string>& targets, Walk walk) {
  if (!AnyOverlap(targets)) return walk;
  return [walk = std::move(walk)](const Sink& sink) {
    std::map<std::string, std::string> source_of;
    const auto add = [&](PlannedItem&& item) {
      if (item.directory) return sink.add(std::move(item));
      const auto [first, added] = source_of.try_emplace(item.target, item.source);
      if (added) return sink.add(std::move(item));
      if (sink.context != nullptr && first->second != item.source) {
        sink.context->Fail(
            item.source, kExitConflict,
            fmt::format("CONFLICT: not copied: {} is also the destination of {}", item.target, first->second));
      }
      return true;
    };
    return walk({sink.context, add});
  };
}

bool FitConditions(Context& context, const client::Conditions& conditions, const Walk& walk) {
  size_t items = 0;
  if (conditions.if_revision || conditions.if_version) walk({.add = [&items](PlannedItem&&) { return ++items < 2; }});
  return FitConditions(context, conditions, items);
}

}  // namespace picket::cli
