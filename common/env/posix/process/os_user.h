// Who runs this process, as the operating system names it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace picket {

inline constexpr size_t kMaxSentGroups = 256;  // a client sends only so many of its user's groups

// Of the effective user; its number when it has no name.
std::string OsUser();
// The effective group first, then the others, at most `limit`.
std::vector<std::string> OsGroups(size_t limit);
// The same of another user; empty if the system does not know that name. May block, as on LDAP.
std::vector<std::string> OsGroupsOf(const std::string& user, size_t limit);
// The permissions that new files do not get.
uint32_t OsUmask();

}  // namespace picket
