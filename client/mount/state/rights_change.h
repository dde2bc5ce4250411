// Whether a change of an entry's mode, owner or ACL may give anybody but its owner more rights.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "proto/acl.pb.h"
#include "proto/client_master.pb.h"

namespace picket::mount {

// What is not set stays as it is.
struct RightsChange {
  std::optional<uint32_t> mode = {};
  std::optional<std::string> owner = {};
  std::optional<std::string> group = {};
  std::optional<proto::Acl> acl = {};  // all access entries

  // True if it gives nothing, whatever the rights are now.
  bool ExcludesOthers() const { return !owner && !group && !acl && (mode.value_or(0) & 0077) == 0; }
  // `extended` is the entry's ACL, or empty if it has only a mode.
  bool MayGiveRights(const proto::FileStatus& status, const proto::Acl& extended) const;
};

proto::Acl AclOfMode(uint32_t mode);

}  // namespace picket::mount
