#include "client/cli/engine/copy/acl_rules.h"

namespace picket::cli {

using client::AclEntry;
using client::AclType;

AclEntries AclOfMode(uint32_t mode) {
  return {{AclType::kUser, "", mode >> 6 & 7}, {AclType::kGroup, "", mode >> 3 & 7}, {AclType::kOther, "", mode & 7}};
}

uint32_t EffectiveRights(const AclEntries& acl, const AclEntry& entry) {
  if (entry.name.empty() && entry.type != AclType::kGroup) return entry.rights;
  for (const AclEntry& mask : acl) {
    if (mask.type == AclType::kMask && mask.is_default == entry.is_default) return entry.rights & mask.rights;
  }
  return entry.rights;
}

uint32_t ModeWithoutAcl(uint32_t mode, const AclEntries& acl) {
  for (const AclEntry& entry : acl) {
    if (entry.is_default) continue;
    const uint32_t denied = 7 & ~EffectiveRights(acl, entry);
    // A named user may be in the owning group, and anybody who is named may be among the others.
    if (entry.type == (entry.name.empty() ? AclType::kGroup : AclType::kUser)) mode &= ~(denied << 3);
    if (!entry.name.empty()) mode &= ~denied;
  }
  return mode;
}

AclEntries AclForAnyGroup(const AclEntries& acl) {
  AclEntries narrowed = acl;
  for (AclEntry& entry : narrowed) {
    if (!entry.name.empty() || entry.type == AclType::kUser || entry.type == AclType::kMask) continue;
    for (const AclEntry& limit : acl) {
      if (limit.is_default == entry.is_default && limit.type != AclType::kUser) entry.rights &= limit.rights;
    }
  }
  return narrowed;
}

}  // namespace picket::cli
