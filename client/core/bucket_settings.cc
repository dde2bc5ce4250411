// The settings of buckets, and the part of a Bucket that reads and changes canned ACLs.
#include <utility>

#include "client/core/bucket.h"

namespace picket {

Task<Result<proto::BucketResponse>> CallBucket(FileSystem* files, proto::BucketRequest request) {
  PICKET_CO_TRY(co_await files->RequireFeature(proto::HelloResponse::BUCKETS, "keep the settings of buckets"));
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
  const auto set = co_await CallBucket(files_, std::move(request));
  if (set) co_return Status();
  if (set.error().code != Code::kUnsupported || acl == proto::CANNED_PUBLIC_READ) co_return Fail(set.error());
  // A master of release 0.4.0 has only the mode.
  auto stat = key.empty() ? files_->Stat(path_) : Head(key);
  const auto target = co_await std::move(stat);
  if (!target) co_return Fail(target.error());
  proto::Conditions same;
  same.set_if_revision(target->create_revision());
  if (acl == proto::CANNED_PRIVATE) PICKET_CO_TRY(co_await files_->SetMode(PathOf(key), target->mode() & 07700, same));
  co_return Status();
}

Task<Result<bool>> Bucket::HasPublicAcl(std::string key) {
  const auto response = co_await CallBucket(files_, AclRequestOf(proto::BucketRequest::IS_PUBLIC, key));
  if (!response && response.error().code != Code::kUnsupported) co_return Fail(response.error());
  co_return response.has_value() && (response->has_public_by_acl() ? response->public_by_acl() : response->is_public());
}

Task<Result<bool>> Bucket::IsPublic() {
  const auto response = co_await CallBucket(files_, AclRequestOf(proto::BucketRequest::IS_PUBLIC, ""));
  if (!response && response.error().code != Code::kUnsupported) co_return Fail(response.error());
  co_return response.has_value() && response->is_public();
}

}  // namespace picket
