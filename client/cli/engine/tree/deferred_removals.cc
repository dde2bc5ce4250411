#include "client/cli/engine/tree/deferred_removals.h"

#include <fmt/format.h>

#include <algorithm>
#include <random>

#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket::cli {
namespace {

constexpr std::string_view kReplacementPrefix = ".picket-sync-";
constexpr size_t kRunDigits = 8;

std::string ReplacementStart(std::string_view run) {
  return fmt::format("{}{}{:08x}-", kReplacementPrefix, run, Crc32c(run));
}

}  // namespace

bool IsReplacementName(std::string_view name) {
  return name.starts_with(kReplacementPrefix) &&
         name.starts_with(ReplacementStart(name.substr(kReplacementPrefix.size(), kRunDigits)));
}

DeferredRemovals::DeferredRemovals(Context& context)
    : context_(context), marker_("/" + ReplacementStart(fmt::format("{:0{}x}", std::random_device{}(), kRunDigits))) {}

void DeferredRemovals::Add(const std::string& path, uint64_t identity) { removals_.push_back({path, identity}); }

std::string DeferredRemovals::AddReplaced(const std::string& path, uint64_t identity) {
  if (!deferral_) deferral_.emplace();
  std::string temporary = fmt::format("{}{}{}", path.substr(0, path.rfind('/')), marker_, removals_.size());
  removals_.push_back({path, identity, temporary});
  return temporary;
}

std::vector<std::string> DeferredRemovals::Run(const RemovalSteps& steps) {
  const bool copied_all = !context_.HasFailed() || PICKET_MUTANT(sync_deletes_after_success);
  if (!copied_all && !removals_.empty()) {
    context_.Warn("", "nothing was deleted, because of the errors above; correct them and run it again");
  }
  bool available = true;
  const auto succeeded = [&](const std::string& path, const client::Result<>& result) {
    if (result) return true;
    context_.Fail(path, result.error());
    available = !IsHopeless(result.error());
    return false;
  };
  std::vector<std::string> removed;
  for (const auto& [path, identity, replacement] : removals_) {
    if (!available) break;
    if (copied_all && !Interrupted() && succeeded(path, steps.remove(path, identity))) {
      context_.Succeed();
      removed.push_back(path);
      if (replacement.empty()) continue;
      renamed_[replacement] = succeeded(replacement, steps.rename(replacement, path)) ? path : replacement;
    } else if (!replacement.empty() && available) {
      context_.Warn(path, "it was not replaced");
      succeeded(replacement, steps.discard(replacement));
    }
  }
  if (steps.end) steps.end();
  deferral_.reset();
  return removed;
}

std::optional<std::string> DeferredRemovals::FinalPath(const std::string& target) const {
  const size_t begin = target.find(marker_);
  if (begin == std::string::npos) return target;
  const size_t end = std::min(target.find('/', begin + 1), target.size());
  const auto renamed = renamed_.find(target.substr(0, end));
  if (renamed == renamed_.end()) return std::nullopt;
  return renamed->second + target.substr(end);
}

}  // namespace picket::cli
