// The settings of buckets, and the part of a Bucket that reads and changes canned ACLs.
#include <utility>

#include "client/core/bucket.h"

namespace picket {

Task<Result<proto::BucketResponse>> CallBucket(FileSystem* files, proto::BucketRequest request) {
  const bool changes = request.action() >= proto::BucketRequest::SET_CORS;
  co_return co_await files->ChangeIf<proto::BucketResponse>(changes, proto::BUCKET, request);
}

proto::BucketRequest Bucket::AclRequestOf(proto::BucketRequest::Action action, const std::string& key) const {
  proto::BucketRequest request;
  request.set_action(action);
  request.set_path(key.empty() ? path_ : PathOf(key));
  if (!key.empty()) *request.mutable_from_s3() = origin_;
  return request;
}

Task<Status> Bucket::SetAcl(std::string key, proto::CannedAcl acl) {
  proto::BucketRequest request = AclRequestOf(proto::BucketRequest::SET_ACL, key);
  request.set_canned_acl(acl);
  PICKET_CO_TRY(co_await CallBucket(files_, std::move(request)));
  co_return Status();
}

Task<Result<bool>> Bucket::HasPublicAcl(std::string key) {
  PICKET_CO_ASSIGN(response, co_await CallBucket(files_, AclRequestOf(proto::BucketRequest::IS_PUBLIC, key)));
  co_return response.public_by_acl();
}

Task<Result<bool>> Bucket::IsPublic() {
  PICKET_CO_ASSIGN(response, co_await CallBucket(files_, AclRequestOf(proto::BucketRequest::IS_PUBLIC, "")));
  co_return response.is_public();
}

}  // namespace picket
