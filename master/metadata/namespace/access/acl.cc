#include "master/metadata/namespace/access/acl.h"

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"

namespace picket {
namespace {

void AppendAclEntries(const AclRights& entries, bool is_default, proto::Acl* acl) {
  for (const auto& [key, rights] : entries) {
    proto::AclEntry* entry = acl->add_entries();
    entry->set_type(key.type);
    entry->set_name(key.name);
    entry->set_rights(rights);
    entry->set_is_default(is_default);
  }
}

}  // namespace

FullAcl FullAcl::Of(const record::Inode& inode) {
  FullAcl acl;
  acl.access[{proto::AclEntry::USER}] = inode.mode() >> 6 & 7;
  acl.access[{HasAclMask(inode) ? proto::AclEntry::MASK : proto::AclEntry::GROUP}] = inode.mode() >> 3 & 7;
  acl.access[{proto::AclEntry::OTHER}] = inode.mode() & 7;
  for (const proto::AclEntry& entry : inode.acl().entries()) {
    (entry.is_default() ? acl.defaults : acl.access)[{entry.type(), entry.name()}] = entry.rights();
  }
  return acl;
}

void FullAcl::StoreIn(record::Inode* inode) const {
  FullAcl rest = *this;
  const auto middle = access.contains({proto::AclEntry::MASK}) ? proto::AclEntry::MASK : proto::AclEntry::GROUP;
  uint32_t mode = inode->mode() >> 9;
  for (const auto type : {proto::AclEntry::USER, middle, proto::AclEntry::OTHER}) {
    mode = mode << 3 | access.at({type});
    rest.access.erase(AclKey{type});
  }
  inode->set_mode(mode);
  inode->clear_acl();
  if (!rest.access.empty() || !defaults.empty()) *inode->mutable_acl() = rest.ToProto();
}

proto::Acl FullAcl::ToProto() const {
  proto::Acl acl;
  AppendAclEntries(access, false, &acl);
  AppendAclEntries(defaults, true, &acl);
  return acl;
}

bool HasSameAcl(const record::Inode& a, const record::Inode& b) {
  if (!a.has_acl() && !b.has_acl()) return true;
  return a.acl().SerializeAsString() == b.acl().SerializeAsString();
}

bool AclAllows(const record::Inode& inode, const proto::Caller& caller, uint32_t rights) {
  const uint32_t mask = PICKET_MUTANT(acl_mask) ? 7 : inode.mode() >> 3;
  bool in_a_group = false;
  for (const proto::AclEntry& entry : inode.acl().entries()) {
    if (entry.is_default()) break;
    const bool grants = (entry.rights() & mask & rights) == rights;
    if (entry.type() == proto::AclEntry::USER) {
      if (entry.name() == caller.user()) return grants;
    } else if (IsGroupMember(caller, entry.name().empty() ? inode.group() : entry.name())) {
      if (grants) return true;
      in_a_group = true;
    }
  }
  return !in_a_group && (inode.mode() & rights) == rights;
}

void ShareWithBucketOwner(const std::string& owner, record::Inode* inode) {
  if (owner.empty() || owner == inode->owner() || PICKET_MUTANT(bucket_owner_entry)) return;
  const bool is_directory = inode->type() == kDirectoryInode;
  const uint32_t full = is_directory ? 7 : 6;
  const uint32_t mask = inode->mode() >> 3 & 7;
  FullAcl acl = FullAcl::Of(*inode);
  for (auto& [key, rights] : acl.access) {
    if (key.type == proto::AclEntry::GROUP || !key.name.empty()) rights &= mask | ~full;  // because the mask widens
  }
  acl.access[{proto::AclEntry::USER, owner}] |= full;
  acl.access[{proto::AclEntry::MASK}] = mask | full;
  acl.StoreIn(inode);
  if (is_directory) inode->set_bucket_owner(owner);
}

void FlattenAcl(record::Inode* inode) {
  const uint32_t mask = inode->mode() >> 3 & 7;
  uint32_t group = mask;
  uint32_t other = inode->mode() & 7;
  for (const proto::AclEntry& entry : inode->acl().entries()) {
    if (entry.is_default() || PICKET_MUTANT(acl_flattened)) break;
    // A named user may be in the owning group, and anybody who is named may be among the others.
    if (entry.type() == proto::AclEntry::USER || entry.name().empty()) group &= entry.rights();
    if (!entry.name().empty()) other &= entry.rights() & mask;
  }
  inode->set_mode((inode->mode() & 07700) | group << 3 | other);
  inode->clear_acl();
}

}  // namespace picket
