#include "master/writing/objects/expiry_judge.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "common/rpc/lifecycle_rules.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/upload_directories.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/pending_files.h"
#include "master/writing/files/pruning.h"
#include "master/writing/files/trash.h"
#include "master/writing/service/object_attributes.h"
#include "proto/buckets.pb.h"

namespace picket {

Result<ExpiryJudge> ExpiryJudge::Of(const Sources& sources, InodeId bucket) {
  PICKET_ASSIGN(row, sources.names.store().GetAs<proto::BucketSettings>(keys::Bucket(bucket)));
  if (!row || row->lifecycle().rules().empty()) return Fail(Code::kNotFound, "the bucket has no expiry rules");
  PICKET_ASSIGN(path, sources.names.PathOf(bucket));
  if (!path || path->is_root() || Trash::Contains(*path)) return Fail(Code::kNotFound, "the bucket is deleted");
  PICKET_ASSIGN(entry, sources.names.Get(bucket));
  // S3 clients could neither see nor remove its rules.
  if (Namespace::ParentId(entry.inode).value != row->lifecycle().parent())
    return Fail(Code::kConflict, path->Quoted() + " was moved to another directory after its rules were set");
  return ExpiryJudge(sources, std::move(*row->mutable_lifecycle()), entry, std::move(*path));
}

ExpiryJudge::ExpiryJudge(const Sources& sources, proto::Lifecycle rules, const Entry& bucket, Path path)
    : in_(sources), rules_(std::move(rules)), path_(std::move(path)) {
  // It names no lock, so every guard refuses it. Being verified, it is no superuser whatever its name.
  owner_.set_user(bucket.inode.owner());
  owner_.set_verified(true);
  owner_.set_superuser(PICKET_MUTANT(expiry_as_owner));
  if (rules_.user() == owner_.user()) *owner_.mutable_groups() = rules_.groups();
}

Result<std::optional<std::string_view>> ExpiryJudge::DueBy(const std::string& key, const Entry& entry,
                                                           int64_t moved_ns) const {
  if (entry.inode.has_special() || entry.inode.implicit()) return std::nullopt;  // no object
  const int64_t arrived_ns = PICKET_MUTANT(expiry_arrival) ? 0 : std::max(Namespace::ArrivalOf(entry.inode), moved_ns);
  AgingObject object{key, std::max(entry.inode.mtime_ns(), arrived_ns), entry.inode.length()};
  ObjectAttributeList attributes;
  const auto has_tags = [](const proto::LifecycleRule& rule) { return !rule.tags().empty(); };
  if (entry.is_directory() || std::ranges::any_of(rules_.rules(), has_tags))
    PICKET_TRY(ReadObjectAttributes(in_.names.store(), entry, &attributes));
  for (const proto::ObjectAttribute& attribute : attributes) {
    if (attribute.name() == "tags") object.tags = attribute.value();
    if (attribute.name() == "content" && entry.is_directory()) object.size = attribute.value().size();
  }
  const auto date = ExpiryOfObject(rules_, object, in_.clock.day_seconds());
  if (!date || date->seconds > in_.clock.seconds()) return std::nullopt;
  return date->rule_id;
}

Result<ExpiryJudge::Page> ExpiryJudge::ListObjects(const std::string& directory, const std::string& after) const {
  Page page;
  if (!MayExpireBelow(rules_, directory)) return page;
  PICKET_ASSIGN(parent, TargetOf(in_.names.Resolve(&owner_, PathOfKey(directory), Purpose::kInPlace)));
  if (!parent.is_directory()) return page;
  PICKET_TRY(CheckListing(in_.names, owner_, parent));
  PICKET_ASSIGN(listed, in_.names.ListPage(parent, after, kPageEntries));
  for (const Entry& entry : listed.entries) {
    std::string key = directory + entry.inode.name() + (entry.is_directory() ? "/" : "");
    if (key.size() > kMaxObjectKeyBytes || IsUploadDirectory(entry) || !MayExpireBelow(rules_, key)) continue;
    if (entry.is_directory()) page.directories.push_back(entry.inode.name());
    const auto due = DueBy(key, entry, 0);
    if (!due && !in_.names.store().has_missed()) return Fail(due.error());
    if (due && *due) page.candidates.push_back(std::move(key));
  }
  page.last = std::move(listed.last);
  page.entries = listed.looked;
  return page;
}

Result<int64_t> ExpiryJudge::LastMove(const Resolved& at) const {
  int64_t last = 0;
  Result<Entry> directory = *at.directory;
  for (size_t depth = at.path.names().size() - 1; depth >= path_.names().size(); --depth) {
    last = std::max(last, Namespace::ArrivalOf(directory->inode));
    directory = in_.names.ParentOf(*directory);
    if (!directory) return Fail(directory.error());
  }
  return last;
}

bool ExpiryJudge::IsInUse(InodeId file) const {
  if (in_.in_use.Contains(file) && !PICKET_MUTANT(expiry_skips_reported)) return true;
  // A new file of the same name could be locked at once.
  if (in_.sessions.LockDelayLeft(file) > 0ns && !PICKET_MUTANT(expiry_skips_delayed)) return true;
  return in_.sessions.IsOpen(file) || in_.locks.Files(InodeId(file.value - 1), 1) == std::vector{file};
}

Status ExpiryJudge::ReadRowsOfRemoval(const Entry& entry, const Path& path) const {
  PICKET_ASSIGN(parent, in_.names.ParentOf(entry));
  PICKET_TRY(in_.names.Get(kRootInode));
  Batch unused;
  Entry file = entry;
  PICKET_TRY(in_.names.DropPurgedNames(&unused, &file));
  PICKET_ASSIGN(trash, in_.names.Lookup(kRootInode, kTrashName));
  if (trash) PICKET_TRY(in_.names.Lookup(trash->id, owner_.user()));
  return Pruning(in_.names, in_.sessions, in_.purge)
      .Plan(std::move(parent), path.Parent(), entry, path_.names().size());
}

Result<std::optional<ExpiryJudge::Deletion>> ExpiryJudge::PlanDeletion(const std::string& key) const {
  PICKET_ASSIGN(at, in_.names.Resolve(nullptr, PathOfKey(key), Purpose::kExempt));
  if (!at.target || at.target->is_directory() != key.ends_with('/')) return std::nullopt;
  const Entry& entry = *at.target;
  if (IsInUse(entry.id) && !PICKET_MUTANT(expiry_skips_open)) return std::nullopt;
  // The writer of a replacement may be editing a copy of the present file.
  PICKET_ASSIGN(replacements, PendingFilesAt(in_.names, in_.sessions, at.directory->id, at.path.name()));
  if (!replacements.empty() && !PICKET_MUTANT(expiry_skips_replaced)) return std::nullopt;
  PICKET_ASSIGN(moved_ns, LastMove(at));
  PICKET_ASSIGN(due, DueBy(key, entry, moved_ns));
  if (!due && !PICKET_MUTANT(expiry_judged_again)) return std::nullopt;
  if (entry.is_directory()) {
    PICKET_ASSIGN(stays, Pruning(in_.names, in_.sessions, in_.purge).MustStay(entry));
    if (stays) return std::nullopt;
  }
  proto::DeleteRequest request;
  request.set_path(at.path.Absolute());
  request.mutable_from_s3()->set_bucket_depth(static_cast<uint32_t>(path_.names().size()));
  request.set_trash_yields(true);
  *request.mutable_caller() = owner_;
  PICKET_TRY(CheckAccess(in_.names, request));
  PICKET_TRY(ReadRowsOfRemoval(entry, at.path));
  return Deletion{std::move(request), std::string(due.value_or(""))};
}

std::string ExpiryJudge::UploadRows() const { return std::string(keys::kUploads) + PathOfKey(""); }

Result<ExpiryJudge::Page> ExpiryJudge::ListUploads(const std::string& after) const {
  Page page;
  if (std::ranges::none_of(rules_.rules(), &proto::LifecycleRule::has_upload_days)) return page;
  const std::string prefix = UploadRows();
  PICKET_ASSIGN(rows, in_.names.store().Scan(prefix, after.starts_with(prefix) ? after : "", kPageEntries));
  for (MetaRow& row : rows) page.candidates.push_back(std::move(row.key));
  page.entries = rows.size();
  if (page.entries == kPageEntries) page.last = page.candidates.back();
  return page;
}

Result<std::optional<ExpiryJudge::Abort>> ExpiryJudge::PlanAbort(const std::string& row_key) const {
  const std::string prefix = UploadRows();
  if (!row_key.starts_with(prefix)) return std::nullopt;  // the bucket was renamed
  const std::string key = row_key.substr(prefix.size(), row_key.rfind('\0') - prefix.size());
  PICKET_ASSIGN(target, Path::Parse(PathOfKey(key)));
  PICKET_ASSIGN(upload, in_.uploads().FindToManage(target, UploadTable::IdIn(row_key), owner_));
  const auto date = ExpiryOfUpload(rules_, key, upload.row.started_ns(), in_.clock.day_seconds());
  if (!date || date->seconds > in_.clock.seconds() || in_.sessions.HasPendingIn(upload.directory.id, InodeId()))
    return std::nullopt;
  const Purpose purpose = PICKET_MUTANT(expiry_upload_guarded) ? Purpose::kExempt : Purpose::kLive;
  PICKET_TRY(in_.names.Resolve(&owner_, kRootInode, upload.path, purpose));
  PICKET_TRY(ReadRowsOfRemoval(upload.directory, upload.path));
  return Abort{std::move(upload), owner_.user(), std::string(date->rule_id)};
}

}  // namespace picket
