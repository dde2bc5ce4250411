// POSIX access control lists, with the rules of HDFS (docs/acls.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "picket/status.h"

namespace picket::client {

enum class AclType : uint8_t { kUser, kGroup, kMask, kOther };

struct AclEntry {
  AclType type = AclType::kUser;
  std::string name = {};    // empty: the owner or the owning group
  uint32_t rights = 0;      // 4 read, 2 write, 1 execute
  bool is_default = false;  // of a directory: new files and directories in it inherit the entry

  bool operator==(const AclEntry&) const = default;
  // "default:user:ann:r-x"
  std::string ToString() const;
};

// Parses "user:ann:rw-,default:group::r-x", or without rights "user:ann,default:group:staff".
Result<std::vector<AclEntry>> ParseAcl(std::string_view text, bool with_rights = true);

enum class AclChange : uint8_t {
  kSet = 1,        // replaces the access ACL, the default ACL or both: those of which entries are given
  kModify,         // adds or replaces the entries
  kRemoveEntries,  // their rights are ignored
  kRemoveDefault,
  kRemoveAll,  // leaves only the mode
};

// The group of what Hadoop clients create.
enum class NewFileGroup : uint8_t { kCreator, kDirectory };

}  // namespace picket::client
