#include "client/cli/engine/copy/local_acl.h"

#include <endian.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/xattr.h>

#include <cerrno>
#include <cstring>

#include "client/cli/engine/copy/acl_rules.h"

namespace picket::cli {

uint32_t ModeWithoutLocalAcl(const std::string& path, uint32_t mode) {
  const uint32_t owner_only = mode & ~0077U;
  if (mode == owner_only) return mode;
  const ssize_t size = getxattr(path.c_str(), kAclAttribute, nullptr, 0);
  if (size < 0) return errno == ENODATA || errno == ENOTSUP ? mode : owner_only;
  std::string value(static_cast<size_t>(size), '\0');
  if (getxattr(path.c_str(), kAclAttribute, value.data(), value.size()) != size) return owner_only;

  AclEntries acl;
  posix_acl_xattr_entry stored{};
  for (size_t at = sizeof(posix_acl_xattr_header); at + sizeof(stored) <= value.size(); at += sizeof(stored)) {
    std::memcpy(&stored, &value[at], sizeof(stored));
    const uint16_t tag = le16toh(stored.e_tag);
    client::AclEntry& entry = acl.emplace_back();
    entry.rights = le16toh(stored.e_perm);
    if (tag == ACL_USER || tag == ACL_GROUP) entry.name = std::to_string(le32toh(stored.e_id));
    if (tag == ACL_GROUP_OBJ || tag == ACL_GROUP) entry.type = client::AclType::kGroup;
    if (tag == ACL_MASK) entry.type = client::AclType::kMask;
    if (tag == ACL_OTHER) entry.type = client::AclType::kOther;
  }
  return ModeWithoutAcl(mode, acl);
}

}  // namespace picket::cli
