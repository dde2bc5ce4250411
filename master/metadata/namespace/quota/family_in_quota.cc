#include "master/metadata/namespace/quota/family_in_quota.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {

Status FamilyInQuota::AddIfLive(InodeId member, InodeId quota) {
  const auto row = names_->store().View(keys::Inode(member));
  if (!row) return Fail(row.error());
  if (!row->has_value()) return {};
  const auto covering = names_->quotas().Covering(member);
  if (!covering) return Fail(covering.error());
  if (std::ranges::count(*covering, quota) != 0) live_.push_back(member);
  return {};
}

Result<FamilyInQuota> FamilyInQuota::Beside(const Namespace& names, InodeId id, InodeId quota) {
  const auto family = names.quotas().restored().copies().FamilyOf(id);
  if (!family) return Fail(family.error());
  FamilyInQuota others(names);
  for (const InodeId member : family->members) {
    if (member == id || PICKET_MUTANT(quota_restored_kept)) continue;
    PICKET_TRY(others.AddIfLive(member, quota));
    if (others.shown_) continue;
    const auto shown = names.retained().IsShownIn(keys::Inode(member), quota);
    if (!shown) return Fail(shown.error());
    others.shown_ = *shown;
  }
  return others;
}

Result<FamilyInQuota> FamilyInQuota::ForRestore(const Namespace& names, InodeId source, uint64_t as_of, InodeId quota,
                                                const IsLeftOut& is_left_out) {
  const auto shown = names.retained().Covers(quota, names.retained().PlacesOf(keys::Inode(source), as_of, as_of + 1));
  if (!shown) return Fail(shown.error());
  FamilyInQuota all(names);
  all.shown_ = *shown && !PICKET_MUTANT(quota_restored_once);
  if (!all.shown_) return all;
  const auto family = names.quotas().restored().copies().FamilyOf(source);
  if (!family) return Fail(family.error());
  for (const InodeId member : family->members) {
    const auto left_out = is_left_out(member);
    if (!left_out) return Fail(left_out.error());
    if (!*left_out) PICKET_TRY(all.AddIfLive(member, quota));
  }
  return all;
}

Result<bool> FamilyInQuota::KeepsShownChunk(uint64_t index, ChunkId chunk) const {
  for (const InodeId member : live_) {
    const auto place = names_->store().Get(keys::FileChunk(member, index));
    if (!place) return Fail(place.error());
    if (*place == keys::EncodeU64(chunk.value)) return false;
  }
  return shown_;
}

Result<bool> FamilyInQuota::MayKeepChunk(uint64_t index, ChunkId chunk) const {
  if (!shown_) return false;
  const auto references = names_->store().Get(keys::Shares(chunk));
  if (!references) return Fail(references.error());
  if (keys::DecodeU64(references->value_or("")) < 2) return false;
  return KeepsShownChunk(index, chunk);
}

}  // namespace picket
