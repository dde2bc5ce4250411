#include "client/gateway/s3/routes.h"

#include <fmt/format.h>

#include <array>
#include <span>

#include "client/gateway/s3/bucket_settings.h"
#include "client/gateway/s3/lifecycle.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/wire/text.h"

namespace picket::gateway::s3 {
namespace {

constexpr std::string_view kReadParameters =
    "versionId partNumber response-cache-control response-content-disposition response-content-encoding "
    "response-content-language response-content-type response-expires";

// The parameters that select an operation in botocore's model of S3.
constexpr std::string_view kSubresources =
    "abac accelerate acl analytics annotation attributes cors delete encryption intelligent-tiering inventory "
    "legal-hold lifecycle list-type location logging metadataAnnotationTable metadataConfiguration "
    "metadataInventoryTable metadataJournalTable metadataTable metrics notification object-lock ownershipControls "
    "policy policyStatus publicAccessBlock renameObject replication requestPayment restore retention select session "
    "tagging torrent uploadId uploads versioning versions website";

// The first that matches is taken.
constexpr auto kOperations = std::to_array<Operation>({
    {"ListBuckets", ListBuckets, "GET", Scope::kService, "", "prefix max-buckets continuation-token bucket-region"},

    {"GetBucketAcl", GetAcl, "GET", Scope::kBucket, "acl"},
    {"PutBucketAcl", PutAcl, "PUT", Scope::kBucket, "acl"},
    {"GetBucketTagging", GetTagging, "GET", Scope::kBucket, "tagging"},
    {"PutBucketTagging", PutTagging, "PUT", Scope::kBucket, "tagging"},
    {"DeleteBucketTagging", DeleteTagging, "DELETE", Scope::kBucket, "tagging"},
    {"GetBucketLocation", GetAbsentConfiguration, "GET", Scope::kBucket, "location"},
    {"GetBucketVersioning", GetAbsentConfiguration, "GET", Scope::kBucket, "versioning"},
    {"GetBucketCors", GetBucketCors, "GET", Scope::kBucket, "cors"},
    {"PutBucketCors", PutBucketCors, "PUT", Scope::kBucket, "cors"},
    {"DeleteBucketCors", DeleteBucketSetting<proto::BucketRequest::SET_CORS>, "DELETE", Scope::kBucket, "cors"},
    {"GetBucketLifecycle", GetBucketLifecycle, "GET", Scope::kBucket, "lifecycle"},
    {"PutBucketLifecycle", PutBucketLifecycle, "PUT", Scope::kBucket, "lifecycle"},
    {"DeleteBucketLifecycle", DeleteBucketSetting<proto::BucketRequest::SET_LIFECYCLE>, "DELETE", Scope::kBucket,
     "lifecycle"},
    {"GetBucketPolicy", GetBucketPolicy, "GET", Scope::kBucket, "policy"},
    {"PutBucketPolicy", PutBucketPolicy, "PUT", Scope::kBucket, "policy"},
    {"DeleteBucketPolicy", DeleteBucketSetting<proto::BucketRequest::SET_POLICY>, "DELETE", Scope::kBucket, "policy"},
    {"GetBucketPolicyStatus", GetBucketPolicyStatus, "GET", Scope::kBucket, "policyStatus"},
    {"GetBucketAccelerateConfiguration", GetAbsentConfiguration, "GET", Scope::kBucket, "accelerate"},
    {"GetBucketEncryption", GetAbsentConfiguration, "GET", Scope::kBucket, "encryption"},
    {"DeleteBucketEncryption", DeleteAbsentConfiguration, "DELETE", Scope::kBucket, "encryption"},
    {"GetBucketLogging", GetAbsentConfiguration, "GET", Scope::kBucket, "logging"},
    {"GetBucketNotificationConfiguration", GetAbsentConfiguration, "GET", Scope::kBucket, "notification"},
    {"GetObjectLockConfiguration", GetAbsentConfiguration, "GET", Scope::kBucket, "object-lock"},
    {"GetBucketOwnershipControls", GetAbsentConfiguration, "GET", Scope::kBucket, "ownershipControls"},
    {"DeleteBucketOwnershipControls", DeleteAbsentConfiguration, "DELETE", Scope::kBucket, "ownershipControls"},
    {"GetPublicAccessBlock", GetAbsentConfiguration, "GET", Scope::kBucket, "publicAccessBlock"},
    {"DeletePublicAccessBlock", DeleteAbsentConfiguration, "DELETE", Scope::kBucket, "publicAccessBlock"},
    {"GetBucketReplication", GetAbsentConfiguration, "GET", Scope::kBucket, "replication"},
    {"DeleteBucketReplication", DeleteAbsentConfiguration, "DELETE", Scope::kBucket, "replication"},
    {"GetBucketRequestPayment", GetAbsentConfiguration, "GET", Scope::kBucket, "requestPayment"},
    {"GetBucketWebsite", GetAbsentConfiguration, "GET", Scope::kBucket, "website"},
    {"DeleteBucketWebsite", DeleteAbsentConfiguration, "DELETE", Scope::kBucket, "website"},
    {"ListMultipartUploads", ListMultipartUploads, "GET", Scope::kBucket, "uploads",
     "prefix delimiter encoding-type max-uploads key-marker upload-id-marker"},
    {"ListObjectVersions", ListObjectVersions, "GET", Scope::kBucket, "versions",
     "prefix delimiter encoding-type max-keys key-marker version-id-marker"},
    {"ListObjectsV2", ListObjectsV2, "GET", Scope::kBucket, "list-type",
     "prefix delimiter encoding-type max-keys start-after continuation-token fetch-owner"},
    {"ListObjects", ListObjects, "GET", Scope::kBucket, "", "prefix delimiter encoding-type max-keys marker"},
    {"DeleteObjects", DeleteObjects, "POST", Scope::kBucket, "delete"},
    {"PostObject", PostObject, "POST", Scope::kBucket, "", "", true, Body::kForm},
    {"HeadBucket", HeadBucket, "HEAD", Scope::kBucket},
    {"CreateBucket", CreateBucket, "PUT", Scope::kBucket},
    {"DeleteBucket", DeleteBucket, "DELETE", Scope::kBucket},

    {"GetObjectAcl", GetAcl, "GET", Scope::kObject, "acl", "versionId"},
    {"PutObjectAcl", PutAcl, "PUT", Scope::kObject, "acl", "versionId"},
    {"GetObjectTagging", GetTagging, "GET", Scope::kObject, "tagging", "versionId"},
    {"PutObjectTagging", PutTagging, "PUT", Scope::kObject, "tagging", "versionId"},
    {"DeleteObjectTagging", DeleteTagging, "DELETE", Scope::kObject, "tagging", "versionId"},
    {"GetObjectAttributes", GetObjectAttributes, "GET", Scope::kObject, "attributes", "versionId", true},
    {"GetObjectLegalHold", GetAbsentObjectLock, "GET", Scope::kObject, "legal-hold", "versionId"},
    {"GetObjectRetention", GetAbsentObjectLock, "GET", Scope::kObject, "retention", "versionId"},
    {"CreateMultipartUpload", CreateMultipartUpload, "POST", Scope::kObject, "uploads"},
    {"UploadPart", UploadPart, "PUT", Scope::kObject, "uploadId", "partNumber", false, Body::kContent},
    {"UploadPartCopy", UploadPartCopy, "PUT", Scope::kObject, "uploadId", "partNumber", false, Body::kDocument, true},
    {"ListParts", ListParts, "GET", Scope::kObject, "uploadId", "max-parts part-number-marker"},
    {"CompleteMultipartUpload", CompleteMultipartUpload, "POST", Scope::kObject, "uploadId", "", true, Body::kPartList},
    {"AbortMultipartUpload", AbortMultipartUpload, "DELETE", Scope::kObject, "uploadId"},
    {"GetObject", GetObject, "GET", Scope::kObject, "", kReadParameters, true},
    {"HeadObject", GetObject, "HEAD", Scope::kObject, "", kReadParameters, true},
    {"PutObject", PutObject, "PUT", Scope::kObject, "", "", true, Body::kContent},
    {"CopyObject", CopyObject, "PUT", Scope::kObject, "", "", true, Body::kDocument, true},
    {"DeleteObject", DeleteObject, "DELETE", Scope::kObject, "", "versionId", true},
});

// Headers that ask for a missing feature, unless they have one of the values that change nothing.
struct UnsupportedHeader {
  std::string_view prefix;
  std::string_view harmless = {};
};
constexpr auto kUnsupportedHeaders = std::to_array<UnsupportedHeader>({
    {"content-range"},
    {"x-amz-bucket-object-lock-enabled", "false"},
    {"x-amz-copy-source-server-side-encryption"},
    {"x-amz-grant-"},
    {"x-amz-if-match-initiated-time"},
    {"x-amz-mfa"},
    {"x-amz-object-lock-"},
    {"x-amz-object-ownership", "objectwriter"},
    {"x-amz-server-side-encryption"},
    {"x-amz-storage-class", "standard reduced_redundancy"},
    {"x-amz-website-redirect-location"},
    {"x-amz-write-offset-bytes"},
});

// With these, clients of other stores append, copy or protect an object. Ignoring one would replace the object.
constexpr auto kForeignWriteHeaders = std::to_array<UnsupportedHeader>({
    {"cf-copy-destination-if-"},
    {"range"},
    {"x-cos-copy-source"},
    {"x-cos-forbid-overwrite", "false"},
    {"x-goog-copy-source"},
    {"x-goog-if-"},
    {"x-oss-copy-source"},
    {"x-oss-forbid-overwrite", "false"},
});

S3Status CheckHeadersSupported(const Request& request, std::span<const UnsupportedHeader> unsupported) {
  for (const auto& [name, value] : request.headers) {
    for (const auto& [prefix, harmless] : unsupported) {
      if (!name.starts_with(prefix) || value.empty() || ListContains(harmless, ' ', Lowered(value))) continue;
      // The other values may be encryption keys.
      return Refuse(kNotImplemented, "Picket does not support the header " +
                                         Quote(harmless.empty() ? name : fmt::format("{}: {}", name, value)));
    }
  }
  return {};
}

S3Status CheckSupported(const Request& request, const Operation& operation) {
  for (const auto& [name, value] : request.repeated_parameters) {
    if (!name.empty() && (name == operation.subresource || ListContains(operation.parameters, ' ', name)))
      return Refuse(kInvalidArgument, Quote(name) + " is given twice");
  }
  for (const auto& [name, value] : request.parameters) {
    // S3 leaves "x-" to clients. botocore repeats the signed headers in a URL of Signature Version 2.
    if (name == operation.subresource || ListContains(operation.parameters, ' ', name) ||
        Lowered(name).starts_with("x-") ||
        ListContains("AWSAccessKeyId Expires Signature content-md5 content-type", ' ', name)) {
      continue;
    }
    if (request.reads() && !ListContains(kSubresources, ' ', name)) continue;
    return Refuse(kNotImplemented,
                  fmt::format("Picket does not support {} with the parameter {}", operation.method, Quote(name)));
  }
  if (!request.reads()) PICKET_TRY(CheckHeadersSupported(request, kForeignWriteHeaders));
  return CheckHeadersSupported(request, kUnsupportedHeaders);
}

S3Result<const Operation*> RouteInScope(const Request& request, Scope scope) {
  const bool copies = request.method == "PUT" && request.headers.contains("x-amz-copy-source");
  for (const Operation& operation : kOperations) {
    if (operation.scope != scope || operation.method != request.method || operation.copies != copies) continue;
    if (!operation.subresource.empty() && !request.parameters.contains(operation.subresource)) continue;
    PICKET_TRY(CheckSupported(request, operation));
    return &operation;
  }
  if (!ListContains("GET HEAD PUT POST DELETE", ' ', request.method))
    return Refuse(kMethodNotAllowed, "S3 has no method " + Quote(request.method));
  return Refuse(kNotImplemented, "Picket does not support this " + Quote(request.method) + " request");
}

}  // namespace

S3Result<const Operation*> Route(const Request& request) {
  if (!request.name.key.empty()) return RouteInScope(request, Scope::kObject);
  if (!request.name.bucket.empty()) return RouteInScope(request, Scope::kBucket);
  auto operation = RouteInScope(request, Scope::kService);
  if (FailedWith(operation, kNotImplemented))
    operation.error().cause.next_step = fmt::format("the path names no bucket; {}", kAddressingRemedy);
  return operation;
}

}  // namespace picket::gateway::s3
