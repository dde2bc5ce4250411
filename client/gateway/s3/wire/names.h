// Which buckets and keys are paths. The others are refused, and never rewritten. Pure.
#pragma once

#include <string>
#include <string_view>

#include "client/gateway/s3/wire/errors.h"
#include "common/base/object_names.h"

namespace picket::gateway::s3 {

struct ObjectName {
  std::string bucket;
  std::string key = {};

  bool is_directory() const { return key.ends_with('/'); }
  bool operator==(const ObjectName&) const = default;
};

// Whether an existing directory of that name is a bucket.
bool IsBucketName(std::string_view name);
// S3's rules, which are stricter.
S3Status CheckNewBucketName(std::string_view name);
S3Status CheckKey(std::string_view key);
// For a key that is to be written. Its deletion prunes all its parents in one turn of the master's event loop.
inline constexpr int kMaxKeySlashes = 64;
S3Status CheckKeyDepth(std::string_view key);
// NoSuchVersion for any but the one version that an object has.
S3Status CheckVersionId(std::string_view id);
// The value of x-amz-copy-source.
S3Result<ObjectName> ParseCopySource(std::string_view header);

}  // namespace picket::gateway::s3
