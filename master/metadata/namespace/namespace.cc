#include "master/metadata/namespace/namespace.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/content_tag.h"
#include "master/metadata/namespace/directory_pages.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/namespace/upload_directories.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/txn/load_rows.h"

namespace picket {
namespace {

constexpr std::string_view kInodeCounter = "inodes";

// Parsed where it is returned: to move a message costs half as much as to parse it.
Result<Entry> ReadInode(MetaStore& store, InodeId id, uint64_t as_of) {
  Result<Entry> entry(std::in_place, id);
  entry->as_of = as_of;
  if (const auto found = ParseAt(store, keys::Inode(id), as_of, &entry->inode); !found) {
    entry = Fail(found.error());
  } else if (!*found) {
    entry = Fail(Code::kNotFound, fmt::format("inode {} does not exist", ToString(id)));
  }
  return entry;
}

}  // namespace

proto::FileStatus ToFileStatus(const Entry& entry, bool open, ClientId holder) {
  const record::Inode& inode = entry.inode;
  proto::FileStatus s;
  s.set_inode(entry.id.value);
  s.set_type(entry.is_directory() ? proto::DIRECTORY : proto::REGULAR);
  if (!entry.anonymous) s.set_name(inode.replaces() != 0 ? inode.replaces_name() : inode.name());
  s.set_mode(inode.mode());
  s.set_owner(inode.owner());
  s.set_group(inode.group());
  s.set_mtime_ns(inode.mtime_ns());
  if (inode.has_atime_ns()) s.set_atime_ns(inode.atime_ns());
  s.set_ctime_ns(inode.ctime_ns());
  if (inode.has_special()) *s.mutable_special() = inode.special();
  if (Namespace::HasOtherNames(inode)) s.set_link_count(1 + static_cast<uint32_t>(inode.other_names_size()));
  if (inode.kept_for() != 0) s.set_link_count(0);
  if (inode.has_subdirectories()) s.set_subdirectories(inode.subdirectories());
  s.set_implicit(inode.implicit());
  s.set_in_volume(inode.volume() != 0);
  s.set_public_by_acl(inode.public_read() && entry.as_of == kNow && !entry.snapshots);
  s.set_length(inode.length());
  s.set_replication(inode.replication());
  s.set_chunk_size(inode.chunk_size());
  s.set_open(open);
  s.set_generation(inode.generation());
  s.set_chunk_count(inode.chunk_count());
  s.set_create_revision(inode.create_revision());
  s.set_mod_revision(inode.mod_revision());
  s.set_stored_bytes(inode.stored_bytes());
  s.set_as_of(entry.as_of);
  s.set_extended_acl(inode.has_acl());
  if (inode.has_trash_retention_ms()) s.set_trash_retention_ms(inode.trash_retention_ms());
  if (open && holder != ClientId()) s.set_holder(ToString(holder));
  return s;
}

Namespace::Namespace(Env& env, MetaStore& store, Superusers superusers)
    : env_(env),
      store_(store),
      superusers_(std::move(superusers)),
      quotas_(env, store, *this),
      snapshots_(env, store),
      retained_(env, store, *this, quotas_, snapshots_),
      guards_(store) {
  store_.OnFailure([this] {
    if (auto loaded = LoadCount(); !loaded) PICKET_LOG(env_, kError, "inodes: {}", loaded.error().ToString());
  });
}

Status Namespace::LoadCount() {
  auto count = store_.Get(keys::Counter(kInodeCounter));
  if (!count) return Fail(count.error());
  inode_count_ = *count ? keys::DecodeU64(**count) : 0;
  const auto rule = store_.Get(keys::Counter(keys::kNewFileGroup));
  if (!rule) return Fail(rule.error());
  group_from_directory_ = *rule && keys::DecodeU64(**rule) == 1;
  return {};
}

Task<Status> Namespace::Open(DutyHandle duty) {
  PICKET_CO_TRY(LoadCount());
  PICKET_CO_TRY(co_await quotas_.Load());
  PICKET_CO_TRY(co_await snapshots_.Load());
  PICKET_CO_TRY(co_await retained_.Load());
  PICKET_CO_TRY(co_await LoadInSteps(&env_, &guards_));
  const auto buckets = store_.Scan(keys::kBuckets, "", 1);
  if (!buckets) co_return Fail(buckets.error());
  may_have_bucket_settings_ = !buckets->empty();
  auto root = Get(kRootInode);
  if (root) co_return Status();
  if (root.error().code != Code::kNotFound) co_return Fail(root.error());
  if (inode_count_ != 0) co_return Fail(Code::kCorrupt, "the metadata has inodes, but no root directory");
  Entry made;
  made.id = kRootInode;
  made.inode.set_type(kDirectoryInode);
  made.inode.set_mode(0755);
  made.inode.set_mtime_ns(env_.WallNanos());
  made.inode.set_create_revision(store_.next_revision());
  Batch batch;
  PutInode(&batch, &made);
  SetGroupFromDirectory(&batch, true);  // an upgraded cluster lacks the row
  batch.Put(keys::Counter(kInodeCounter), keys::EncodeU64(++inode_count_));
  auto committed = co_await duty.Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  co_return Status();
}

Result<Entry> Namespace::Get(InodeId id, uint64_t as_of) const {
  PICKET_TRY(CheckKept(as_of));
  return ReadInode(store_, id, as_of);
}

Result<std::optional<Entry>> Namespace::Lookup(InodeId parent, std::string_view name) const {
  auto dentry = store_.GetAs<record::Dentry>(keys::Dentry(parent, name));
  if (!dentry) return Fail(dentry.error());
  if (!*dentry) return std::optional<Entry>();
  auto entry = Get(InodeId((*dentry)->inode()));
  if (!entry) {
    if (entry.error().code != Code::kNotFound) return Fail(entry.error());
    return Fail(Code::kCorrupt, fmt::format("the name {} in directory {} means inode {}, which does not exist",
                                            Quoted(name), ToString(parent), ToHex((*dentry)->inode())));
  }
  if (HasOtherNames(entry->inode)) SelectName(&*entry, parent, name);
  return std::optional<Entry>(std::move(*entry));
}

Result<std::vector<Entry>> Namespace::List(InodeId directory, std::string_view start_after, size_t limit) const {
  const auto rows = store_.Scan(keys::Dentry(directory, ""), keys::Dentry(directory, start_after), limit);
  if (!rows) return Fail(rows.error());
  std::vector<Entry> entries;
  entries.reserve(rows->size());
  for (record::Dentry dentry; const MetaRow& row : *rows) {
    if (!dentry.ParseFromString(row.value)) {
      return Fail(Code::kCorrupt, fmt::format("an entry of directory {} does not parse", ToString(directory)));
    }
    auto entry = Get(InodeId(dentry.inode()));
    if (store_.has_missed() && !entry && &row != &rows->back()) continue;
    if (!entry) return Fail(entry.error());
    if (HasOtherNames(entry->inode)) SelectName(&*entry, directory, keys::DentryName(row.key));
    entries.push_back(std::move(*entry));
  }
  return entries;
}

Result<bool> Namespace::IsEmpty(InodeId directory) const {
  const auto entries = ScanDirectory(store_, directory, "", 1);
  if (!entries) return Fail(entries.error());
  return entries->ids.empty();
}

Result<std::optional<Path>> Namespace::PathOf(InodeId id) const {
  std::vector<std::string> names;
  while (id != kRootInode) {
    auto entry = Get(id);
    if (!entry) {
      if (entry.error().code == Code::kNotFound) return std::optional<Path>();
      return Fail(entry.error());
    }
    if (entry->inode.parent() == 0) return std::optional<Path>();
    if (HasOtherNames(entry->inode)) {
      std::optional<Path> first;
      PICKET_TRY(VisitPathsOf(id, [&first](const Path& path, bool) { return (first = path).has_value(); }));
      return first;
    }
    names.push_back(entry->inode.name());
    id = InodeId(entry->inode.parent());
  }
  std::ranges::reverse(names);
  return std::optional<Path>(Path::Join(std::move(names)));
}

Result<Entry> Namespace::MakeDirectory(Batch* batch, Resolved* at, bool parents, const Ownership& as,
                                       size_t names_to_come) {
  const Path& path = at->path;
  if (at->blocked) PICKET_TRY(at->CheckExists());
  if (at->target) {
    if (at->target->is_file()) return Fail(Code::kAlreadyExists, fmt::format("{} exists and is a file", path.Quoted()));
    if (!parents) return Fail(Code::kAlreadyExists, fmt::format("the directory {} exists", path.Quoted()));
    // The caller relies on the directory from now on, so S3 must not remove it with its last object (I630).
    if (at->target->inode.implicit() && !at->directory->stays_implicit && !PICKET_MUTANT(s3_prune_used)) {
      at->target->inode.set_relied_on(true);
      PutUnchanged(batch, *at->target);
    }
    return std::move(*at->target);
  }
  if (!at->has_parent() && !parents) {
    return Fail(at->CheckParent().error().WithNextStep("make the missing directories too (mkdir -p)"));
  }
  InodeId directory = at->directory->id;
  PICKET_TRY(QuotaLimits(*this).CheckRoom(directory, {.names = path.names().size() - at->depth}));
  Touch(batch, &*at->directory, 1);
  for (size_t depth = at->depth;; ++depth) {
    // Each new directory passes on exactly what it inherits.
    Entry made = NewInodeIn(batch, *at->directory, kDirectoryInode, as);
    // What is made on the way must let its owner go on.
    if (depth + 1 < path.names().size()) made.inode.set_mode(made.inode.mode() | 0300);
    const bool last = depth + 1 + names_to_come >= path.names().size();
    made.inode.set_subdirectories(last ? 0 : 1);
    made.stays_implicit = at->directory->stays_implicit;
    made.inode.set_implicit(made.stays_implicit);
    Link(batch, std::exchange(directory, made.id), path.names()[depth], &made);
    NoteEventIn(batch, EventKind::kCreate, made, std::span(path.names()).first(depth));
    if (last) return made;
  }
}

Result<std::vector<std::optional<Entry>>> Namespace::MakeDirectories(Batch* batch, Entry directory,
                                                                     std::span<const std::string_view> names,
                                                                     const Ownership& as) {
  std::vector<size_t> free;  // of the names
  for (size_t i = 0; i < names.size(); ++i) {
    const auto taken = store_.View(keys::Dentry(directory.id, names[i]));
    if (!taken) return Fail(taken.error());
    const bool twice = std::ranges::any_of(free, [&](size_t earlier) { return names[earlier] == names[i]; });
    if (names[i].empty() || ((*taken || twice) && !PICKET_MUTANT(many_name_taken))) continue;
    if (QuotaLimits(*this).CheckRoom(directory.id, {.names = free.size() + 1})) free.push_back(i);
  }
  std::vector<std::optional<Entry>> made(names.size());
  if (free.empty()) return made;
  // A condition tells neighbours apart by create_revision: all but the last get that of an empty batch.
  uint64_t revision = store_.next_revision();
  for (size_t i = 1; i < free.size(); ++i) PICKET_TRY(store_.SkipRevision());
  Touch(batch, &directory, static_cast<int>(free.size()));
  for (const size_t i : free) {
    made[i] = NewInodeIn(batch, directory, kDirectoryInode, as);
    made[i]->inode.set_create_revision(revision++);
    made[i]->inode.set_subdirectories(0);
    Link(batch, directory.id, names[i], &*made[i]);
  }
  return made;
}

Result<Namespace::Renamed> Namespace::Rename(Batch* batch, Resolved old_place, Resolved new_place, bool overwrite,
                                             bool replace_empty_directory, std::span<const record::Inode> new_parents) {
  const Path& from = old_place.path;
  const Path& to = new_place.path;
  if (from.is_root() || to.is_root()) {
    return Fail(Code::kInvalidArgument, "the root directory cannot be renamed or replaced");
  }
  PICKET_TRY(old_place.CheckExists());
  std::optional<Entry>& source = old_place.target;
  if (to == from) return Fail(Code::kInvalidArgument, fmt::format("{} cannot be renamed to itself", from.Quoted()));
  if (to.IsWithin(from)) {
    if (source->is_file()) return Fail(Code::kNotDirectory, fmt::format("{} is a file", from.Quoted()));
    return Fail(Code::kInvalidArgument, fmt::format("the directory {} cannot be moved into its own subdirectory {}",
                                                    from.Quoted(), to.Quoted()));
  }
  PICKET_TRY(CheckNotRenamedToUpload(*source, to));
  if (new_place.blocked || new_parents.empty()) PICKET_TRY(new_place.CheckParent());
  std::optional<Entry>& directory = new_place.directory;
  const Entry* present = new_place.target_or_null();
  if (present && present->is_directory() && source->is_directory() && replace_empty_directory) {
    const auto empty = IsEmpty(present->id);
    if (!empty) return Fail(empty.error());
    if (!*empty) return Fail(Code::kNotEmpty, fmt::format("the directory {} is not empty", to.Quoted()));
    PICKET_TRY(CheckNoSnapshots(to, *present));
  } else if (present) {
    if (present->is_directory()) {
      return Fail(Code::kAlreadyExists, fmt::format("{} exists and is a directory", to.Quoted()));
    }
    if (!overwrite) return Fail(Code::kAlreadyExists, fmt::format("the file {} exists", to.Quoted()));
    if (source->is_directory()) {
      return Fail(Code::kNotDirectory, fmt::format("the file {} cannot be replaced by a directory", to.Quoted()));
    }
  }
  PICKET_TRY(QuotaLimits(*this).CheckMove(*source, directory->id, present, new_parents.size()));
  Renamed renamed{{}, std::move(new_place.target)};
  Touch(batch, &*old_place.directory, source->is_directory() ? -1 : 0);
  if (directory->id == old_place.directory->id) directory->inode = old_place.directory->inode;
  Touch(batch, &*directory, !new_parents.empty() || (source->is_directory() && !renamed.replaced) ? 1 : 0);
  for (size_t depth = new_place.depth; const record::Inode& attributes : new_parents) {
    Entry made = NewInode(batch, kDirectoryInode, {});
    made.inode.MergeFrom(attributes);
    made.inode.set_volume(directory->inode.volume());
    Link(batch, directory->id, to.names()[depth], &made);
    NoteEventIn(batch, EventKind::kCreate, made, std::span(to.names()).first(depth++));
    directory = std::move(made);
  }
  const std::string new_path = to.Absolute();
  NamespaceEvent event = EventOf(EventKind::kRename, *source, renamed.replaced ? kEventOverwrite : 0);
  event.to_parent = directory->id;
  event.detail = new_path;
  NoteEvent(batch, event, from);
  // Before the new entry: the last row of a key counts.
  if (renamed.replaced) Unlink(batch, &*renamed.replaced);
  Unlink(batch, &*source);
  Link(batch, directory->id, to.name(), &*source);
  renamed.entry = std::move(*source);
  return renamed;
}

void Namespace::PutInode(Batch* batch, Entry* entry, bool keep_ctime) const {
  if (!entry->stays_implicit && !PICKET_MUTANT(s3_implicit_cleared)) entry->inode.clear_implicit();
  entry->inode.set_mod_revision(store_.next_revision());
  // An upload is idle from its last change.
  const bool arrives = entry->inode.arrived_ns() == kArrivesWithNextChange || IsUploadDirectory(*entry);
  entry->inode.set_arrived_ns(arrives ? store_.age_clock().Read().stamp_ns() : ArrivalOf(entry->inode));
  if (!keep_ctime && !entry->keeps_ctime && !PICKET_MUTANT(ctime_advances)) entry->inode.set_ctime_ns(env_.WallNanos());
  PutUnchanged(batch, *entry);
}

void Namespace::PutUnchanged(Batch* batch, const Entry& entry) const {
  if (entry.name_index == 0 || PICKET_MUTANT(link_first_name)) return batch->Put(keys::Inode(entry.id), entry.inode);
  Entry stored = entry;
  SelectName(&stored, 0);
  batch->Put(keys::Inode(entry.id), stored.inode);
}

InodeId Namespace::NewId() {
  PICKET_CHECK(last_inode_ < std::numeric_limits<uint32_t>::max());  // the next start has a new epoch
  return InodeId(uint64_t{store_.epoch().number} << 32 | ++last_inode_);
}

Entry Namespace::NewInode(Batch* batch, uint32_t type, const Ownership& as, InodeId id) {
  Entry entry;
  entry.id = id ? id : NewId();
  entry.inode.set_type(type);
  entry.inode.set_mode(as.mode);
  entry.inode.set_owner(as.owner);
  entry.inode.set_group(as.group);
  entry.inode.set_mtime_ns(env_.WallNanos());
  entry.inode.set_create_revision(store_.next_revision());
  entry.inode.set_mod_revision(store_.next_revision());
  batch->Put(keys::Counter(kInodeCounter), keys::EncodeU64(++inode_count_));
  return entry;
}

void Namespace::RemoveInode(Batch* batch, InodeId id) {
  PICKET_CHECK(inode_count_ > 0);
  batch->Remove(keys::Inode(id));
  batch->Put(keys::Counter(kInodeCounter), keys::EncodeU64(--inode_count_));
}

void Namespace::Link(Batch* batch, InodeId parent, std::string_view name, Entry* entry) const {
  PICKET_CHECK(entry->inode.parent() == 0);
  entry->inode.clear_arrived_ns();  // the new ctime stands for it until the next change
  if (store_.age_clock().IsWallBehind()) entry->inode.set_arrived_ns(kArrivesWithNextChange);
  entry->inode.clear_ctime_ns();
  entry->inode.set_parent(parent.value);
  entry->inode.set_name(std::string(name));
  record::Dentry dentry;
  dentry.set_inode(entry->id.value);
  dentry.set_type(entry->inode.type());
  batch->Put(keys::Dentry(parent, name), dentry);
  PutInode(batch, entry);
}

void Namespace::Unlink(Batch* batch, Entry* entry) const {
  PICKET_CHECK(entry->inode.parent() != 0);
  batch->Remove(keys::Dentry(InodeId(entry->inode.parent()), entry->inode.name()));
  entry->inode.clear_parent();
  entry->inode.clear_name();
}

void Namespace::Touch(Batch* batch, Entry* directory, int subdirectories) const {
  record::Inode& inode = directory->inode;
  if (inode.has_subdirectories())
    inode.set_subdirectories(inode.subdirectories() + static_cast<uint32_t>(subdirectories));
  inode.set_mtime_ns(env_.WallNanos());
  PutInode(batch, directory);
}

}  // namespace picket
