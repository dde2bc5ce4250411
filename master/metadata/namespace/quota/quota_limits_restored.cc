// The part of QuotaLimits that checks restores from snapshots, and moves of what was restored (I1040).
#include <algorithm>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/quota/quota_limits.h"

namespace picket {

Result<QuotaUse> QuotaLimits::GrowthBy(const Restoration& restoration, InodeId quota) const {
  const Entry& source = *restoration.source;
  PICKET_ASSIGN(family, FamilyInQuota::ForRestore(names_, source.id, source.as_of, quota, restoration.is_left_out));
  const bool counts_already = restoration.joins && family.KeepsName();
  uint64_t bytes = restoration.copied_bytes + (counts_already ? 0 : restoration.later_bytes);
  for (const Restoration::Chunk& chunk : restoration.chunks) {
    PICKET_ASSIGN(kept, restoration.joins ? family.KeepsShownChunk(chunk.index, chunk.id) : false);
    if (!kept) bytes += chunk.length;
  }
  return QuotaUse{counts_already ? 0 : restoration.names, bytes * restoration.replication};
}

Status QuotaLimits::CheckRestoration(InodeId at, const Restoration& restoration) const {
  PICKET_ASSIGN(limits, LimitsOf(at));
  for (const Limit& limit : limits) {
    PICKET_ASSIGN(more, GrowthBy(restoration, limit.directory));
    PICKET_TRY(CheckWithOpen(limit, more, {}));
  }
  return {};
}

Status QuotaLimits::AddNeeds(InodeId at, const Restoration& restoration, proto::RestoreEntryResponse* response) const {
  PICKET_ASSIGN(limits, LimitsOf(at));
  for (const Limit& limit : limits) {
    PICKET_ASSIGN(more, GrowthBy(restoration, limit.directory));
    if (more == QuotaUse()) continue;
    proto::RestoreEntryResponse::Need& need = *response->add_needs();
    need.set_directory(limit.directory.value);
    const auto path = names_.PathOf(limit.directory).value_or(std::nullopt);
    if (path && IsVisibleToAll(names_, *path)) need.set_path(path->ToString());
    need.set_names(more.names);
    need.set_bytes(more.bytes);
    need.set_free_names(limit.max.names - std::min(limit.max.names, limit.usage.use.names));
    need.set_free_bytes(limit.max.bytes - std::min(limit.max.bytes, limit.usage.use.bytes));
    need.set_shrinking(limit.usage.shrinking);
  }
  return {};
}

Result<bool> QuotaLimits::IsLimited(InodeId at) const {
  PICKET_ASSIGN(limits, LimitsOf(at));
  return !limits.empty();
}

Status QuotaLimits::AddRestored(const Entry& top, const Quotas::Tree& tree, InodeId quota, QuotaUse* more,
                                QuotaUse* counted) const {
  RestoredUsage& restored = quotas_.restored();
  if (!restored.copies().any() || PICKET_MUTANT(quota_restored_moves)) return {};
  PICKET_ASSIGN(before, restored.CreditOf(quota));
  PICKET_ASSIGN(after, restored.CreditAfterMove(top.id, tree.inodes, tree.has_places, quota));
  *more += before;
  *counted += after;
  return {};
}

}  // namespace picket
