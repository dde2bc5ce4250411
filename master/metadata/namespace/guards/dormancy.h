// The settings that lie dormant in a mirror's copy (docs/protocol/fencing.md, "Mirrors"). They are rows that no rule
// reads, so they cannot act. Only the ACL public-read is in its inode, and has to be judged here (I1050).
// Runs on the master's executor.
#pragma once

#include <optional>

#include "master/metadata/namespace/namespace.h"

namespace picket {

// The top of the nearest dormant copy at or above the entry. For an entry in the trash, above its former path.
Result<std::optional<Entry>> DormantCopyOf(const Namespace& names, Entry entry);
// That copy, if it is changing its role and the caller holds its mirror's lock. Otherwise kNotDormant (I1053).
Result<Entry> ChangingCopyOf(const Namespace& names, const proto::Caller& caller, const Resolved& at);
Error NotDormant(const Path& path, std::string_view state);

// The settings that belong to the copy's newest snapshot (I1054).
const proto::DormantVersion& DormantVersionOf(const Namespace& names, const Entry& copy);
bool HasMirrorGuard(const Namespace& names, const Entry& directory);
// kDormantSettings. `what` is the request, which would leave the copy without them (I1052).
Error WouldDropSettings(const Path& copy, std::string_view what);

// The object as anonymous requests see it.
Result<Entry> WithoutDormantAcl(const Namespace& names, Entry object);

// These change the inode only in memory.
void RemoveDormantPages(Batch* batch, uint32_t slot, Entry* copy);
void EndDormancy(Batch* batch, Entry* copy);

}  // namespace picket
