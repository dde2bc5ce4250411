#include "master/metadata/namespace/snapshots/departed_entries.h"

#include "master/metadata/store/keys.h"

namespace picket {

Result<bool> DepartedEntries::Claim(const Entry& entry) {
  if (claimed_.contains(entry.id)) return false;
  auto at = names_.Get(entry.id);
  while (at && at->id != top_ && !at->inode.trashed()) at = names_.ParentOf(*at);
  if (!at && at.error().code != Code::kNotFound) return Fail(at.error());
  if (at && at->id == top_) return false;
  if (entry.is_directory() || claimed_.size() < kMaxRemembered) claimed_.insert(entry.id);
  return true;
}

Result<Namespace::Page> DepartedEntries::Page(InodeId directory, std::string_view cursor, size_t limit) const {
  limit = names_.snapshots().StepSize(limit);
  PICKET_ASSIGN(images, store_.Scan(std::string(keys::kImages) + keys::Dentry(directory, ""), cursor, limit));
  Namespace::Page page;
  page.looked = images.size();
  if (page.looked == limit) page.last = images.back().key;
  const Snapshots& snapshots = names_.snapshots();
  for (const MetaRow& image : images) {
    const std::string_view key = keys::ImageOf(image.key);
    // The newest snapshot before the change that shows the entry.
    const auto shows = [&](uint64_t from, uint64_t until) { return snapshots.Shows(key, from, until); };
    PICKET_ASSIGN(as_of, snapshots.Newest(keys::LastNumber(image.key), shows));
    if (as_of == 0) continue;
    PICKET_ASSIGN(entry, names_.Lookup(Entry{directory, {}, as_of}, keys::DentryName(key)));
    if (entry) page.entries.push_back(std::move(*entry));
  }
  return page;
}

}  // namespace picket
