// picket s3 bucket, and where the gateways keep their buckets. These functions report their failures.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/cli/shell/context.h"

namespace picket::cli {

// Those that serve S3. With `waits`, a new master gets some seconds to hear of them.
std::optional<std::vector<client::GatewayInfo>> FindS3Gateways(Context& context, bool waits);
// `given`, or else the s3_root of the gateways, or "/" if none is running. It ends in a slash.
std::optional<std::string> FindBucketRoot(Context& context, std::string given, bool waits = true);

void CreateAndPrintBucket(Context& context, const std::string& given_root, const std::string& name,
                          const std::string& owner);
// For a new key of `user`.
void WarnIfBucketIsUnusable(Context& context, const std::string& path, const std::string& user);
void PrintBuckets(Context& context, const std::string& given_root);

}  // namespace picket::cli
