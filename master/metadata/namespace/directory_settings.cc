#include "master/metadata/namespace/directory_settings.h"

#include <algorithm>

#include "common/base/object_names.h"
#include "master/metadata/namespace/access/acl.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

bool HasPermissionsOfNewPrefix(const Namespace& names, const record::Inode& directory, const Entry& parent) {
  Namespace::Ownership as = names.OwnershipOfParents({directory.owner(), directory.group()}, 0755, parent);
  as.bucket_owner = directory.bucket_owner();
  Entry prefix;
  prefix.inode.set_type(kDirectoryInode);
  prefix.inode.set_mode(as.mode);
  prefix.inode.set_group(as.group);
  names.Inherit(parent, as, &prefix);
  // Namespace::MakeDirectory gives the owner of a missing parent the rights to write and enter.
  const bool same_mode = directory.mode() == prefix.inode.mode() || directory.mode() == (prefix.inode.mode() | 0300);
  return same_mode && directory.group() == prefix.inode.group() && HasSameAcl(directory, prefix.inode);
}

Result<bool> HasOtherXattrs(MetaStore& store, const Entry& directory) {
  if (!directory.inode.has_xattrs()) return false;
  PICKET_ASSIGN(row, store.GetAs<record::Xattrs>(keys::Xattrs(directory.id)));
  const auto is_other = [](const auto& xattr) { return !xattr.name().starts_with(kObjectAttributePrefix); };
  return row && std::ranges::any_of(row->xattrs(), is_other);
}

}  // namespace

Result<bool> HasOwnSettings(const Namespace& names, const Entry& directory, const Entry& parent) {
  const record::Inode& inode = directory.inode;
  if (inode.ownership_changed() || !HasPermissionsOfNewPrefix(names, inode, parent)) return true;
  if (inode.replication() != 0 || inode.chunk_size() != 0 || inode.has_trash_retention_ms() || inode.has_coding()) {
    return true;
  }
  if (inode.has_bucket_settings()) return true;
  const auto quota = names.quotas().all().find(directory.id);
  if (quota != names.quotas().all().end() && Quotas::HasLimits(quota->second)) return true;
  if (names.snapshots().HasAny(directory.id) || names.snapshots().marked().contains(directory.id)) return true;
  if (names.snapshots().schedules().HasAny(directory.id)) return true;
  return HasOtherXattrs(names.store(), directory);
}

}  // namespace picket
