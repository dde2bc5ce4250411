// The ACL of an inode: how it is stored, and what it allows (I250). Pure.
//
// The mode holds the entries of the owner and the others, and the mask, or without a mask the owning group's entry.
// Inode::acl holds the rest, sorted by AclKey, and is absent if there is no rest. So chmod changes the mask.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "proto/client_master.pb.h"
#include "proto/records.pb.h"

namespace picket {

struct AclKey {
  proto::AclEntry::Type type;
  std::string name = {};
  auto operator<=>(const AclKey&) const = default;
};
using AclRights = std::map<AclKey, uint32_t>;

// All entries, including those that the mode holds.
struct FullAcl {
  AclRights access;
  AclRights defaults;

  static FullAcl Of(const record::Inode& inode);
  // Sets the ACL and the nine permission bits. REQUIRES: it is valid (acl_change.h).
  void StoreIn(record::Inode* inode) const;
  proto::Acl ToProto() const;
};

inline bool HasAclMask(const record::Inode& inode) {
  return !inode.acl().entries().empty() && !inode.acl().entries(0).is_default();
}
inline bool HasDefaultAcl(const record::Inode& inode) {
  return !inode.acl().entries().empty() && inode.acl().entries().rbegin()->is_default();
}
// Of the entries outside the mode.
bool HasSameAcl(const record::Inode& a, const record::Inode& b);

// REQUIRES: HasAclMask, and the caller is not the owner.
bool AclAllows(const record::Inode& inode, const proto::Caller& caller, uint32_t rights);

// Gives that user full rights to an inode of another user. Nobody else gains a right.
void ShareWithBucketOwner(const std::string& owner, record::Inode* inode);

// Removes the ACL, and leaves a mode that gives nobody more than before.
void FlattenAcl(record::Inode* inode);

}  // namespace picket
