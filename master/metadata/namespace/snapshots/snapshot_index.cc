#include "master/metadata/namespace/snapshots/snapshot_index.h"

namespace picket {

void SnapshotIndex::Resize(size_t from, size_t to) {
  if (from > 0) sizes_.erase(sizes_.find(from));
  if (to > 0) sizes_.insert(to);
}

void SnapshotIndex::Add(uint64_t as_of, const record::Snapshot& snapshot) {
  Directory& directory = directories_[InodeId(snapshot.directory())];
  directory.all.insert(as_of);
  Resize(directory.all.size() - 1, directory.all.size());
  directory.by_name[snapshot.name()] = as_of;
  directory.by_file[snapshot.only()].insert(as_of);
  if (snapshot.scheduled()) directory.by_schedule[snapshot.schedule()].insert(as_of);
  if (snapshot.has_creator()) {
    ++by_creator_[snapshot.creator()];
  } else {
    without_creator_.insert(as_of);
  }
}

void SnapshotIndex::Erase(uint64_t as_of, const record::Snapshot& snapshot) {
  const auto leave = [as_of](auto& groups, const std::string& key) {
    Revisions& group = groups[key];
    group.erase(as_of);
    if (group.empty()) groups.erase(key);
  };
  const InodeId id(snapshot.directory());
  Directory& directory = directories_.at(id);
  directory.all.erase(as_of);
  Resize(directory.all.size() + 1, directory.all.size());
  // While failed batches are undone, another snapshot may have the name already.
  const auto named = directory.by_name.find(snapshot.name());
  if (named != directory.by_name.end() && named->second == as_of) directory.by_name.erase(named);
  leave(directory.by_file, snapshot.only());
  if (snapshot.scheduled()) leave(directory.by_schedule, snapshot.schedule());
  if (directory.all.empty()) directories_.erase(id);
  if (without_creator_.erase(as_of) == 0 && --by_creator_[snapshot.creator()] == 0) {
    by_creator_.erase(snapshot.creator());
  }
}

const SnapshotIndex::Directory& SnapshotIndex::Of(InodeId directory) const {
  static const Directory none;
  const auto found = directories_.find(directory);
  return found == directories_.end() ? none : found->second;
}

const SnapshotIndex::Revisions& SnapshotIndex::In(const std::map<std::string, Revisions, std::less<>>& groups,
                                                  std::string_view key) {
  static const Revisions none;
  const auto found = groups.find(key);
  return found == groups.end() ? none : found->second;
}

bool SnapshotIndex::AnyShows(InodeId directory, std::string_view entry, uint64_t from, uint64_t until) const {
  const auto any = [from, until](const Revisions& revisions) {
    const auto first = revisions.lower_bound(from);
    return first != revisions.end() && *first < until;
  };
  const Directory& own = Of(directory);
  return any(own.all) && (entry.empty() || any(In(own.by_file, "")) || any(In(own.by_file, entry)));
}

size_t SnapshotIndex::CountOf(const std::string& creator) const {
  const auto found = by_creator_.find(creator);
  return found == by_creator_.end() ? 0 : found->second;
}

}  // namespace picket
