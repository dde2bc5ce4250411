// The part of a Bucket that begins and ends multipart uploads.
#include <utility>

#include "client/core/bucket.h"
#include "common/base/object_names.h"

namespace picket {

Status Bucket::CheckUploadId(std::string_view id) {
  if (IsUploadId(id)) return {};
  return Fail(Error(Code::kNotFound, "an upload ID consists of 32 hex digits").WithDetail(ErrorDetail::kNoUpload));
}

std::string Bucket::UploadKey(std::string_view key, std::string_view id) {
  const size_t slash = key.rfind('/');
  return std::string(slash == std::string_view::npos ? "" : key.substr(0, slash + 1)) + UploadDirectoryName(id);
}

std::string Bucket::PartKey(std::string_view key, std::string_view upload_id, uint32_t number) {
  return UploadKey(key, upload_id) + "/" + UploadPartName(number);
}

Task<Result<proto::Upload>> Bucket::SendUpload(proto::UploadRequest::Action action, std::string key, std::string id,
                                               ObjectAttributes attributes) {
  if (key.ends_with('/')) co_return Fail(Code::kIsDirectory, PathOf(key) + " cannot have content");
  proto::UploadRequest request;
  request.set_action(action);
  request.set_path(PathOf(key));
  *request.mutable_from_s3() = origin_;
  if (action == proto::UploadRequest::BEGIN) {
    request.set_owner(files_->call().user);
    request.set_group(files_->call().group);
    *request.mutable_attributes() = std::move(attributes);
  } else {
    PICKET_CO_TRY(CheckUploadId(id));
    request.set_id(std::move(id));
  }
  const bool changes = action != proto::UploadRequest::GET;
  PICKET_CO_ASSIGN(response, co_await files_->ChangeIf<proto::UploadResponse>(changes, proto::UPLOAD, request));
  co_return std::move(*response.mutable_upload());
}

Task<Result<proto::Upload>> Bucket::BeginUpload(std::string key, ObjectAttributes attributes) {
  return SendUpload(proto::UploadRequest::BEGIN, std::move(key), "", std::move(attributes));
}

Task<Result<proto::Upload>> Bucket::GetUpload(std::string key, std::string id) {
  return SendUpload(proto::UploadRequest::GET, std::move(key), std::move(id), {});
}

Task<Result<std::optional<proto::ContentTag>>> Bucket::FindCompletedUpload(std::string key, std::string id,
                                                                           std::string etag) {
  if (!IsUploadId(id)) co_return std::nullopt;
  proto::UploadRequest request;
  request.set_path(PathOf(key));
  *request.mutable_from_s3() = origin_;
  request.set_id(id);
  request.set_completed_etag(etag);
  auto response = co_await files_->Ask<proto::UploadResponse>(proto::UPLOAD, request);
  if (response && !response->has_completed()) co_return std::nullopt;
  if (response) co_return std::move(*response->mutable_completed());
  if (response.error().detail != ErrorDetail::kNoUpload) co_return Fail(std::move(response).error());
  co_return std::nullopt;
}

Task<Status> Bucket::AbortUpload(std::string key, std::string id) {
  PICKET_CO_TRY(co_await SendUpload(proto::UploadRequest::ABORT, std::move(key), std::move(id), {}));
  co_return Status();
}

Task<FileSystem::Reflinked> Bucket::CompleteUpload(ObjectWrite write, std::vector<UploadedPart> parts,
                                                   proto::ContentTag tag) {
  if (parts.empty()) co_return Fail(Code::kInvalidArgument, "an upload needs at least one part");
  proto::CopyFileRequest request;
  for (const UploadedPart& part : parts) {
    proto::PinnedPart* const pinned = request.add_parts();
    pinned->set_number(part.number);
    pinned->set_version(part.status.mod_revision());
  }
  co_return co_await SendCopy(std::move(write), std::move(request), std::move(tag));
}

}  // namespace picket
