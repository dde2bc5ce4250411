// The part of a Namespace that decides what a new inode takes from its directory: the group and the ACL (I251).
#include "common/base/mutation.h"
#include "master/metadata/namespace/access/acl.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {

void Namespace::SetGroupFromDirectory(Batch* batch, bool from_directory) {
  group_from_directory_ = from_directory;
  batch->Put(keys::Counter(keys::kNewFileGroup), keys::EncodeU64(from_directory ? 1 : 0));
}

Entry Namespace::NewInodeIn(Batch* batch, const Entry& directory, uint32_t type, const Ownership& as, InodeId id) {
  Entry entry = NewInode(batch, type, as, id);
  Inherit(directory, as, &entry);
  return entry;
}

void Namespace::Inherit(const Entry& directory, const Ownership& as, Entry* entry) const {
  record::Inode& inode = entry->inode;
  inode.set_volume(directory.inode.volume());
  inode.set_closed_to_others(as.closed_to_others);
  const bool shared = !as.bucket_owner.empty() && as.shares_file;
  if (as.kept_acl) {
    if (!as.kept_acl->entries().empty() && !PICKET_MUTANT(acl_kept)) *inode.mutable_acl() = *as.kept_acl;
    if (shared) ShareWithBucketOwner(as.bucket_owner, &inode);
    return;
  }
  const record::Inode& parent = directory.inode;
  const bool setgid = (parent.mode() & kSetGroupId) != 0;
  const bool hdfs_rule = as.may_inherit_group && (group_from_directory_ || PICKET_MUTANT(new_file_group));
  if ((setgid || hdfs_rule) && !parent.group().empty() && parent.group() != as.group) {
    inode.set_group(parent.group());
    // The creator need not be a member (CVE-2018-13405).
    const bool runs_as_group = ((as.mode | as.umasked_bits) & kGroupMayExecute) != 0;
    if (runs_as_group && !(as.creator && MaySetGroupId(*this, *as.creator, parent.group()))) {
      ClearSetId(&inode, kSetGroupId);
    }
  }
  if (setgid && entry->is_directory()) inode.set_mode(inode.mode() | kSetGroupId);
  if (HasDefaultAcl(parent)) {
    FullAcl acl = FullAcl::Of(parent);
    acl.access = acl.defaults;
    if (entry->is_file()) acl.defaults.clear();
    acl.StoreIn(&inode);
    if (!PICKET_MUTANT(acl_create_mode)) inode.set_mode(inode.mode() & (07000 | as.mode | as.umasked_bits));
  }
  if (shared) ShareWithBucketOwner(as.bucket_owner, &inode);
}

Namespace::Ownership Namespace::OwnershipOfParents(const Ownership& file, uint32_t mode, const Entry& directory) const {
  if (!file.may_inherit_group || !group_from_directory_)
    return {file.owner, file.group, mode, 0777 & ~mode, file.may_inherit_group, std::nullopt, file.bucket_owner};
  // HDFS copies the ancestor's mode. Here neither its mask nor the rights that its sticky bit restricts are passed on.
  record::Inode ancestor = directory.inode;
  FlattenAcl(&ancestor);
  const bool sticky = (ancestor.mode() & 01000) != 0;
  return {file.owner, file.group, ancestor.mode() & (sticky ? 0755 : 0777), directory.inode.mode() & 0777, true};
}

}  // namespace picket
