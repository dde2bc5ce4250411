// CreateRequest.keep_attributes: an overwrite that grants nobody more than the old file did (I223).
#pragma once

#include "master/files/open_files.h"

namespace picket {

// Gives `spec` the owner, group, ACL and extended attributes of the file at its path, if there is one, and removes the
// mode bits which that file lacks. This needs no right of its own: an overwrite needs write permission, with which the
// caller could also write in place. The replication factor is kept too, unless `spec` has one.
Status KeepReplacedAttributes(const Namespace& names, MetaStore& store, const proto::Caller& caller,
                              const std::optional<Entry>& old, OpenFiles::CreateSpec* spec);

}  // namespace picket
