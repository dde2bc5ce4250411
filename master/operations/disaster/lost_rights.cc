#include "master/operations/disaster/lost_rights.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "master/metadata/namespace/public_access.h"
#include "master/metadata/store/keys.h"

namespace picket {

Result<bool> MayHaveLostChanges(MetaStore& store, const proto::RestoreReport& restore) {
  // What chunkservers have heard of is only a lower bound: a new epoch resets it, and a restart can lose it.
  PICKET_ASSIGN(goes_back, store.Get(keys::Counter(kRestoreGoesBack)));
  return keys::DecodeU64(goes_back.value_or("")) != 0 || restore.seen_revision() > restore.revision();
}

Result<bool> LeaveToOwner(const Namespace& names, Batch* batch, Entry* file) {
  const uint32_t mode = file->inode.mode();
  if (!PICKET_MUTANT(adopt_makes_private)) file->inode.set_mode(mode & 0700);
  PICKET_TRY(FollowRightsOfOthers(names, batch, /*sets_others=*/true, file));
  return mode != file->inode.mode();
}

std::string NarrowedModeText(uint32_t mode, uint32_t old_mode) {
  return fmt::format("mode is now {:04o} instead of {:04o}, because a later change of its rights would be lost", mode,
                     old_mode);
}

}  // namespace picket
