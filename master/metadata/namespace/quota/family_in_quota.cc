#include "master/metadata/namespace/quota/family_in_quota.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {

Status FamilyInQuota::AddIfLive(InodeId member, InodeId quota) {
  PICKET_ASSIGN(row, names_->store().View(keys::Inode(member)));
  if (!row.has_value()) return {};
  PICKET_ASSIGN(covering, names_->quotas().Covering(member));
  if (std::ranges::count(covering, quota) != 0) live_.push_back(member);
  return {};
}

Result<FamilyInQuota> FamilyInQuota::Beside(const Namespace& names, InodeId id, InodeId quota) {
  PICKET_ASSIGN(family, names.quotas().restored().copies().FamilyOf(id));
  FamilyInQuota others(names);
  for (const InodeId member : family.members) {
    if (member == id || PICKET_MUTANT(quota_restored_kept)) continue;
    PICKET_TRY(others.AddIfLive(member, quota));
    if (others.shown_) continue;
    PICKET_ASSIGN(shown, names.retained().IsShownIn(keys::Inode(member), quota));
    others.shown_ = shown;
  }
  return others;
}

Result<FamilyInQuota> FamilyInQuota::ForRestore(const Namespace& names, InodeId source, uint64_t as_of, InodeId quota,
                                                const IsLeftOut& is_left_out) {
  PICKET_ASSIGN(shown,
                names.retained().Covers(quota, names.retained().PlacesOf(keys::Inode(source), as_of, as_of + 1)));
  FamilyInQuota all(names);
  all.shown_ = shown && !PICKET_MUTANT(quota_restored_once);
  if (!all.shown_) return all;
  PICKET_ASSIGN(family, names.quotas().restored().copies().FamilyOf(source));
  for (const InodeId member : family.members) {
    PICKET_ASSIGN(left_out, is_left_out(member));
    if (!left_out) PICKET_TRY(all.AddIfLive(member, quota));
  }
  return all;
}

Result<bool> FamilyInQuota::KeepsShownChunk(uint64_t index, ChunkId chunk) const {
  for (const InodeId member : live_) {
    PICKET_ASSIGN(place, names_->store().Get(keys::FileChunk(member, index)));
    if (place == keys::EncodeU64(chunk.value)) return false;
  }
  return shown_;
}

Result<bool> FamilyInQuota::MayKeepChunk(uint64_t index, ChunkId chunk) const {
  if (!shown_) return false;
  PICKET_ASSIGN(references, names_->store().Get(keys::Shares(chunk)));
  if (keys::DecodeU64(references.value_or("")) < 2) return false;
  return KeepsShownChunk(index, chunk);
}

}  // namespace picket
