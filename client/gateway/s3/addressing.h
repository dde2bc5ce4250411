// Refuses a request whose bucket is in its host name, unless s3_domain serves it. Read in path style, a PUT of
// `logs/today` to `demo.gateway` would be stored in the bucket `logs`. Runs on one executor.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "client/gateway/base/context.h"
#include "client/gateway/s3/wire/request.h"

namespace picket::gateway::s3 {

// The leading labels of a host name that are, or may be, the bucket that the client means.
struct BucketsInHost {
  std::string certain = {};                // whether or not it exists; empty: none
  std::vector<std::string> possible = {};  // if it exists
  bool operator==(const BucketsInHost&) const = default;
};

// Finds none for a virtual host, nor for an address or a name in `options`. `certified` has the names in the
// certificate of the S3 port. Pure.
BucketsInHost FindBucketsInHost(const Request& request, const Options& options, std::span<const std::string> certified);

// InvalidRequest, with the remedy. It asks the master only about host names that the gateway does not know, and not for
// an anonymous caller, who changes nothing and must not learn which buckets exist.
Task<S3Status> CheckNoBucketInHost(Context& context, const Request& request, bool anonymous);

}  // namespace picket::gateway::s3
