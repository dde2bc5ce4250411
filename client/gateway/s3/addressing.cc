#include "client/gateway/s3/addressing.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/http/cross_site.h"
#include "client/gateway/http/url.h"
#include "client/gateway/s3/bucket_settings.h"
#include "client/gateway/s3/wire/text.h"

namespace picket::gateway::s3 {
namespace {

constexpr size_t kMaxBucketLookups = 8;  // for one request

// ListBuckets takes none of these parameters. The other requests for the root have no route.
bool HasParametersOfListObjects(const Request& request) {
  return std::ranges::any_of(request.parameters, [](const auto& field) {
    return ListContains("delimiter encoding-type list-type marker max-keys", ' ', field.first);
  });
}

std::unexpected<S3Error> RefuseBucketInHost(const Request& request, std::string_view bucket) {
  return Refuse(kInvalidRequest,
                fmt::format("the host {} seems to name the bucket {}, but the gateway serves no virtual hosts there; "
                            "{}; if it is a name of the gateway, add it to allowed_hosts",
                            Quote(request.host_name()), Quote(bucket), kAddressingRemedy));
}

}  // namespace

BucketsInHost FindBucketsInHost(const Request& request, const Options& options,
                                std::span<const std::string> certified) {
  const std::string host = request.host_name();
  if (request.virtual_host || !host.contains('.') || IsOwnHost(host, options)) return {};
  const auto is_certified = [certified](std::string_view name) {
    return std::ranges::any_of(certified, [name](const std::string& one) { return Lowered(one) == name; });
  };
  const bool named = is_certified(host);
  // A certificate for example.com and *.example.com may be meant for buckets, or for storage.example.com.
  const bool covered = named || is_certified("*" + host.substr(host.find('.')));
  BucketsInHost found;
  // A bucket's name may have dots. As in AWS, it may even be the whole host name.
  for (std::string_view rest = host; !rest.empty();) {
    const std::string_view label = TakeUntil('.', &rest);
    std::string bucket(host.data(), label.data() + label.size());
    const bool valid = CheckNewBucketName(bucket).has_value();
    if (rest.starts_with('[') || IsOwnHost(rest, options) || is_certified(rest)) {
      if (valid && !covered) return {.certain = std::move(bucket)};
      found.possible.push_back(std::move(bucket));
      break;
    }
    // With the same bucket in the path, either reading stays in that bucket.
    if (valid && !named && bucket != request.name.bucket && found.possible.size() + 1 < kMaxBucketLookups)
      found.possible.push_back(std::move(bucket));
  }
  if (!named && request.path == "/" && HasParametersOfListObjects(request))
    return {.certain = host.substr(0, host.find('.'))};
  return found;
}

Task<S3Status> CheckNoBucketInHost(Context& context, const Request& request, bool anonymous) {
  const BucketsInHost found = FindBucketsInHost(request, context.options, context.s3_certified_names);
  if (!found.certain.empty()) co_return RefuseBucketInHost(request, found.certain);
  if (anonymous) co_return S3Status();
  for (const std::string& bucket : found.possible) {
    PICKET_CO_ASSIGN(exists, co_await CachedBucketExists(context, bucket));
    if (exists) co_return RefuseBucketInHost(request, bucket);
  }
  co_return S3Status();
}

}  // namespace picket::gateway::s3
