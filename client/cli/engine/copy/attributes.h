// Gives a copy the attributes of its source, in an order that never grants more than the old or the new ones (I221).
// The same for local files and for the store.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/cli/engine/copy/acl_rules.h"
#include "picket/status.h"

namespace picket::cli {

inline constexpr uint32_t kSetIdBits = 06000;
inline constexpr uint32_t kStickyBit = 01000;

struct Attributes {
  uint32_t mode = 0;
  int64_t mtime_ns = 0;
  std::string owner = {};  // empty: unknown
  std::string group = {};
  bool directory = false;
  AclEntries acl = {};  // of a source in the store that has one
};

struct Preserved {
  bool time = false;
  bool mode = false;
  bool owner = false;   // and group
  bool xattrs = false;  // of a source in the store
  bool acl = false;     // with `mode`, within the store
};
inline constexpr Preserved kPreserveAll{.time = true, .mode = true, .owner = true};

// A file or directory. It stays the same one if its name is given to another.
class AttributeTarget {
 public:
  virtual ~AttributeTarget() = default;
  virtual client::Result<> SetMode(uint32_t mode) = 0;
  virtual client::Result<> SetTime(int64_t mtime_ns) = 0;
  virtual client::Result<> SetOwner(const std::string& owner) = 0;
  virtual client::Result<> SetGroup(const std::string& group) = 0;
  // Replaces the access and default ACLs, and returns the new mode. nullopt: nothing was done, and the mode is to be
  // set.
  virtual client::Result<std::optional<uint32_t>> SetAcl(const AclEntries&) { return std::nullopt; }

  Attributes initial;  // when it was opened
  // Set by a SetTime that succeeded, if the file system has a smaller range and took this time instead.
  std::optional<int64_t> substituted_time_ns;
};

// The part of `mode` that is safe under any owner and group: no set-ID bits, and for the group and the others only what
// both have.
uint32_t ModeForAnyGroup(uint32_t mode);

struct AppliedAttributes {
  client::Result<> owner;
  client::Result<> group;
  client::Result<> mode_and_time;
};
// Sets whatever the user may set. A file gets set-ID bits only together with both its owner and its group.
AppliedAttributes ApplyAttributes(AttributeTarget& target, const Attributes& wanted, const Preserved& preserved);

}  // namespace picket::cli
