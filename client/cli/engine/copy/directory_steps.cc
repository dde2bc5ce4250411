#include "client/cli/engine/copy/directory_steps.h"

#include <map>
#include <mutex>
#include <ranges>
#include <tuple>
#include <utility>

#include "client/cli/shell/interrupt.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

constexpr uint32_t kOwnerRights = 0700;

// Runs on the thread of the walk, except that several threads may call Finish while the walk waits.
class TargetDirectories {
 public:
  TargetDirectories(Context& context, DirectoryAccess access, std::shared_ptr<Preserver> preserver)
      : context_(context), access_(std::move(access)), preserver_(std::move(preserver)), rules_(preserver_->rules()) {}

  std::vector<client::Result<>> Make(const Items& directories) {
    std::map<uint32_t, std::vector<size_t>> by_mode;
    for (size_t i = 0; i < directories.size(); ++i) {
      by_mode[rules_.preserved.mode ? kOwnerRights : preserver_->NewMode(access_.model(*directories[i]))].push_back(i);
    }
    std::vector<client::Result<>> results(directories.size());
    for (const auto& [mode, indices] : by_mode) {
      std::vector<std::string> paths;
      paths.reserve(indices.size());
      for (const size_t i : indices) paths.push_back(directories[i]->target);
      const uint32_t added = kOwnerRights & ~mode;
      if (added != 0) DeferSignals();
      const auto made = access_.make(paths, mode | added);
      for (size_t k = 0; k < made.size(); ++k) {
        if (!made[k]) {
          results[indices[k]] = std::unexpected(made[k].error());
        } else if (!*made[k]) {
          Enter(*directories[indices[k]]);
        } else if (added != 0) {
          added_rights_[paths[k]] = added;
        }
      }
    }
    return results;
  }

  // Prepares a directory that exists. What fails here fails again, and is reported, when it is filled or finished.
  void Enter(const PlannedItem& item) {
    if (!rules_.mirror && !rules_.preserved.mode) return;
    const auto narrowed = [&](const Attributes& now) {
      return rules_.preserved.mode ? (now.mode & (item.mode | 07000)) | (item.mode & kStickyBit) : now.mode;
    };
    const auto new_group = [&](const Attributes& now) {
      return rules_.preserved.owner && !item.group.empty() && item.group != now.group;
    };
    if (const auto& now = item.existing; now && (narrowed(*now) | kOwnerRights) == now->mode && !new_group(*now))
      return;
    const auto target = access_.open(item.target);
    if (!target) return;
    const Attributes& now = (*target)->initial;
    const uint32_t added = now.owner == access_.user ? kOwnerRights & ~narrowed(now) : 0;
    if (added != 0) DeferSignals();
    const uint32_t mode = narrowed(now) | added;
    if (mode != now.mode && !(*target)->SetMode(mode)) return;
    if (added != 0) added_rights_[item.target] = added;
    if (new_group(now)) std::ignore = (*target)->SetGroup(item.group);
  }

  client::Result<> Finish(const PlannedItem& item) {
    const auto path = FinalPath(item.target);
    if (!path) return {};
    PICKET_ASSIGN(target, access_.open(*path));
    if (rules_.preserved.mode) {
      const std::lock_guard lock(finishing_);
      added_rights_.erase(item.target);
    }
    return preserver_->Apply(*target, *path, item.attributes());
  }

  void RemoveAddedRights() {
    for (const auto& [directory, added] : added_rights_ | std::views::reverse) {
      const auto path = FinalPath(directory);
      if (!path) continue;
      const auto target = access_.open(*path);
      const auto set = target ? (*target)->SetMode((*target)->initial.mode & ~added) : std::unexpected(target.error());
      if (set) continue;
      context_.Fail(*path, set.error());
      if (IsHopeless(set.error())) break;
    }
    deferral_.reset();
  }

 private:
  std::optional<std::string> FinalPath(const std::string& target) const {
    return rules_.final_path ? rules_.final_path(target) : target;
  }
  void DeferSignals() {
    if (!deferral_) deferral_.emplace();
  }

  Context& context_;
  const DirectoryAccess access_;
  const std::shared_ptr<Preserver> preserver_;
  const CopyRules& rules_;
  std::map<std::string, uint32_t> added_rights_;  // which the owner has only during the copy
  std::mutex finishing_;
  std::optional<Deferral> deferral_;
};

}  // namespace

PlanSteps DirectorySteps(Context& context, DirectoryAccess access, const std::shared_ptr<Preserver>& preserver) {
  const auto directories = std::make_shared<TargetDirectories>(context, std::move(access), preserver);
  PlanSteps steps;
  steps.make_directories = [directories](const Items& items) { return directories->Make(items); };
  steps.enter_directory = [directories](const PlannedItem& item) { directories->Enter(item); };
  const CopyRules& rules = preserver->rules();
  // Without -p, sync keeps only the times of files.
  if (rules.preserved.mode || rules.preserved.owner || (rules.preserved.time && !rules.mirror)) {
    steps.finish_directory = [directories](const PlannedItem& item) { return directories->Finish(item); };
  }
  steps.end = [directories] { directories->RemoveAddedRights(); };
  return steps;
}

}  // namespace picket::cli
