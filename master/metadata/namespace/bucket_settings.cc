#include "master/metadata/namespace/bucket_settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "master/metadata/namespace/buckets.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

bool MatchesAnyPattern(const auto& patterns, std::string_view text) {
  return std::ranges::any_of(patterns, [text](const proto::PublicPolicy::Pattern& pattern) {
    return pattern.exact() ? text == pattern.text() : text.starts_with(pattern.text());
  });
}

bool CanBePublic(std::string_view key) {
  const bool in_snapshot = fmt::format("/{}/", key).contains(fmt::format("/{}/", kSnapshotsName));
  return (!in_snapshot && !IsInUpload(key)) || PICKET_MUTANT(public_only_present);
}

}  // namespace

Result<proto::BucketSettings> SettingsOfBucket(MetaStore& store, const Entry& directory) {
  if (!directory.inode.has_bucket_settings() || directory.as_of != kNow) return proto::BucketSettings();
  PICKET_ASSIGN(row, store.GetAs<proto::BucketSettings>(keys::Bucket(directory.id)));
  return std::move(row).value_or(proto::BucketSettings());
}

Status PutBucketSettings(Batch* batch, const proto::BucketSettings& settings, Entry* directory) {
  const size_t bytes = settings.ByteSizeLong();
  if (bytes > kMaxBucketSettingsBytes) {
    return Fail(
        Error(Code::kInvalidArgument,
              fmt::format("the policy, CORS rules and expiry rules of bucket {} would take {} bytes; the limit is {}",
                          Quoted(directory->inode.name()), bytes, kMaxBucketSettingsBytes))
            .WithDetail(ErrorDetail::kTooLarge)
            .WithNextStep("use fewer or shorter rules"));
  }
  if (bytes > 0) {
    batch->Put(keys::Bucket(directory->id), settings);
  } else if (directory->inode.has_bucket_settings()) {
    batch->Remove(keys::Bucket(directory->id));
  }
  directory->inode.set_has_bucket_settings(bytes > 0);
  return {};
}

bool IsPublicObject(const proto::BucketSettings& settings, std::string_view key, const Entry* object) {
  const bool marked = object != nullptr && object->inode.public_read();
  return (CanBePublic(key) && (marked || PICKET_MUTANT(public_object))) || IsPublicByPolicy(settings, key, object);
}

bool IsPublicByPolicy(const proto::BucketSettings& settings, std::string_view key, const Entry* object) {
  const bool closed = object != nullptr && object->inode.closed_to_others();
  return !closed && MatchesAnyPattern(settings.policy().keys(), key) && CanBePublic(key);
}

bool IsPublicListing(const proto::BucketSettings& settings, std::string_view prefix) {
  return CanBePublic(prefix) && (settings.public_listing() || MatchesAnyPattern(settings.policy().prefixes(), prefix));
}

}  // namespace picket
