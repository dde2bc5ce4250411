// A directory as a bucket of objects: the calls behind the S3 interface (docs/protocol/namespace.md).
//
// A key is a path below the bucket, and ends with "/" if it means a directory. The caller has checked that it has no
// empty, "." or ".." component. Every change is durable on return, and is made under the sequencers of the FileSystem.
// Any call can fail with ErrorDetail::kNoBucket. Runs on one executor.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/core/file_system.h"
#include "proto/buckets.pb.h"
#include "proto/objects.pb.h"
#include "proto/trees.pb.h"

namespace picket {

using ObjectAttributes = google::protobuf::RepeatedPtrField<proto::ObjectAttribute>;

// A write of an object, or of a part of an upload.
struct ObjectWrite {
  std::string key;
  ObjectAttributes attributes = {};
  proto::Conditions conditions = {};  // judged in the batch that publishes; kConflict
  uint64_t expected_bytes = 0;        // for Create; 0: unknown
  // For a part. Ask GetUpload first, which checks that the upload belongs to the key. ErrorDetail::kNoUpload if it has
  // ended since.
  std::string upload_id = {};
  uint32_t part_number = 0;  // 1 to kMaxUploadParts
  // With CANNED_PRIVATE, the file belongs to its writer, and no other user gets a right to it.
  proto::CannedAcl acl = proto::CANNED_NONE;
};

// See ListKeysRequest and ListUploadsRequest.
struct KeyQuery {
  std::string prefix = {};
  std::string delimiter = {};
  std::string start_after = {};
  std::string start_after_id = {};
  uint32_t limit = 1000;
};

// It has `limit` entries unless it is the last page. The next one starts after its last entry.
template <class Item>
struct KeyPage {
  std::vector<Item> entries;
  bool more = false;
};

struct UploadedPart {
  uint32_t number = 0;
  proto::FileStatus status;  // see KeyEntry
};

// Any action, on the request's path.
Task<Result<proto::BucketResponse>> CallBucket(FileSystem* files, proto::BucketRequest request);

// A cheap value. It and the FileSystem must outlive its calls.
class Bucket {
 public:
  // `path` is absolute, and not the root.
  Bucket(FileSystem* files, std::string path);

  std::string PathOf(std::string_view key) const;
  // REQUIRES: a valid ID and number.
  static std::string PartKey(std::string_view key, std::string_view upload_id, uint32_t number);

  // The status has the content tag and the attributes. kNotFound if the key is no object, which includes special files,
  // implicit directories, "d" for a directory and "f/" for a file.
  Task<Result<proto::FileStatus>> Head(std::string key);
  // The same in the reader's status(). REQUIRES: the key does not end with "/".
  Task<Result<std::unique_ptr<FileReader>>> Open(std::string key);
  Task<Result<KeyPage<proto::KeyEntry>>> List(KeyQuery query);

  // Writes fail with kIsDirectory or kNotDirectory if a name would be both a file and a directory.
  Task<Result<proto::FileStatus>> Put(ObjectWrite write, Buffer bytes, proto::ContentTag tag);
  // Nothing is visible before Close. Call set_content_tag before that, and Abandon after any failure, Close's included.
  Task<Result<std::unique_ptr<FileWriter>>> Create(ObjectWrite write);
  // The empty object "d/".
  Task<Result<proto::FileStatus>> PutDirectory(ObjectWrite write);
  // Shares the chunks of the file at `source_path`, which may be the target. Without `tag` the source's is kept; the
  // attributes are always those of `write`. No status: nothing was done, and the bytes must be copied.
  Task<FileSystem::Reflinked> Copy(ObjectWrite write, std::string source_path, proto::Conditions source_conditions,
                                   std::optional<proto::ContentTag> tag = {});
  // kNotFound if the key is no object.
  Task<Status> Delete(std::string key, bool skip_trash, proto::Conditions conditions = {});

  // For these two, an empty key is the bucket itself.
  Task<Status> SetAcl(std::string key, proto::CannedAcl acl);
  Task<Result<bool>> HasPublicAcl(std::string key);
  // By the bucket's ACL or its policy.
  Task<Result<bool>> IsPublic();

  // The attributes are only kept for GetUpload.
  Task<Result<proto::Upload>> BeginUpload(std::string key, ObjectAttributes attributes);
  Task<Result<proto::Upload>> GetUpload(std::string key, std::string id);
  // The tag of the object, if that upload has made it and it has that ETag. This needs only the right to write.
  Task<Result<std::optional<proto::ContentTag>>> FindCompletedUpload(std::string key, std::string id, std::string etag);
  Task<Status> AbortUpload(std::string key, std::string id);
  Task<Result<KeyPage<proto::Upload>>> ListUploads(KeyQuery query);
  // Ask GetUpload first. The limit may be kMaxUploadParts.
  Task<Result<KeyPage<UploadedPart>>> ListParts(std::string key, std::string id, uint32_t after_number, uint32_t limit);
  // Publishes the parts, as ListParts gave them, and ends the upload `tag.upload_id`. ErrorDetail::kSourceChanged if
  // one has been replaced since. No status: nothing was done; copy them with Create, and close that with the same tag.
  Task<FileSystem::Reflinked> CompleteUpload(ObjectWrite write, std::vector<UploadedPart> parts, proto::ContentTag tag);

 private:
  proto::BucketRequest AclRequestOf(proto::BucketRequest::Action action, const std::string& key) const;
  Result<proto::CreateRequest> CreateRequestOf(ObjectWrite write) const;
  Task<FileSystem::Reflinked> SendCopy(ObjectWrite write, proto::CopyFileRequest request,
                                       std::optional<proto::ContentTag> tag);
  Task<Result<proto::Upload>> SendUpload(proto::UploadRequest::Action action, std::string key, std::string id,
                                         ObjectAttributes attributes);
  static std::string UploadKey(std::string_view key, std::string_view id);
  // ErrorDetail::kNoUpload for a text that cannot be an ID.
  static Status CheckUploadId(std::string_view id);

  FileSystem* files_;
  std::string path_;
  proto::S3Origin origin_;
};

}  // namespace picket
