// Files and directories seen as objects, and the conditions on them. Runs on one executor.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/gateway/s3/call.h"
#include "client/gateway/s3/wire/parts.h"
#include "common/security/access_key.h"

namespace picket::gateway::s3 {

// The names of the extended attributes, after kObjectAttributePrefix.
inline constexpr std::string_view kHeadersAttribute = "headers";
inline constexpr std::string_view kTagsAttribute = "tags";
inline constexpr std::string_view kPartsAttribute = "parts";
inline constexpr std::string_view kContentAttribute = "content";    // of a directory
inline constexpr std::string_view kChecksumAttribute = "checksum";  // of an upload: "ALGORITHM TYPE"
inline constexpr std::string_view kAclAttribute = "acl";            // of an upload: its canned ACL

// An empty attribute is the same as a missing one.
std::string_view AttributeIn(const ObjectAttributes& attributes, std::string_view name);
void AddAttribute(std::string_view name, std::string_view value, ObjectAttributes* attributes);
// The headers and tags that a request gives its object.
S3Result<ObjectAttributes> AttributesOf(const Request& request);
// From the header x-amz-acl. AccessDenied for public-read if the gateway has s3_public = false.
S3Result<proto::CannedAcl> CannedAclOf(const Call& call);
void AddUploadAcl(proto::CannedAcl acl, ObjectAttributes* attributes);
proto::CannedAcl AclOfUpload(const proto::Upload& upload);
S3Result<ChecksumPlan> ChecksumPlanOf(const proto::Upload& upload);

// A file without a content tag gets an ETag that ends in "-1", which tells clients that it is not an MD5. While it is
// open its status does not identify its content, so it gets a new one each time; see SummarizeOpenFile.
ObjectSummary Summarize(Env& env, const proto::FileStatus& status);

struct Object : ObjectSummary {
  proto::FileStatus status;

  std::string_view attribute(std::string_view name) const { return AttributeIn(status.object_attributes(), name); }
  std::optional<Checksum> checksum() const { return Checksum::Decode(status.content_tag().checksum()); }
  bool multipart() const { return status.content_tag().etag().contains('-'); }
  // Empty unless it is the unchanged result of a multipart upload whose table was small enough to keep.
  std::vector<PartDigest> parts() const;
  // For the master: it is still this file, unchanged.
  proto::Conditions Pin() const;
};

inline bool HasScopedKey(const Call& call) { return (call.fs.call().token_number & kScopedKeyBit) != 0; }

// Fails unless the caller may enter the call's bucket.
Task<S3Result<proto::FileStatus>> FindBucket(Call& call);
// A key that cannot be a path is NoSuchKey. `to_read` also fetches the locations of its chunks.
Task<S3Result<Object>> FindObject(Call& call, ObjectName name, bool to_read = false);
Task<S3Result<proto::FileStatus>> FindBucketOrObject(Call& call);

// Judges the call's conditions for a write. The master must check the result in the batch that publishes.
Task<S3Result<proto::Conditions>> PinConditions(Call& call);
// Finds the cause of a failed write: a condition that no longer holds, or a lock that has ended.
Task<S3Status> ExplainFailedWrite(Call& call, S3Error error);

}  // namespace picket::gateway::s3
