#include "master/directory_pages.h"

#include <fmt/format.h>

#include "master/keys.h"

namespace picket {

DirectoryPages::DirectoryPages(MetaStore& store) : store_(store) {
  store_.AddLedger([this](Batch* batch) {
    for (const Batch::Row& row : batch->rows()) {
      const std::string_view key = row.key;
      if (key.starts_with(keys::kDentries)) stamps_.Forget(key.substr(0, key.size() - keys::DentryName(key).size()));
    }
  });
  store_.OnFailure([this] { stamps_.Clear(); });
}

Result<std::vector<InodeId>> DirectoryPages::Get(InodeId directory, std::string_view start_after, size_t limit) {
  PICKET_TRY(store_.CheckReadable());
  const std::string key = PageKey(directory, start_after, limit);
  const RowCache::Value* page = pages_.Find(key);
  if (page == nullptr) {
    const auto scanned = Scan(directory, start_after, limit);
    if (!scanned) return Fail(scanned.error());
    page = pages_.Put(key, *scanned);
  }
  std::vector<InodeId> entries;
  for (std::string_view ids = **page; !ids.empty(); ids.remove_prefix(sizeof(uint64_t))) {
    entries.emplace_back(LoadFixed<uint64_t>(ids.data()));
  }
  return entries;
}

std::string DirectoryPages::PageKey(InodeId directory, std::string_view start_after, size_t limit) {
  const std::string prefix = keys::Dentry(directory, "");
  const RowCache::Value* stamp = stamps_.Find(prefix);
  if (stamp == nullptr) stamp = stamps_.Put(prefix, keys::EncodeU64(++last_stamp_));
  return keys::EncodeU64(limit).append(**stamp).append(start_after);
}

Result<std::string> DirectoryPages::Scan(InodeId directory, std::string_view start_after, size_t limit) {
  std::string ids;
  record::Dentry dentry;
  bool parsed = true;
  const std::string after = keys::Dentry(directory, start_after);
  PICKET_TRY(store_.Scan(keys::Dentry(directory, ""), after, limit, [&](std::string_view, std::string_view row) {
    parsed &= dentry.ParseFromArray(row.data(), static_cast<int>(row.size()));
    PutFixed<uint64_t>(&ids, dentry.inode());
  }));
  if (!parsed) return Fail(Code::kCorrupt, fmt::format("an entry of directory {} does not parse", ToString(directory)));
  return ids;
}

}  // namespace picket
