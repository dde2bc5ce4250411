#include "master/service/kept_attributes.h"

#include <utility>

#include "common/base/mutation.h"
#include "master/namespace/access/access.h"
#include "master/store/keys.h"

namespace picket {

Status KeepReplacedAttributes(const Namespace& names, MetaStore& store, const proto::Caller& caller,
                              const std::optional<Entry>& old, OpenFiles::CreateSpec* spec) {
  if (!old || !old->is_file() || old->inode.has_special()) return {};
  // As write(2) does, a change by another user clears the set-ID bits.
  const bool privileged = caller.user() == old->inode.owner() || IsSuperuser(names.superusers(), caller);
  const uint32_t allowed =
      PICKET_MUTANT(overwrite_mode_limit) ? 07777 : old->inode.mode() & (privileged ? 07777 : 01777);
  // An S3 client states no mode, and the gateway's default must not narrow the file's mode or ACL mask.
  const uint32_t wanted = spec->bucket_depth != 0 ? 0777 : spec->as.mode;
  spec->as = {old->inode.owner(), old->inode.group(), wanted & allowed};
  spec->as.kept_acl = old->inode.acl();
  if (spec->replication == 0 && !PICKET_MUTANT(overwrite_replication)) spec->replication = old->inode.replication();
  if (!old->inode.has_xattrs()) return {};
  auto xattrs = store.GetAs<record::Xattrs>(keys::Xattrs(old->id));
  if (!xattrs) return Fail(xattrs.error());
  spec->xattrs = std::move(*xattrs);
  return {};
}

}  // namespace picket
