// What a copy may take from a source that has an ACL (I252). Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "picket/acl.h"

namespace picket::cli {

using AclEntries = std::vector<client::AclEntry>;

// The three entries that say the same as the mode.
AclEntries AclOfMode(uint32_t mode);
// The rights of one of the entries, after the mask.
uint32_t EffectiveRights(const AclEntries& acl, const client::AclEntry& entry);
// The part of `mode` that gives nobody more without the ACL than with it.
uint32_t ModeWithoutAcl(uint32_t mode, const AclEntries& acl);
// For a copy with another group: that group and the others get only what everybody had.
AclEntries AclForAnyGroup(const AclEntries& acl);

}  // namespace picket::cli
