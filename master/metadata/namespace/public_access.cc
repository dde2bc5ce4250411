#include "master/metadata/namespace/public_access.h"

#include <ranges>
#include <utility>
#include <vector>

#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "master/metadata/namespace/bucket_settings.h"

namespace picket {

void PublicReasons::ShowIn(proto::FileStatus* status) const {
  status->set_public_by_acl(by_acl);
  status->set_public_by_policy(by_policy);
}

std::string PublicReasons::Text() const {
  if (by_acl && by_policy) return "acl,policy";
  return by_acl ? "acl" : "policy";
}

Result<const proto::BucketSettings*> PublicLookup::SettingsOf(const Entry& bucket) {
  if (const auto known = settings_.find(bucket.id); known != settings_.end()) return &known->second;
  PICKET_ASSIGN(settings, SettingsOfBucket(names_.store(), bucket));
  return &settings_.emplace(bucket.id, std::move(settings)).first->second;
}

Result<const PublicLookup::Place*> PublicLookup::PlaceOf(InodeId directory) {
  std::vector<std::pair<InodeId, Place>> unknown;  // from the directory upwards
  const Place* known = nullptr;
  for (InodeId id = directory; known == nullptr;) {
    if (const auto found = places_.find(id); found != places_.end()) {
      known = &found->second;
      break;
    }
    PICKET_ASSIGN(above, names_.Find(id));
    if (!above || above->inode.trashed() || !Namespace::IsLinked(above->inode)) {
      known = &places_.emplace(id, Place{.is_removed = true}).first->second;
      break;
    }
    Place place{.name = above->inode.name()};
    if (above->inode.has_bucket_settings()) {
      PICKET_ASSIGN(settings, SettingsOf(*above));
      if (!settings->policy().keys().empty()) place.settings = settings;
    }
    unknown.emplace_back(id, std::move(place));
    id = Namespace::ParentId(above->inode);
  }
  for (auto& [id, place] : std::views::reverse(unknown)) {
    place.parent = known;
    place.is_removed = known->is_removed;
    place.is_under_policy = !place.is_removed && (known->is_under_policy || place.settings != nullptr);
    known = &places_.emplace(id, std::move(place)).first->second;
  }
  return known;
}

Result<bool> PublicLookup::IsUnderPolicy(InodeId directory) {
  if (!names_.may_have_bucket_settings()) return false;
  PICKET_ASSIGN(place, PlaceOf(directory));
  return place->is_under_policy;
}

Result<bool> PublicLookup::IsNamedByPolicy(const Entry& entry) {
  if (entry.inode.closed_to_others()) return false;
  const auto is_named = [&](InodeId directory, const std::string& name) -> Result<bool> {
    PICKET_ASSIGN(first, PlaceOf(directory));
    std::string key = name + (entry.is_directory() ? "/" : "");
    for (const Place* at = first; at->is_under_policy && key.size() <= kMaxObjectKeyBytes; at = at->parent) {
      if (at->settings != nullptr && IsPublicByPolicy(*at->settings, key, &entry)) return true;
      key.insert(0, at->name + "/");
    }
    return false;
  };
  Result<bool> named = is_named(Namespace::ParentId(entry.inode), entry.inode.name());
  for (const record::Inode::Name& other : entry.inode.other_names()) {
    if (!named || *named) break;
    const InodeId directory(other.parent());
    if (places_.size() >= kMaxDirectoriesForOtherNames && !places_.contains(directory)) return true;
    named = is_named(directory, other.name());
  }
  return named;
}

Result<PublicReasons> PublicLookup::Of(const Entry& entry) {
  if (entry.as_of != kNow || entry.snapshots) return PublicReasons();
  const record::Inode& inode = entry.inode;
  PublicReasons reasons{.by_acl = inode.public_read()};
  if (!names_.may_have_bucket_settings() || !Namespace::IsLinked(inode) || inode.has_special()) return reasons;
  if (inode.has_bucket_settings()) {
    PICKET_ASSIGN(settings, SettingsOf(entry));
    const proto::PublicPolicy& policy = settings->policy();
    reasons.by_acl = reasons.by_acl || settings->public_listing();
    reasons.by_policy = !policy.keys().empty() || !policy.prefixes().empty();
  }
  if (reasons.by_policy) return reasons;
  PICKET_ASSIGN(named, IsNamedByPolicy(entry));
  reasons.by_policy = named && !PICKET_MUTANT(public_policy_shown);
  return reasons;
}

Status EndPublicAcl(const Namespace& names, Batch* batch, Entry* entry) {
  entry->inode.clear_public_read();
  PICKET_ASSIGN(settings, SettingsOfBucket(names.store(), *entry));
  if (!settings.public_listing()) return {};
  settings.clear_public_listing();
  return PutBucketSettings(batch, settings, entry);
}

Result<PublicReasons> FollowRightsOfOthers(const Namespace& names, Batch* batch, bool sets_others, Entry* entry) {
  const bool open_to_others = OthersMayRead(entry->inode);
  if (open_to_others) entry->inode.clear_closed_to_others();
  auto reasons = PublicLookup(names).Of(*entry);
  if (!reasons || open_to_others || !sets_others || PICKET_MUTANT(closing_ends_public)) return reasons;
  if (reasons->by_acl) PICKET_TRY(EndPublicAcl(names, batch, entry));
  // The mode of a directory says nothing about the objects in it: a bucket has 0700.
  if (entry->is_directory()) return PublicReasons{.by_policy = reasons->by_policy};
  // Also where no policy applies yet: one may be set later, or the file be moved or linked below one.
  entry->inode.set_closed_to_others(true);
  return PublicReasons();
}

}  // namespace picket
