#include "client/cli/engine/tree/local_tree.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "client/cli/engine/copy/accounts.h"
#include "client/cli/engine/copy/local_acl.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

class LocalWalker {
 public:
  LocalWalker(const LocalWalkOptions& options, const Sink& sink) : options_(options), sink_(sink) {}

  bool Visit(const std::string& source, const std::string& target) {
    const auto status = StatLocal(source, options_.follow);
    if (!status) return sink_.Fail(source, status.error());
    if (status->type == LocalStatus::Type::kSpecial) return sink_.Skip(source, status->type_name);
    if (status->type == LocalStatus::Type::kSymlink && !options_.links) {
      return sink_.Skip(source, options_.may_follow ? "a symbolic link; -L follows it" : "a symbolic link");
    }
    PlannedItem item = ItemOf(*status, source, target, options_.owners);
    if (!IsSpecial(item.special)) item.mode = ModeWithoutLocalAcl(source, item.mode);
    item.replication = options_.replication;
    item.no_follow = !options_.follow;
    if (!item.directory) return sink_.add(std::move(item));
    if (open_.contains(status->identity)) return sink_.Skip(source, "a symbolic link to a directory around it");
    const auto names = ListLocal(source);
    if (!names) return sink_.Fail(source, names.error());
    open_.insert(status->identity);
    const auto visit = [&](const std::string& name) { return Visit(JoinPath(source, name), JoinPath(target, name)); };
    const bool go_on = sink_.add(std::move(item)) && std::ranges::all_of(*names, visit);
    open_.erase(status->identity);
    return go_on;
  }

 private:
  const LocalWalkOptions& options_;
  const Sink& sink_;
  std::set<std::pair<dev_t, ino_t>> open_;  // the directories that the walk is in
};

}  // namespace

PlannedItem ItemOf(const LocalStatus& status, std::string source, std::string target, bool owners) {
  PlannedItem item{std::move(source), std::move(target), status.length, status.mode, status.mtime_ns};
  item.directory = status.type == LocalStatus::Type::kDirectory;
  item.special = status.special;
  if (IsSpecial(item.special)) item.length = 0;
  if (owners) {
    item.owner = LocalUserName(status.owner);
    item.group = LocalGroupName(status.group);
  }
  return item;
}

Walk LocalWalk(std::vector<LocalRoot> roots, const LocalWalkOptions& options) {
  const auto targets = std::ranges::to<std::vector>(std::views::transform(roots, &LocalRoot::target));
  return WithoutCollisions(targets, [roots = std::move(roots), options](const Sink& sink) {
    LocalWalker walker(options, sink);
    return std::ranges::all_of(roots, [&](const LocalRoot& root) { return walker.Visit(root.source, root.target); });
  });
}

}  // namespace picket::cli
