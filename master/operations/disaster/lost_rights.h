// A file may have been made private, and then written, after the metadata that were restored. So a file that may have
// newer content is left to its owner, unless the restore has brought back every change (I457).
#pragma once

#include <string>
#include <string_view>

#include "master/metadata/namespace/namespace.h"
#include "proto/archive.pb.h"

namespace picket {

// A counter of the last restore: 1 if it was from a backup, or has accepted a loss.
inline constexpr std::string_view kRestoreGoesBack = "restore_goes_back";

Result<bool> MayHaveLostChanges(MetaStore& store, const proto::RestoreReport& restore);

// Removes the rights of the group and of others; the caller stores the inode. Returns whether there were any.
Result<bool> LeaveToOwner(const Namespace& names, Batch* batch, Entry* file);

std::string NarrowedModeText(uint32_t mode, uint32_t old_mode);

}  // namespace picket
