// The settings in an inode that a mirror reads at its source and gives to its copy. Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "proto/xattr.pb.h"

namespace picket {

// Of a mirror's copy whose factor has not been changed since; otherwise 0.
uint32_t SourceReplicationOf(const record::Inode& inode);
proto::EntrySettings SettingsOfEntry(const Entry& entry);
// Changes the entry only in memory. kNotDormant outside a mirror's copy, where they would act at once (I1050).
Status SetEntrySettings(const Namespace& names, const proto::EntrySettings& settings, const Path& path, Batch* batch,
                        Entry* entry);

}  // namespace picket
