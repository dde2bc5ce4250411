// What a walk through a tree will read, for MetaStore::Preload. Runs on the master's executor.
#pragma once

#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {

// Reads about `limit` entries and their inodes, depth first from the name after `after` on. It goes on after a miss, so
// that many rows are loaded together.
inline void TouchTree(MetaStore& store, InodeId top, std::string_view after, size_t limit) {
  constexpr size_t kPage = 128;
  std::vector<std::pair<InodeId, std::string>> pending{{top, keys::Dentry(top, after)}};
  for (size_t entries = 0; !pending.empty();) {
    const auto [directory, start] = std::move(pending.back());
    pending.pop_back();
    const auto rows = store.Scan(keys::Dentry(directory, ""), start, kPage);
    if (!rows) continue;
    if (rows->size() == kPage) pending.emplace_back(directory, rows->back().key);
    for (record::Dentry dentry; const MetaRow& row : std::views::reverse(*rows)) {
      if (!dentry.ParseFromString(row.value)) continue;
      std::ignore = store.View(keys::Inode(InodeId(dentry.inode())));
      if (dentry.type() == kDirectoryInode) pending.emplace_back(InodeId(dentry.inode()), "");
    }
    entries += rows->size();
    if (entries > limit) return;
  }
}

}  // namespace picket
