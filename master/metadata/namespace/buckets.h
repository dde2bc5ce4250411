// What a request of the S3 interface requires of its path (docs/protocol/namespace.md). Runs on the master's executor.
#pragma once

#include <string_view>

#include "master/metadata/namespace/namespace.h"

namespace picket {

// Checks that the bucket exists, and the upload if the path is a part. Marks the directory as changed by S3.
Status EnterBucket(const proto::S3Origin& origin, Resolved* at);
// For a path that is the bucket itself.
Result<Resolved> ResolveBucket(const Namespace& names, const proto::Caller& caller, std::string_view path);

Error NoSuchUpload(const Path& path);

}  // namespace picket
