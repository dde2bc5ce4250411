// The POSIX ACLs of local files.
#pragma once

#include <cstdint>
#include <string>

namespace picket::cli {

inline constexpr const char* kAclAttribute = "system.posix_acl_access";

// The part of a local source's mode that gives nobody more than its ACL does (I252). Follows symbolic links.
// Only the owner keeps any rights if the ACL cannot be read.
uint32_t ModeWithoutLocalAcl(const std::string& path, uint32_t mode);

}  // namespace picket::cli
