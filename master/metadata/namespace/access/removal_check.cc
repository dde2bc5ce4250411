#include "master/metadata/namespace/access/removal_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/cache_misses.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/acl.h"
#include "master/metadata/namespace/directory_settings.h"
#include "master/metadata/namespace/upload_directories.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

bool HasSamePlaceAndPermissions(const record::Inode& a, const record::Inode& b) {
  return Namespace::IsLinkedAs(a, Namespace::ParentId(b), b.name()) && a.mode() == b.mode() && a.owner() == b.owner() &&
         a.group() == b.group() && HasSameAcl(a, b) && Namespace::HasSameOtherNames(a, b) &&
         a.implicit() == b.implicit() && a.relied_on() == b.relied_on();
}

}  // namespace

bool IsForeignPrefix(const Namespace& names, const proto::Caller& caller, const Result<Resolved>& at) {
  const Entry* const entry = at ? at->target_or_null() : nullptr;
  if (entry == nullptr || !entry->inode.implicit() || entry->as_of != kNow || entry->snapshots) return false;
  return CheckListing(names, caller, *entry) && !CheckEmptying(names, caller, *entry) &&
         !PICKET_MUTANT(s3_upload_prefixes);
}

RemovalWatch::RemovalWatch(MetaStore& store) : store_(store) {
  store_.AddHook(BatchHook::kObserver, [this](Batch* batch) { Observe(*batch); });
  // Batches that the checks have seen are undone.
  store_.OnFailure([this] {
    for (RemovalCheck* check : checks_) check->top_ = InodeId();
  });
}

void RemovalWatch::Observe(const Batch& batch) {
  if (checks_.empty() || PICKET_MUTANT(access_tree_changes)) return;
  for (const Batch::Row& row : batch.rows()) {
    if (!row.key.starts_with(keys::kInodes) || !row.value) continue;
    record::Inode after;
    if (!after.ParseFromString(*row.value)) continue;
    const auto before = store_.GetAs<record::Inode>(row.key);
    if (before && *before && HasSamePlaceAndPermissions(**before, after)) continue;
    for (RemovalCheck* check : checks_) check->changed_.insert(InodeId(keys::LastNumber(row.key)));
  }
}

RemovalCheck::RemovalCheck(RemovalWatch& watch, const Namespace& names, proto::Caller caller, Contents contents)
    : watch_(watch), names_(names), caller_(std::move(caller)), contents_(contents) {
  watch_.checks_.push_back(this);
}

RemovalCheck::~RemovalCheck() { std::erase(watch_.checks_, this); }

void RemovalCheck::Restart() {
  changed_.clear();
  pending_.assign(1, Pending{top_, ""});
}

Result<bool> RemovalCheck::Step(const Resolved& top) {
  if (!top.target || !top.target->is_directory()) return true;
  if (std::exchange(top_, top.id) != top.id) Restart();

  // All of them, or a busy cluster could keep the check from ending. Each costs less than its change did.
  Subtree tree(names_, top_);
  for (const InodeId id : std::exchange(changed_, {})) {
    const Status allowed = CheckChanged(id, &tree);
    if (allowed) continue;
    if (allowed.error().code != Code::kPermissionDenied) return Fail(allowed.error());
    // This refusal may name something in a directory that the caller cannot list. A walk from the top never does.
    Restart();
    break;
  }

  const uint64_t parked = cache_misses.parked;
  for (size_t work = 0; work < kWorkPerStep && !pending_.empty() && cache_misses.parked == parked;) {
    const Pending page = std::move(pending_.back());
    pending_.pop_back();
    const Status allowed = CheckPage(page, &work);
    if (allowed) continue;
    PICKET_ASSIGN(inside, tree.Contains(page.directory));  // it may have been moved out or deleted since it was found
    if (inside) return Fail(allowed.error());
  }
  return pending_.empty();
}

Task<> RemovalCheck::Preload() {
  return watch_.store_.Preload([this] {
    RemovalCheck trial(watch_, names_, caller_, contents_);
    trial.top_ = top_;
    size_t work = 0;
    for (auto page = pending_.rbegin(); page != pending_.rend() && work < kWorkPerStep; ++page) {
      std::ignore = trial.CheckPage(*page, &work);
    }
  });
}

// Deleting a tree needs no right to the multipart uploads in it, or to the prefixes that S3 would remove with them.
Status RemovalCheck::CheckEntry(const Entry& directory, const Entry& entry) const {
  const bool only_uploads = contents_ == Contents::kOnlyUploads;
  Status allowed = only_uploads ? Fail(Code::kPermissionDenied, "the directory holds more than uploads")
                                : CheckEmptying(names_, caller_, directory);
  if (allowed) allowed = CheckSticky(names_, caller_, directory, entry);
  if (allowed || IsUploadDirectory(entry)) return {};
  if (!entry.inode.implicit() || !CheckListing(names_, caller_, directory)) return allowed;
  if (only_uploads && entry.inode.relied_on()) return allowed;
  PICKET_ASSIGN(has_settings, HasOwnSettings(names_, entry, directory));
  return has_settings ? allowed : Status();
}

Status RemovalCheck::CheckChanged(InodeId id, Subtree* tree) {
  if (id == top_) {
    pending_.push_back(Pending{id, ""});
    return {};
  }
  auto entry = names_.Get(id);
  if (!entry) return entry.error().code == Code::kNotFound ? Status() : Fail(entry.error());
  PICKET_TRY(names_.link_paths().Prepare(entry->inode));
  for (int index = 0; index <= entry->inode.other_names_size(); ++index) {
    Namespace::SelectName(&*entry, index);
    PICKET_ASSIGN(inside, tree->Contains(Namespace::ParentId(entry->inode)));
    if (!inside) continue;
    if (entry->is_directory()) pending_.push_back(Pending{id, ""});
    PICKET_ASSIGN(directory, names_.ParentOf(*entry));
    if (directory.id != top_ && IsUploadDirectory(directory)) continue;
    PICKET_TRY(CheckEntry(directory, *entry));
  }
  return {};
}

Status RemovalCheck::CheckPage(const Pending& page, size_t* work) {
  struct Child {
    InodeId id;
    bool is_directory;
  };
  std::vector<Child> children;
  std::string last;
  record::Dentry dentry;
  bool parsed = true;
  const auto collect = [&](std::string_view key, std::string_view row) {
    parsed &= dentry.ParseFromArray(row.data(), static_cast<int>(row.size()));
    children.push_back(Child{InodeId(dentry.inode()), dentry.type() == kDirectoryInode});
    if (children.size() == kPage) last = key;
  };
  *work += kScanCost;
  PICKET_TRY(watch_.store_.Scan(keys::Dentry(page.directory, ""), page.after, kPage, collect));
  if (!parsed) {
    return Fail(Code::kCorrupt, fmt::format("an entry of directory {} does not parse", ToString(page.directory)));
  }
  if (children.empty()) return {};
  *work += children.size();

  PICKET_ASSIGN(directory, names_.Get(page.directory));
  if (directory.id != top_ && IsUploadDirectory(directory)) return {};
  const bool may_remove_all = contents_ == Contents::kAny && !IsStickyFor(directory.inode, caller_.user()) &&
                              CheckEmptying(names_, caller_, directory);
  if (!last.empty()) pending_.push_back(Pending{page.directory, std::move(last)});
  std::vector<InodeId> directories;
  for (const Child& child : children) {
    if (child.is_directory) directories.push_back(child.id);
    if (may_remove_all) continue;
    *work += kScanCost;
    const auto entry = names_.Get(child.id);
    if (watch_.store_.has_missed()) continue;
    if (!entry) return Fail(entry.error());
    PICKET_TRY(CheckEntry(directory, *entry));
  }
  return AddNonEmpty(std::move(directories), work);
}

// Entries are ordered by their directory, so one seek passes over a whole run of empty directories.
Status RemovalCheck::AddNonEmpty(std::vector<InodeId> directories, size_t* work) {
  std::ranges::sort(directories);
  for (auto it = directories.begin(); it != directories.end();) {
    *work += kScanCost;
    InodeId next;  // the first directory from this one on that has an entry
    PICKET_TRY(watch_.store_.Scan(keys::kDentries, keys::Dentry(*it, ""), 1, [&](std::string_view key, auto) {
      next = InodeId(LoadBigEndian64(key.data() + keys::kDentries.size()));
    }));
    if (!next) break;
    it = std::lower_bound(it, directories.end(), next);
    if (it != directories.end() && *it == next) pending_.push_back(Pending{*it++, ""});
  }
  return {};
}

}  // namespace picket
