// The border of a volume (docs/protocol/volumes.md). A caller with a volume counts as a superuser, so these checks are
// all that keeps it in (I1003). Each answer holds until the next suspension. Runs on the master's executor.
#pragma once

#include <string>

#include "master/metadata/namespace/namespace.h"

namespace picket {

// For a path that a caller with a volume has resolved. The refusal is the same whether or not the path exists.
Status CheckInsideVolume(const Namespace& names, const proto::Caller& caller, Purpose purpose, const Resolved& at);
// For any caller who reads a file by its inode. Others are judged by the mode of /volumes/NAME (I1004).
Status CheckVolumeReader(const Namespace& names, const proto::Caller& caller, const Entry& file);
// For any caller who names a file by its inode in order to write or lock it (I1000).
Status CheckVolumeWriter(const Namespace& names, const proto::Caller& caller, const Entry& file);

Error OutsideVolume(std::string_view what);
// The directory /volumes/NAME of the volume that the entry is in.
Result<Entry> TopOfVolume(const Namespace& names, const Entry& entry);
// The volume that the directory is in, or whose /volumes/NAME it is. Null if there is none.
Result<InodeId> VolumeAt(const Namespace& names, InodeId directory);
// Empty if it cannot be read.
std::string NameOfVolume(const Namespace& names, InodeId volume);
// The refusal of a change that does not come from the volume's mount.
Error OnlyItsMountWrites(const Namespace& names, InodeId volume);

}  // namespace picket
