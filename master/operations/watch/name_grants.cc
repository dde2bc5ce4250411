#include "master/operations/watch/name_grants.h"

#include <utility>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

bool IsInOwnVolume(const proto::Caller& caller, const Entry& directory) {
  return caller.volume() == 0 || directory.inode.volume() == caller.volume() || PICKET_MUTANT(name_in_volume);
}

}  // namespace

bool NameGrants::MayHavePromisesIn(const proto::Caller& caller, const Entry& directory) const {
  if (!directory.is_directory() || directory.as_of != kNow || directory.snapshots) return false;
  const bool may_search = IsSuperuser(names_.superusers(), caller) || Allows(directory.inode, caller, kMayEnter);
  return (may_search || PICKET_MUTANT(name_needs_search)) && IsInOwnVolume(caller, directory);
}

proto::Promises NameGrants::ForName(NameLeases::Holder& holder, const proto::Caller& caller, const Name& name,
                                    bool is_directory, bool needed) {
  proto::Promises promises;
  promises.set_entries(leases_.PromiseEntries(holder, name.directory));
  if (!is_directory && promises.entries() && !needed) return promises;
  const bool granted =
      leases_.PromiseName(holder, name.directory, name.name, is_directory, caller.name_holder().period(), needed);
  promises.set_directory_names(granted && is_directory);
  promises.set_file_names(granted && !is_directory);
  return promises;
}

proto::Promises NameGrants::ForLookup(const proto::Caller& caller, const Resolved& at) {
  const auto holder = leases_.Find(caller.name_holder().id());
  const Path::Anchor& anchor = at.path.anchor();
  if (!holder || anchor.inode == 0 || at.path.IsInSnapshot()) return {};
  const size_t names = at.path.names().size() - anchor.depth;
  if (names > 1) return {};
  const auto directory = names_.Get(InodeId(anchor.inode));
  if (!directory || !MayHavePromisesIn(caller, *directory)) return {};
  if (names == 0) {
    proto::Promises promises;
    promises.set_entries(leases_.PromiseEntries(*holder, directory->id));
    return promises;
  }
  const Name name{directory->id, std::string(at.path.name())};
  const auto entry =
      names_.store().GetAs<record::Dentry>(keys::Dentry(name.directory, name.name)).value_or(std::nullopt);
  if (!entry) return {};
  return ForName(*holder, caller, name, entry->type() == kDirectoryInode, /*needed=*/false);
}

proto::Promises NameGrants::ForListing(const proto::Caller& caller, const Entry& directory, std::string_view page) {
  const auto holder = leases_.Find(caller.name_holder().id());
  proto::Promises promises;
  if (!holder || !MayHavePromisesIn(caller, directory)) return promises;
  promises.set_entries(leases_.PromiseEntries(*holder, directory.id));
  proto::ListResponse listed;
  if (!listed.ParseFromArray(page.data(), static_cast<int>(page.size()))) return promises;
  promises.set_directory_names(true);
  promises.set_file_names(!promises.entries() && !caller.name_holder().without_brief());
  for (const proto::FileStatus& entry : listed.entries()) {
    const bool is_directory = entry.type() == proto::DIRECTORY;
    if (!(is_directory ? promises.directory_names() : promises.file_names())) continue;
    if (leases_.PromiseName(*holder, directory.id, entry.name(), is_directory, caller.name_holder().period())) continue;
    is_directory ? promises.set_directory_names(false) : promises.set_file_names(false);
  }
  return promises;
}

std::optional<Entry> NameGrants::EntryAfter(const Batch& batch, InodeId id) const {
  const Batch::Row* const row = LastRowOf(batch, keys::Inode(id));
  std::optional<Entry> entry(std::in_place, id);
  if (row == nullptr) {
    auto unchanged = names_.Get(id);
    if (unchanged) return std::move(*unchanged);
  } else if (row->value && entry->inode.ParseFromString(*row->value)) {
    return entry;
  }
  return std::nullopt;
}

proto::Promises NameGrants::ForChange(const proto::Caller& caller, const Batch& batch, const Name& name,
                                      const std::optional<Name>& from) {
  const auto holder = leases_.Find(caller.name_holder().id());
  std::vector keys{keys::Dentry(name.directory, name.name)};
  const Batch::Row* const row = LastRowOf(batch, keys.front());
  const std::optional<Entry> directory = EntryAfter(batch, name.directory);
  if (row == nullptr || !directory || !MayHavePromisesIn(caller, *directory)) return {};

  proto::Promises promises;
  // Their statuses go without names, because the caller may know these directories only by inode (I320).
  const auto add_directories = [&] {
    const bool moves = from && from->directory != name.directory;
    for (std::optional<Entry> changed : {moves ? EntryAfter(batch, from->directory) : std::nullopt, directory}) {
      if (!changed) continue;
      changed->anonymous = true;
      *promises.add_changed() = files_.StatusOf(*changed);
    }
  };
  if (!holder) {
    if (caller.volume() != 0) add_directories();
    return promises;
  }
  record::Dentry added;
  std::optional<Entry> entry;
  if (row->value && added.ParseFromString(*row->value)) {
    const bool is_directory = added.type() == kDirectoryInode;
    promises = ForName(*holder, caller, name, is_directory, from && !PICKET_MUTANT(name_rename_promised));
    if (from || is_directory) entry = EntryAfter(batch, InodeId(added.inode()));
  } else {
    promises.set_entries(leases_.PromiseEntries(*holder, name.directory));
  }
  if (!from && entry && MayHavePromisesIn(caller, *entry)) {
    promises.set_new_entries(leases_.PromiseEntries(*holder, entry->id));
  }

  add_directories();
  if (from && entry) {
    Namespace::SelectName(&*entry, name.directory, name.name);
    *promises.add_changed() = files_.StatusOf(*entry);
  }

  // The promise on a name that is gone stays, because the mount uses it until this answer arrives.
  if (const Name* const gone = from ? &*from : row->value ? nullptr : &name) {
    NamePromises::Row* const kept = leases_.promises().Find({gone->directory.value, gone->name, holder->id});
    if (kept != nullptr) kept->second.names_directory = false;
    if (kept != nullptr && PICKET_MUTANT(name_own_change_keeps)) leases_.promises().Erase(kept);
  }
  if (from) keys.push_back(keys::Dentry(from->directory, from->name));
  observer_.NoteOwnChange(holder->id, std::move(keys));
  return promises;
}

}  // namespace picket
