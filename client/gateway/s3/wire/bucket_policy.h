// The bucket policies that Picket can enforce: Allow, for everybody, of GetObject, ListBucket and GetBucketLocation.
// A policy with anything else in it is refused as a whole (I864). Pure.
#pragma once

#include <string_view>

#include "client/gateway/s3/wire/errors.h"
#include "proto/buckets.pb.h"

namespace picket::gateway::s3 {

inline constexpr size_t kMaxBucketPolicyBytes = 20 << 10;
inline constexpr int kMaxBucketPolicyDepth = 8;

// MalformedPolicy, or NotImplemented for what only AWS enforces.
S3Result<proto::PublicPolicy> ParseBucketPolicy(std::string_view document, std::string_view bucket);

}  // namespace picket::gateway::s3
