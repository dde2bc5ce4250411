#include "master/metadata/namespace/upload_prefixes.h"

#include <string>
#include <vector>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/directory_settings.h"
#include "master/metadata/namespace/upload_directories.h"

namespace picket {
namespace {

constexpr size_t kPrefixPageEntries = 8;  // the first object ends the search
constexpr int kMaxPrefixPages = 512;

Result<bool> IsPlainPrefix(const Namespace& names, const Entry& entry, const Entry& parent) {
  if (!entry.inode.implicit() || entry.inode.relied_on()) return false;
  const auto has_settings = HasOwnSettings(names, entry, parent);
  if (!has_settings) return Fail(has_settings.error());
  return !*has_settings;
}

}  // namespace

Result<bool> HasOnlyUploadPrefixes(const Namespace& names, const proto::Caller& caller, const Entry& directory) {
  if (!directory.inode.implicit() || CheckEmptying(names, caller, directory) || PICKET_MUTANT(s3_upload_prefixes)) {
    return false;
  }
  std::vector<std::pair<Entry, std::string>> pending{{directory, ""}};
  for (int pages = 0; !pending.empty() && pages < kMaxPrefixPages; ++pages) {
    const auto [parent, after] = std::move(pending.back());
    pending.pop_back();
    if (!CheckListing(names, caller, parent)) return false;
    auto page = names.List(parent.id, after, kPrefixPageEntries);
    if (!page) return Fail(page.error());
    if (page->size() == kPrefixPageEntries) pending.emplace_back(parent, page->back().inode.name());
    for (Entry& entry : *page) {
      if (IsUploadDirectory(entry)) continue;
      if (auto plain = IsPlainPrefix(names, entry, parent); !plain || !*plain) return plain;
      pending.emplace_back(std::move(entry), "");
    }
  }
  return pending.empty();
}

}  // namespace picket
