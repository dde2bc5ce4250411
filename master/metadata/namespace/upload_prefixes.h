// The implicit directories that exist only for other users' multipart uploads. A client that deletes a tree entry by
// entry may not remove the inner ones, so it can ask to have them ignored (I632). Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"

namespace picket {

// Whether it is an implicit directory that the caller may not change, with nothing in it but uploads and their
// prefixes. RemovalCheck would let the caller delete all that. False if it has too many entries for one step.
Result<bool> HasOnlyUploadPrefixes(const Namespace& names, const proto::Caller& caller, const Entry& directory);

}  // namespace picket
