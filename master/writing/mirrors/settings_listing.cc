#include "master/writing/mirrors/settings_listing.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <ranges>
#include <vector>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/acl.h"
#include "master/metadata/namespace/guards/dormancy.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/lock_marks.h"
#include "master/writing/files/trash.h"

namespace picket {
namespace {

constexpr size_t kSkippedPerStep = 256;  // entries of a table in memory

InodeId InodeAt(const std::string& position) { return InodeId(keys::DecodeU64(position)); }
std::string PositionOf(InodeId id) { return keys::EncodeU64(id.value); }

proto::CarriedLock::Permissions PermissionsOf(const record::Inode& inode) {
  proto::CarriedLock::Permissions permissions;
  permissions.set_owner(inode.owner());
  permissions.set_group(inode.group());
  permissions.set_mode(inode.mode());
  if (inode.has_acl()) *permissions.mutable_acl() = FullAcl::Of(inode).ToProto();
  return permissions;
}

// The next entry of a table by directory that is `wanted`, or one that ends the step.
auto NextWanted(const auto& table, const std::string& after, const auto& wanted) {
  auto next = table.upper_bound(InodeAt(after));
  for (size_t skipped = 0; next != table.end() && !wanted(*next) && skipped < kSkippedPerStep; ++skipped) ++next;
  return next;
}

}  // namespace

Result<SettingsListing> SettingsListing::Of(const Namespace& names, const proto::MirrorRequest& request) {
  auto top = names.Resolve(&request.caller(), request.path(), Purpose::kExempt);
  PICKET_ASSIGN(directory, TargetOf(top));
  PICKET_TRY(CheckSnapshotOwner(names, request.caller(), directory));
  Path shown = top->path;
  uint64_t as_of = kNow;
  if (!request.snapshot().empty() && !PICKET_MUTANT(settings_by_snapshot)) {
    as_of = names.snapshots().Find(top->id, request.snapshot());
    if (as_of == kNow) {
      return Fail(Code::kNotFound, fmt::format("{} has no snapshot {}", shown.Quoted(), Quoted(request.snapshot())));
    }
    shown = shown.Child(kSnapshotsName).Child(request.snapshot());
  }
  return SettingsListing(names, request.caller(), std::move(*top), std::move(shown), as_of);
}

// The cursor is the table's index, and a position in it.
Result<std::string> SettingsListing::Step(const std::string& cursor) {
  static constexpr std::array kTables{&SettingsListing::AddAncestors, &SettingsListing::AddGuard,
                                      &SettingsListing::AddMarks,     &SettingsListing::AddBucket,
                                      &SettingsListing::AddQuota,     &SettingsListing::AddSchedule,
                                      &SettingsListing::AddSnapshots, &SettingsListing::AddSnapshottable};
  const size_t table = cursor.empty() ? 0 : static_cast<uint8_t>(cursor.front());
  if (table >= kTables.size()) return Fail(Code::kInvalidArgument, "this is no cursor of a listing of settings");
  PICKET_ASSIGN(read, (this->*kTables.at(table))(cursor.empty() ? "" : cursor.substr(1)));
  if (const std::optional<std::string>& position = read) return static_cast<char>(table) + *position;
  return table + 1 < kTables.size() ? std::string(1, static_cast<char>(table + 1)) : "";
}

std::string SettingsListing::Relative(const Path& path) const {
  return fmt::format("{}", fmt::join(path.names() | std::views::drop(top_.path.names().size()), "/"));
}

Result<proto::TreeSetting*> SettingsListing::Add(InodeId directory) {
  std::vector<std::string> below;
  for (InodeId id = directory; id != top_.id;) {
    PICKET_ASSIGN(entry, names_.Find(id, as_of_));
    // In a snapshot, directories that it does not show may seem to contain each other.
    if (!entry || !Namespace::IsLinked(entry->inode) || below.size() > 2 * kMaxPathDepth) return nullptr;
    if (Namespace::IsLinkedAs(entry->inode, kRootInode, kTrashName)) return nullptr;
    below.push_back(entry->inode.name());
    id = Namespace::ParentId(entry->inode);
  }
  std::ranges::reverse(below);
  std::vector<std::string> whole = shown_.names();
  whole.insert(whole.end(), below.begin(), below.end());
  const auto at = names_.Resolve(&caller_, kRootInode, Path::Join(std::move(whole)), Purpose::kId);
  if (!at && at.error().code != Code::kPermissionDenied) return Fail(at.error());
  if (!at || at->id != directory) return nullptr;
  proto::TreeSetting* const setting = found_.add_settings();
  setting->set_path(fmt::format("{}", fmt::join(below, "/")));
  return setting;
}

void SettingsListing::Omit(std::string what) { found_.add_settings()->set_omitted(std::move(what)); }

void SettingsListing::OmitSettingsOf(const Entry& ancestor, const Path& path) {
  const record::Inode& inode = ancestor.inode;
  const auto omit = [&](bool exists, std::string_view what) {
    if (exists) Omit(fmt::format("the {} of {}, which is above the source", what, path.Quoted()));
  };
  const auto quota = names_.quotas().all().find(ancestor.id);
  omit(quota != names_.quotas().all().end() && Quotas::HasLimits(quota->second), "quota");
  omit(inode.has_bucket_settings(), "bucket settings");
  omit(inode.has_coding(), "coding policy");
  omit(inode.replication() != 0 || inode.chunk_size() != 0 || inode.has_trash_retention_ms(), "defaults");
  omit(names_.snapshots().schedules().HasAny(ancestor.id), "snapshot schedule");
  omit(inode.has_dormancy() && DormantVersionOf(names_, ancestor).settings() > 0, "dormant settings");
}

SettingsListing::Position SettingsListing::AddAncestors(const std::string& /*after*/) {
  Result<Entry> above = *top_.target_or_null();
  for (Path path = top_.path; !path.is_root();) {
    above = names_.ParentOf(*above);
    if (!above) return Fail(above.error());
    path = path.Parent();
    OmitSettingsOf(*above, path);
    if (above->id != top_.guard) continue;
    if (names_.guards().VolumeOf(above->id) != nullptr) {
      Omit(fmt::format("the volume {}, of which the source is only a part", path.Parent().Quoted()));
    } else {
      PICKET_TRY(DescribeGuard(above->id, found_.add_settings()));
    }
  }
  return std::nullopt;
}

Result<proto::CarriedLock> SettingsListing::DescribeLock(InodeId file) const {
  proto::CarriedLock lock;
  std::vector<std::string> names;
  for (InodeId id = file; id != kRootInode;) {
    PICKET_ASSIGN(entry, names_.Get(id));
    *(id == file ? lock.mutable_file() : lock.add_parents()) = PermissionsOf(entry.inode);
    names.push_back(entry.inode.name());
    id = Namespace::ParentId(entry.inode);
  }
  std::ranges::reverse(names);
  std::reverse(lock.mutable_parents()->pointer_begin(), lock.mutable_parents()->pointer_end());
  const Path path = Path::Join(std::move(names));
  lock.set_path(path.IsWithin(top_.path) ? Relative(path) : path.Absolute());
  // As for a listing of guards, the rest is for those who could look at the file.
  const auto reached = names_.Resolve(&caller_, kRootInode, path, Purpose::kId);
  if (!reached && reached.error().code != Code::kPermissionDenied) return Fail(reached.error());
  if (!reached || path.IsWithin(top_.path)) lock.clear_parents();
  if (!reached) {
    lock.clear_file();
    return lock;
  }
  PICKET_ASSIGN(found, LockMarks(names_).Find(path));
  if (const auto& mark = found) {
    lock.set_mark(mark->token);
    lock.set_suspended(mark->suspended);
  }
  return lock;
}

Status SettingsListing::DescribeGuard(InodeId directory, proto::TreeSetting* setting) {
  const GuardTable::Guard& guard = names_.guards().all().at(directory);
  PICKET_ASSIGN(lock, DescribeLock(guard.lock));
  PICKET_ASSIGN(entry, names_.Get(directory));
  PICKET_ASSIGN(record, names_.store().GetAs<proto::MirrorEnd>(keys::Mirror(directory)));
  PICKET_ASSIGN(lock_path, names_.PathOf(guard.lock));
  if (HasMirrorGuard(names_, entry) ||
      record.value_or(proto::MirrorEnd()).lock() == lock_path.value_or(Path()).Absolute()) {
    setting->set_omitted("the guard and the dormant settings of another mirror");
    if (directory == top_.id) found_.mutable_settings()->RemoveLast();  // the client reads those
  } else if (!guard.volume) {
    *setting->mutable_guard() = std::move(lock);
  } else if (guard.volume->removed() || guard.volume->clone_of() != 0) {
    setting->set_omitted("its being a volume, since that is removed or is an incomplete clone");
  } else {
    proto::TreeSetting::Volume& volume = *setting->mutable_volume();
    volume.set_size(names_.quotas().all().at(directory).max_size());
    volume.set_shared(guard.volume->shared());
    *volume.mutable_lock() = std::move(lock);
    if (guard.volume->grants().empty()) return {};
    Omit("the volume's grants, which name hosts of the source's cluster");
    found_.mutable_settings()->rbegin()->set_path(setting->path());
  }
  return {};
}

SettingsListing::Position SettingsListing::AddGuard(const std::string& after) {
  const GuardTable& guards = names_.guards();
  // Guarded directories never move, so the present tree rules most of them out.
  const auto inside = [&](const auto& guard) {
    return top_.path.is_root() || guards.IsAtOrBelow(guard.first, top_.id);
  };
  const auto guard = NextWanted(guards.all(), after, inside);
  if (guard == guards.all().end()) return std::nullopt;
  PICKET_ASSIGN(setting, Add(guard->first));
  if (setting != nullptr) PICKET_TRY(DescribeGuard(guard->first, setting));
  return PositionOf(guard->first);
}

SettingsListing::Position SettingsListing::AddMarks(const std::string& after) {
  PICKET_ASSIGN(page, LockMarks(names_).List(caller_, top_.path.Absolute(), after));
  for (const LockMarks::Info& mark : page.marks) {
    PICKET_ASSIGN(path, Path::ParseUnlimited(mark.path));
    if (Trash::Contains(path)) continue;
    proto::TreeSetting& setting = *found_.add_settings();
    setting.set_path(Relative(path));
    setting.mutable_mark()->set_path(setting.path());
    setting.mutable_mark()->set_mark(mark.token);
    setting.mutable_mark()->set_suspended(mark.suspended);
  }
  return page.next.empty() ? std::nullopt : std::optional(page.next);
}

SettingsListing::Position SettingsListing::AddBucket(const std::string& after) {
  PICKET_ASSIGN(rows, names_.store().Scan(keys::kBuckets, keys::Bucket(InodeAt(after)), 1));
  if (rows.empty()) return std::nullopt;
  const InodeId id(keys::LastNumber(rows.front().key));
  PICKET_ASSIGN(setting, Add(id));
  if (setting == nullptr) return PositionOf(id);
  PICKET_ASSIGN(bucket, names_.Get(id));
  if (bucket.inode.owner() != caller_.user() && !IsSuperuser(names_.superusers(), caller_)) {
    setting->set_omitted("the bucket's settings, which only its owner and superusers may read");
    return PositionOf(id);
  }
  proto::BucketSettings& settings = *setting->mutable_bucket();
  if (!settings.ParseFromString(rows.front().value))
    return Fail(Code::kCorrupt, "the settings of a bucket do not parse");
  if (!settings.has_lifecycle()) return PositionOf(id);
  proto::Lifecycle& rules = *settings.mutable_lifecycle();
  const bool suspended = rules.parent() != Namespace::ParentId(bucket.inode).value;
  rules.clear_revision();
  rules.clear_set_ns();
  rules.clear_parent();
  if (suspended) {
    settings.clear_lifecycle();
    Omit("the expiry rules, which have not applied since the directory was moved");
    found_.mutable_settings()->rbegin()->set_path(setting->path());
  }
  return PositionOf(id);
}

SettingsListing::Position SettingsListing::AddQuota(const std::string& after) {
  const auto limits = [](const auto& quota) { return Quotas::HasLimits(quota.second) && !quota.second.gone(); };
  const auto next = NextWanted(names_.quotas().all(), after, limits);
  if (next == names_.quotas().all().end()) return std::nullopt;
  PICKET_ASSIGN(setting, limits(*next) ? Add(next->first) : nullptr);
  if (setting != nullptr) {
    proto::TreeSetting::Quota& quota = *setting->mutable_quota();
    if (next->second.has_max_names()) quota.set_max_names(next->second.max_names());
    if (next->second.has_max_bytes()) quota.set_max_bytes(next->second.max_bytes());
  }
  return PositionOf(next->first);
}

SettingsListing::Position SettingsListing::AddSchedule(const std::string& after) {
  const auto& all = names_.snapshots().schedules().all();
  const auto next = all.upper_bound(ScheduleTable::KeyOfRow(after));
  if (next == all.end()) return std::nullopt;
  const auto& [directory, name] = next->first;
  PICKET_ASSIGN(setting, Add(directory));
  if (setting != nullptr) {
    proto::TreeSetting::Schedule& schedule = *setting->mutable_schedule();
    schedule.set_name(name);
    schedule.set_every_ms(next->second.every_ms());
    schedule.set_keep(next->second.keep());
  }
  return keys::Schedule(directory, name);
}

SettingsListing::Position SettingsListing::AddSnapshottable(const std::string& after) {
  const auto next = names_.snapshots().marked().upper_bound(InodeAt(after));
  if (next == names_.snapshots().marked().end()) return std::nullopt;
  PICKET_ASSIGN(setting, Add(*next));
  if (setting != nullptr) setting->set_snapshottable(true);
  return PositionOf(*next);
}

SettingsListing::Position SettingsListing::AddSnapshots(const std::string& after) {
  const auto& all = names_.snapshots().index().directories();
  const auto next = all.upper_bound(InodeAt(after));
  if (next == all.end()) return std::nullopt;
  const auto of_mirror = [](const auto& snapshot) { return snapshot.first.starts_with("mirror-"); };
  PICKET_ASSIGN(setting, std::ranges::all_of(next->second.by_name, of_mirror) ? nullptr : Add(next->first));
  if (setting != nullptr) setting->set_omitted("its snapshots");
  return PositionOf(next->first);
}

}  // namespace picket
