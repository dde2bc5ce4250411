#include "client/cli/engine/sync/obsolete.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/cli/shell/remote_path.h"
#include "common/base/mutation.h"

namespace picket::cli {

ObsoleteFinder::ObsoleteFinder(Context& context, ListTree list, const Filter& filter,
                               std::optional<uint64_t> max_delete, bool count)
    : context_(context),
      list_(std::move(list)),
      filter_(filter),
      selective_(!filter.empty() || max_delete.has_value()),
      count_(count),
      allowance_(max_delete.value_or(UINT64_MAX)) {}

ObsoleteFinder::Found ObsoleteFinder::Find(const TreeEntry& entry, const std::string& name) {
  Found found;
  if (const auto counts = Examine(entry, name, /*replaced=*/false, &found)) found.trees.push_back({entry, *counts});
  return found;
}

std::optional<ObsoleteTree> ObsoleteFinder::FindReplaced(const TreeEntry& entry, const std::string& name) {
  Found parts;
  const uint64_t allowance = allowance_;
  const auto counts = Examine(entry, name, /*replaced=*/true, &parts);
  if (counts) return ObsoleteTree{entry, *counts};
  allowance_ = allowance;
  return std::nullopt;
}

std::optional<TypeCounts> ObsoleteFinder::Examine(const TreeEntry& entry, const std::string& name, bool replaced,
                                                  Found* found) {
  const PlannedItem& item = entry.item;
  if (!replaced && filter_.Excludes(name, item.directory) && !PICKET_MUTANT(sync_protects_excluded)) {
    ++protected_;
    return std::nullopt;
  }
  client::Result<std::vector<TreeEntry>> entries;
  if (item.directory && (selective_ || count_)) entries = list_(item.source);
  if (selective_ && (!entries || entry.error)) {
    context_.Fail(item.source, entries ? *entry.error : entries.error());
    ++protected_;
    return std::nullopt;
  }
  if (!entries) entries.emplace();

  const auto position = std::ssize(found->directories);
  const uint64_t protected_before = protected_;
  std::vector<ObsoleteTree> parts;
  TypeCounts counts;
  for (const TreeEntry& below : *entries) {
    const auto part = Examine(below, JoinPath(name, BaseName(below.item.source)), /*replaced=*/false, found);
    if (!part) continue;
    parts.push_back({below, *part});
    counts.Add(*part);
  }
  const bool emptied = parts.size() == entries->size();
  if (emptied && replaced) return counts;
  if (emptied && allowance_ > 0) {
    --allowance_;
    counts.Add(item);
    return counts;
  }
  if (!replaced && protected_ == protected_before) ++skipped_;
  if (!parts.empty()) found->directories.insert(found->directories.begin() + position, item);
  std::ranges::move(parts, std::back_inserter(found->trees));
  return std::nullopt;
}

}  // namespace picket::cli
