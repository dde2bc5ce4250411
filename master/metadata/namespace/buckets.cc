#include "master/metadata/namespace/buckets.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/object_names.h"

namespace picket {
namespace {

Error NoSuchBucket(const Path& bucket) {
  return Error(Code::kNotFound, fmt::format("there is no bucket {}", bucket.Quoted()))
      .WithDetail(ErrorDetail::kNoBucket)
      .WithNextStep("create it first");
}

}  // namespace

Error NoSuchUpload(const Path& path) {
  return Error(Code::kNotFound, fmt::format("{}: the multipart upload has ended, or was never begun", path.Quoted()))
      .WithDetail(ErrorDetail::kNoUpload)
      .WithNextStep("begin a new upload");
}

Error NotPublic() {
  return Error(Code::kPermissionDenied, "the request is not signed, and what it asks for is not public")
      .WithDetail(ErrorDetail::kNotPublic)
      .WithNextStep("sign it with an access key");
}

bool IsInUpload(std::string_view key) {
  for (size_t at = key.find(kUploadNamePrefix); at != key.npos; at = key.find(kUploadNamePrefix, at + 1)) {
    if (at == 0 || key[at - 1] == '/') return true;
  }
  return false;
}

Status EnterBucket(size_t depth, Resolved* at) {
  const std::vector<std::string>& names = at->path.names();
  if (at->path.is_anchored() || depth == 0 || depth >= names.size()) {
    return Fail(Code::kInvalidArgument, fmt::format("{} does not consist of a bucket and a key", at->path.Quoted()));
  }
  const bool exists = at->depth > depth || (at->depth == depth && !at->blocked) || PICKET_MUTANT(s3_bucket_exists);
  if (!exists || names.front() == kTrashName) return Fail(NoSuchBucket(at->path.Prefix(depth)));
  if (!at->has_parent() && names[names.size() - 2].starts_with(kUploadNamePrefix)) return Fail(NoSuchUpload(at->path));
  if (at->directory) at->directory->stays_implicit = true;
  return {};
}

Result<Resolved> ResolveBucket(const Namespace& names, const proto::Caller& caller, std::string_view path) {
  auto at = names.Resolve(&caller, path, Purpose::kRead);
  if (!at) return at;
  if (at->path.is_root() || at->path.IsInTrash() || !at->target || !at->target->is_directory()) {
    return Fail(NoSuchBucket(at->path));
  }
  return at;
}

Result<Entry> FindBucketForAnybody(const Namespace& names, std::string_view path) {
  if (const auto parsed = Path::Parse(path); !parsed || parsed->IsInSnapshot()) return Fail(NotPublic());
  proto::Caller caller;
  caller.set_user("/");  // which owns nothing
  caller.set_verified(true);
  caller.set_superuser(true);
  auto bucket = TargetOf(ResolveBucket(names, caller, path));
  if (bucket || bucket.error().detail != ErrorDetail::kNoBucket) return bucket;
  caller.set_superuser(false);
  if (!names.Resolve(&caller, path, Purpose::kId)) return Fail(NotPublic());
  return bucket;
}

Result<Entry> BucketOf(const Namespace& names, size_t bucket_depth, const Resolved& at) {
  return names.Resolve(at.path.Prefix(bucket_depth));
}

Status NoteBucketOwner(const Namespace& names, size_t bucket_depth, const Resolved& at, Namespace::Ownership* as) {
  if (at.path.names().size() == bucket_depth + 1) {
    as->bucket_owner = at.directory->inode.owner();
    return {};
  }
  PICKET_ASSIGN(bucket, BucketOf(names, bucket_depth, at));
  as->bucket_owner = bucket.inode.owner();
  return {};
}

}  // namespace picket
