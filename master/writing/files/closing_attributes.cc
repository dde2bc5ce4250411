#include "master/writing/files/closing_attributes.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/public_access.h"

namespace picket {

Status ApplyClosingAttributes(const Namespace& names, const proto::Caller& caller,
                              const proto::ClosingAttributes& attributes, Batch* batch, Entry* file) {
  if (attributes.mode() > 0777) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("the close of file {} cannot set the mode {:04o}",
                                                          ToString(file->id), attributes.mode()))
                    .WithNextStep("set it with a request of its own"));
  }
  record::Inode& inode = file->inode;
  const bool in_volume = caller.volume() != 0;
  if (in_volume && attributes.has_ctime_ns()) {
    inode.set_ctime_ns(attributes.ctime_ns());
    file->keeps_ctime = true;
  }
  if (!in_volume && caller.user() != inode.owner() && !PICKET_MUTANT(closing_owner)) return {};
  if (attributes.has_atime_ns()) inode.set_atime_ns(attributes.atime_ns());
  const bool outdated = inode.has_acl() || inode.mode() != attributes.previous_mode();
  if (!attributes.has_mode() || (outdated && !PICKET_MUTANT(closing_mode_outdated))) return {};
  inode.set_mode(attributes.mode());
  PICKET_TRY(FollowRightsOfOthers(names, batch, /*sets_others=*/true, file));
  return NoteEventOf(names, batch, EventKind::kAttributes, *file, kEventMode);
}

}  // namespace picket
