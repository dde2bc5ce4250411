// The largest multipart upload, made of generated files, so that no bytes have to be written.
#pragma once

#include <string>

#include "client/core/file_system.h"

namespace picket::bench {

// Begins an upload of `key` in the bucket /bench, and moves the files from `first_file` on into it.
// REQUIRES: each has one chunk.
Task<Status> MakeLargestUpload(FileSystem* files, std::string key, uint64_t first_file);
// Fails unless the object shares the chunks of the parts. A gateway would refuse them, because they have no ETags.
Task<Status> CompleteLargestUpload(FileSystem* files, std::string key);

}  // namespace picket::bench
