// The directories that hold the parts of multipart uploads. Other interfaces do not list them, and they do not keep
// anybody from reading or deleting the tree around them (I632). Runs on the master's executor.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "master/metadata/namespace/namespace.h"

namespace picket {

// An upload's ID begins with the inode number of its directory, so a copy of that directory is an ordinary one.
bool IsUploadNameOf(InodeId id, std::string_view name);
// False once another interface has put a subdirectory into it, so that no tree is hidden or deleted unchecked.
bool IsUploadDirectory(const Entry& entry);
// kInvalidArgument if the new name would turn the entry into an upload.
Status CheckNotRenamedToUpload(const Entry& entry, const Path& to);

// Namespace::ListInSteps without uploads.
Task<Result<std::vector<Entry>>> ListWithoutUploads(const Namespace* names, Entry directory, std::string start_after,
                                                    size_t limit, Deadline* caller);

}  // namespace picket
