// The answers that AWS gives about a feature which is not turned on, for the features that Picket does not have.
#include <fmt/format.h>

#include <array>

#include "client/gateway/s3/bucket_settings.h"
#include "client/gateway/s3/object.h"
#include "client/gateway/s3/operations.h"

namespace picket::gateway::s3 {
namespace {

struct AbsentConfiguration {
  std::string_view subresource;
  std::string_view error;      // with status 404
  std::string_view root = {};  // or else an empty document
};
constexpr auto kAbsentConfigurations = std::to_array<AbsentConfiguration>({
    {"accelerate", "", "AccelerateConfiguration"},
    {"encryption", "ServerSideEncryptionConfigurationNotFoundError"},
    {"location", "", "LocationConstraint"},
    {"logging", "", "BucketLoggingStatus"},
    {"notification", "", "NotificationConfiguration"},
    {"object-lock", "ObjectLockConfigurationNotFoundError"},
    {"ownershipControls", "OwnershipControlsNotFoundError"},
    {"publicAccessBlock", "NoSuchPublicAccessBlockConfiguration"},
    {"replication", "ReplicationConfigurationNotFoundError"},
    {"requestPayment", "", "RequestPaymentConfiguration"},
    {"versioning", "", "VersioningConfiguration"},
    {"website", "NoSuchWebsiteConfiguration"},
});

}  // namespace

Task<S3Status> GetAbsentConfiguration(Call& call) {
  PICKET_CO_TRY(co_await FindBucket(call));
  for (const auto& [subresource, error, root] : kAbsentConfigurations) {
    if (!call.request.parameters.contains(subresource)) continue;
    if (root.empty())
      co_return Refuse({error, 404},
                       fmt::format("the bucket has no '{}' configuration; Picket does not support one", subresource));
    XmlWriter xml(root);
    if (subresource == "requestPayment") xml.Add("Payer", "BucketOwner");
    co_return co_await call.reply.SendXml(xml);
  }
  co_return Refuse(kNotImplemented, "Picket does not support this configuration");
}

Task<S3Status> DeleteAbsentConfiguration(Call& call) {
  PICKET_CO_TRY(co_await GetBucketSettings(call));  // which only the owner may
  co_return call.reply.SendEmpty(204);
}

Task<S3Status> GetAbsentObjectLock(Call& call) {
  PICKET_CO_TRY(co_await FindObject(call, call.name));
  co_return Refuse(kInvalidRequest, "Bucket is missing Object Lock Configuration");  // clients look for AWS's words
}

}  // namespace picket::gateway::s3
