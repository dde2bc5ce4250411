#include "master/metadata/namespace/access/scope.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "master/metadata/namespace/bucket_settings.h"
#include "master/metadata/namespace/buckets.h"
#include "master/metadata/namespace/guards/dormancy.h"

namespace picket {
namespace {

std::string TopOfScope(const proto::AccessScope& scope) {
  return scope.directory().empty() ? scope.bucket() : scope.bucket() + "/" + scope.directory();
}

std::vector<std::string_view> RightsOfScope(const proto::AccessScope& scope) {
  std::vector<std::string_view> rights;
  if (scope.may_read()) rights.emplace_back("read");
  if (scope.may_list()) rights.emplace_back("list");
  if (scope.may_write()) rights.emplace_back("write");
  if (scope.may_delete()) rights.emplace_back("delete");
  return rights;
}

}  // namespace

Status CheckNewScope(const proto::AccessScope& scope) {
  const std::string top = TopOfScope(scope);
  PICKET_ASSIGN(path, Path::Parse(top));
  if (scope.bucket().size() < 2 || path.Absolute() != top || top.size() > kMaxObjectKeyBytes || path.IsInSnapshot() ||
      path.IsInTrash() || IsInUpload(top)) {
    return Fail(
        Error(Code::kInvalidArgument, Quoted(top) + " cannot be the scope of an access key")
            .WithNextStep(fmt::format("name a bucket or a directory in it, in at most {} bytes", kMaxObjectKeyBytes)));
  }
  if (!proto::AccessScope::GetReflection()->GetUnknownFields(scope).empty()) {
    return Fail(Error(Code::kUnsupported, "this master does not know a part of that scope").WithNextStep("upgrade it"));
  }
  if (!RightsOfScope(scope).empty()) return {};
  return Fail(Code::kInvalidArgument, "a key's scope needs at least one of the rights read, list, write and delete");
}

Status CallerScope::Require(bool allowed, std::string_view what, std::string_view path) const {
  if (allowed) return {};
  if (anonymous()) return Fail(NotPublic());
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("this access key may not {}{}: it allows only {} in {}", what,
                                path.empty() ? "" : " " + Quoted(path), fmt::join(RightsOfScope(rights()), ", "),
                                Quoted(TopOfScope(rights()))))
                  .WithDetail(ErrorDetail::kOutsideScope)
                  .WithNextStep("use another key; see 'picket s3 key create --help'"));
}

// Names suffice, because the master follows no symbolic link, and Path refuses "..". A path that begins at an inode
// does not parse.
std::optional<std::string> CallerScope::KeyOf(std::string_view path, bool is_directory) const {
  const auto parsed = Path::Parse(path);
  if (!parsed) return std::nullopt;
  const std::string absolute = parsed->Absolute();
  const std::string& bucket = rights().bucket();
  if (absolute == bucket) return "";
  if (!absolute.starts_with(bucket + "/")) return std::nullopt;
  return absolute.substr(bucket.size() + 1) + (is_directory ? "/" : "");
}

bool CallerScope::Covers(std::string_view key) const {
  return rights().directory().empty() || key.starts_with(rights().directory() + "/");
}

bool CallerScope::Contains(std::string_view path, bool is_directory) const {
  const std::string key = KeyOf(path, is_directory).value_or("");
  return (!key.empty() && Covers(key)) || PICKET_MUTANT(scope_path);
}

Result<proto::BucketSettings> CallerScope::Settings() const {
  PICKET_ASSIGN(bucket, FindBucketForAnybody(names_, rights().bucket()));
  return SettingsOfBucket(names_.store(), bucket);
}

Status CallerScope::CheckListing(std::string_view path, std::string_view prefix) const {
  const std::string listed = fmt::format("{}/{}", path, prefix);
  if (!IsBucket(path)) return Require(rights().may_write() && Contains(path) && IsInUpload(path), "list", listed);
  if (!anonymous()) return Require(rights().may_list() && Covers(prefix), "list", listed);
  PICKET_ASSIGN(settings, Settings());
  return Require(IsPublicListing(settings, prefix), "list");
}

Status CallerScope::CheckRead(std::string_view path, const Entry* target) const {
  const bool is_directory = path.ends_with('/') && (target == nullptr || target->is_directory());
  // rclone begins by asking whether its directory is an object, and gives up after a refusal.
  if (!is_directory && (target == nullptr || target->is_directory()) && Contains(path, true) && !Contains(path)) {
    return Fail(Code::kNotFound, Quoted(path) + " is not an object");
  }
  PICKET_TRY(Require(Contains(path, is_directory), "read", path));
  // A gateway reads the parts of an upload in order to join them.
  if (!anonymous()) return Require(IsInUpload(path) ? rights().may_write() : rights().may_read(), "read", path);
  PICKET_ASSIGN(settings, Settings());
  const std::string key = KeyOf(path, is_directory).value_or("");
  // As in S3, those who may list a key learn that it is missing.
  const bool missing = target == nullptr || target->is_directory() != is_directory || target->inode.implicit();
  PICKET_ASSIGN(object, target != nullptr ? WithoutDormantAcl(names_, *target) : Entry());
  return Require(IsPublicObject(settings, key, &object) || (missing && IsPublicListing(settings, key)), "read");
}

Status CallerScope::CheckWrite(std::string_view path, bool is_directory, bool replaces) const {
  PICKET_TRY(Require(rights().may_write() && Contains(path, is_directory), "write", path));
  const bool keeps_objects = !replaces || IsInUpload(path) || PICKET_MUTANT(scope_overwrite);
  return Require(keeps_objects || rights().may_delete(), "overwrite", path);
}

Status CallerScope::CheckInode(InodeId id, uint64_t as_of, bool writes) const {
  const std::string what = fmt::format("{} file {}", writes ? "write" : "read", ToString(id));
  if (PICKET_MUTANT(scope_inode)) return {};
  PICKET_TRY(Require(!writes || rights().may_write(), what));
  if (const auto snapshot = names_.snapshots().all().find(as_of); snapshot != names_.snapshots().all().end()) {
    const InodeId top(snapshot->second.directory());
    PICKET_ASSIGN(path, names_.PathOf(top));
    auto above = names_.Get(id, as_of);
    while (above && above->id != top) above = names_.ParentOf(*above);
    if (!above && above.error().code != Code::kNotFound) return Fail(above.error());
    return Require(rights().may_read() && above && path && Contains(path->Child(kSnapshotsName).Absolute()), what);
  }
  const auto file = names_.Get(id, as_of);
  if (!file) return writes && file.error().code == Code::kNotFound ? Status() : Fail(file.error());
  if (file->inode.replaces() != 0) {
    return Require(rights().may_write() && Contains(file->inode.publication().path()), what);
  }
  PICKET_ASSIGN(paths, names_.PathsOf(id));
  // A step of a session that has ended must get its remembered response, or the true cause.
  if (std::ranges::all_of(paths, &Path::IsInTrash)) return writes ? Status() : CheckRemovedFile(*file);
  const auto allows = [&](const Path& path) {
    return writes ? Contains(path.Absolute()) : CheckRead(path.Absolute(), &*file).has_value();
  };
  return Require(std::ranges::any_of(paths, allows), what);
}

// A download goes on after its object was replaced or deleted. The key is no longer known then, but the bucket is.
Status CallerScope::CheckRemovedFile(const Entry& file) const {
  PICKET_ASSIGN(bucket, FindBucketForAnybody(names_, rights().bucket()));
  PICKET_ASSIGN(settings, SettingsOfBucket(names_.store(), bucket));
  const bool by_policy = !settings.policy().keys().empty() && !file.inode.closed_to_others();
  PICKET_ASSIGN(object, WithoutDormantAcl(names_, file));
  const bool reads = anonymous() ? object.inode.public_read() || by_policy : rights().may_read();
  for (Result<Entry> above = file; reads && above; above = names_.ParentOf(*above)) {
    if (std::ranges::count(above->inode.trashed_parents(), bucket.id, Namespace::ParentId) > 0) return {};
  }
  return Fail(Code::kNotFound, fmt::format("file {} does not exist any more: it was deleted", ToString(file.id)));
}

}  // namespace picket
