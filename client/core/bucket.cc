#include "client/core/bucket.h"

#include <ranges>
#include <utility>

#include "common/base/object_names.h"

namespace picket {
namespace {

// A name of the wrong type is a missing key.
Error AsMissingKey(Error error) {
  const bool wrong_type = error.code == Code::kIsDirectory || error.code == Code::kNotDirectory ||
                          error.detail == ErrorDetail::kSpecialFile;
  return wrong_type ? Error(Code::kNotFound, std::move(error.message)) : std::move(error);
}

proto::FileType TypeOfKey(std::string_view key) { return key.ends_with('/') ? proto::DIRECTORY : proto::REGULAR; }

}  // namespace

Bucket::Bucket(FileSystem* files, std::string path) : files_(files), path_(std::move(path)) {
  for (const auto name : std::views::split(path_, '/')) {
    if (!name.empty()) origin_.set_bucket_depth(origin_.bucket_depth() + 1);
  }
}

std::string Bucket::PathOf(std::string_view key) const { return (path_ + "/").append(key); }

Task<Result<proto::FileStatus>> Bucket::Head(std::string key) {
  proto::StatRequest request;
  request.set_path(PathOf(key));
  *request.mutable_from_s3() = origin_;
  auto response = co_await files_->Ask<proto::StatResponse>(proto::STAT, request);
  if (!response) co_return Fail(AsMissingKey(std::move(response).error()));
  proto::FileStatus& status = *response->mutable_status();
  if (status.type() != TypeOfKey(key) || status.implicit() || status.has_special()) {
    co_return Fail(Code::kNotFound, request.path() + " is not an object");
  }
  co_return std::move(status);
}

Task<Result<std::unique_ptr<FileReader>>> Bucket::Open(std::string key) {
  auto status = co_await files_->chunks()->Open(PathOf(key), files_->Deadline(), &origin_);
  if (!status) co_return Fail(AsMissingKey(std::move(status).error()));
  co_return std::make_unique<FileReader>(files_->env(), files_->chunks(), std::move(*status));
}

Result<proto::CreateRequest> Bucket::CreateRequestOf(ObjectWrite write) const {
  if (write.key.ends_with('/')) return Fail(Code::kIsDirectory, PathOf(write.key) + " cannot have content");
  const bool is_part = !write.upload_id.empty() || write.part_number != 0;
  if (is_part) {
    PICKET_TRY(CheckUploadId(write.upload_id));
    if (write.part_number == 0 || write.part_number > kMaxUploadParts) {
      return Fail(Code::kInvalidArgument, "a part number must be from 1 to " + std::to_string(kMaxUploadParts));
    }
    write.key = PartKey(write.key, write.upload_id, write.part_number);
  }
  CreateFileOptions options{.overwrite = true,
                            .parents = !is_part,
                            .umasked_bits = 0022,
                            .expected_bytes = write.expected_bytes,
                            .keep_attributes = true};
  options.session.conditions = std::move(write.conditions);
  proto::CreateRequest request = files_->CreateRequestOf(PathOf(write.key), options);
  *request.mutable_from_s3() = origin_;
  request.mutable_from_s3()->set_acl(write.acl);
  *request.mutable_object_attributes() = std::move(write.attributes);
  if (write.acl == proto::CANNED_PRIVATE) {
    request.set_mode(0600);
    request.clear_umasked_bits();
    request.clear_keep_attributes();
    request.set_keep(proto::KEEP_RESTRICTIONS);
  }
  if (is_part) request.set_min_chunk_size(write.expected_bytes);
  return request;
}

Task<Result<proto::FileStatus>> Bucket::Put(ObjectWrite write, Buffer bytes, proto::ContentTag tag) {
  write.expected_bytes = bytes.size();
  PICKET_CO_ASSIGN(request, CreateRequestOf(std::move(write)));
  *request.mutable_content_tag() = std::move(tag);
  co_return co_await files_->WriteRequested(std::move(request), std::move(bytes), /*sync=*/true, nullptr);
}

Task<Result<std::unique_ptr<FileWriter>>> Bucket::Create(ObjectWrite write) {
  PICKET_CO_ASSIGN(request, CreateRequestOf(std::move(write)));
  co_return co_await files_->Create(std::move(request), /*sync=*/true, ServerId());
}

Task<Result<proto::FileStatus>> Bucket::PutDirectory(ObjectWrite write) {
  proto::MkdirRequest request;
  request.set_path(PathOf(write.key));
  request.set_parents(true);
  request.set_mode(0755);
  request.set_umasked_bits(0022);
  request.set_owner(files_->call().user);
  request.set_group(files_->call().group);
  *request.mutable_conditions() = std::move(write.conditions);
  *request.mutable_from_s3() = origin_;
  request.mutable_from_s3()->set_acl(write.acl);
  *request.mutable_object_attributes() = std::move(write.attributes);
  PICKET_CO_ASSIGN(response, co_await files_->Change<proto::MkdirResponse>(proto::MKDIR, std::move(request)));
  co_return std::move(*response.mutable_status());
}

Task<FileSystem::Reflinked> Bucket::Copy(ObjectWrite write, std::string source_path,
                                         proto::Conditions source_conditions, std::optional<proto::ContentTag> tag) {
  proto::CopyFileRequest request;
  request.set_source(std::move(source_path));
  *request.mutable_source_conditions() = std::move(source_conditions);
  return SendCopy(std::move(write), std::move(request), std::move(tag));
}

Task<FileSystem::Reflinked> Bucket::SendCopy(ObjectWrite write, proto::CopyFileRequest request,
                                             std::optional<proto::ContentTag> tag) {
  PICKET_CO_ASSIGN(create, CreateRequestOf(std::move(write)));
  if (tag) *create.mutable_content_tag() = std::move(*tag);
  *request.mutable_create() = std::move(create);
  PICKET_CO_ASSIGN(response, co_await files_->master().Mutate<proto::CommitFileResponse>(
                                 proto::COPY_FILE, std::move(request), files_->Deadline()));
  if (!response.has_status()) co_return std::nullopt;
  co_return std::move(*response.mutable_status());
}

Task<Status> Bucket::Delete(std::string key, bool skip_trash, proto::Conditions conditions) {
  proto::DeleteRequest request;
  request.set_path(PathOf(key));
  request.set_only_type(TypeOfKey(key));
  request.set_skip_trash(skip_trash);
  request.set_trash_yields(true);  // S3's clients can neither see nor empty the trash
  request.set_user(files_->call().user);
  *request.mutable_conditions() = std::move(conditions);
  *request.mutable_from_s3() = origin_;
  auto response = co_await files_->Change<proto::DeleteResponse>(proto::DELETE, std::move(request));
  if (!response) co_return Fail(AsMissingKey(std::move(response).error()));
  co_return Status();
}

}  // namespace picket
