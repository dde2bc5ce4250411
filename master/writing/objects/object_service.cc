#include "master/writing/objects/object_service.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/buckets.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/metadata/store/age_clock.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/files/session_access.h"
#include "master/writing/objects/key_listing.h"
#include "master/writing/objects/upload_listing.h"
#include "master/writing/service/object_attributes.h"

namespace picket {
namespace {

proto::UploadResponse UploadResponseOf(const StoredUpload& upload, size_t bucket_depth) {
  std::string_view key = std::string_view(upload.key).substr(0, upload.key.find('\0'));
  for (size_t slashes = 0; slashes <= bucket_depth; ++slashes) key.remove_prefix(key.find('/') + 1);
  proto::UploadResponse response;
  *response.mutable_upload() = DescribeUpload(upload, key);
  return response;
}

}  // namespace

void ObjectService::Register(RpcServer* server) {
  buckets_.Register(server);
  server->Handle<proto::LIST_KEYS>(
      [this](auto request, Deadline deadline) { return ListKeys(std::move(request), std::move(deadline)); });
  server->Handle<proto::LIST_UPLOADS>(
      [this](auto request, Deadline deadline) { return ListUploads(std::move(request), std::move(deadline)); });
  server->Handle<proto::UPLOAD>([this](auto request, Mono) { return ServeUpload(std::move(request)); });
}

template <class Response, class Listing>
Task<Result<Response>> ObjectService::RunListing(Listing* listing, Deadline deadline) {
  for (;;) {
    Result<bool> complete;
    Response& response = listing->response();
    const auto step = [&, cursor = listing->cursor(), count = response.entries_size(), more = response.more()] {
      // Undoes a run that has missed a row.
      if (!PICKET_MUTANT(listing_step_undone)) listing->cursor() = cursor;
      response.mutable_entries()->DeleteSubrange(count, response.entries_size() - count);
      response.set_more(more);
      MetaStore::ReadScope scope(store_);
      complete = listing->Step();
      response.set_revision(scope.End());
    };
    co_await store_.ReadWithoutWaiting(step, &deadline);
    // After each step, because a failed commit undoes what was staged.
    PICKET_CO_TRY(co_await store_.Durable(response.revision()));
    if (!complete) co_return Fail(complete.error());
    if (*complete) co_return std::move(listing->response());
    co_await env_.Sleep(0ns);
    if (!deadline.Renew(env_.Now())) {
      co_return Fail(Code::kDeadlineExceeded, "the listing takes longer than the caller waits");
    }
  }
}

Task<Result<proto::ListKeysResponse>> ObjectService::ListKeys(proto::ListKeysRequest request, Deadline deadline) {
  KeyListing listing(store_, names_, sessions_, request);
  co_return co_await RunListing<proto::ListKeysResponse>(&listing, std::move(deadline));
}

Task<Result<proto::ListUploadsResponse>> ObjectService::ListUploads(proto::ListUploadsRequest request,
                                                                    Deadline deadline) {
  UploadListing listing(store_, names_, files_.uploads(), request);
  co_return co_await RunListing<proto::ListUploadsResponse>(&listing, std::move(deadline));
}

Task<Result<proto::UploadResponse>> ObjectService::ServeUpload(proto::UploadRequest request) {
  if (!proto::UploadRequest::Action_IsValid(request.action())) {
    co_return Fail(Code::kUnsupported, "this master does not know that action on an upload");
  }
  if (request.action() != proto::UploadRequest::GET) {
    const auto change = request.action() == proto::UploadRequest::BEGIN ? &ObjectService::Begin : &ObjectService::Abort;
    co_return co_await changes_.Run<proto::UploadRequest, proto::UploadResponse>(std::move(request), proto::UPLOAD,
                                                                                 std::bind_front(change, this));
  }
  auto response = Get(request);
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

Result<StoredUpload> ObjectService::Find(const proto::UploadRequest& request) const {
  PICKET_ASSIGN(at, CheckAccess(names_, request));
  if (request.action() == proto::UploadRequest::ABORT) {
    return files_.uploads().FindToManage(at.path, request.id(), request.caller());
  }
  return files_.uploads().Find(at.path, request.id(), SessionUserOf(names_, request.caller()));
}

Result<proto::UploadResponse> ObjectService::Get(const proto::UploadRequest& request) const {
  const auto upload = Find(request);
  if (!upload && upload.error().detail == ErrorDetail::kNoUpload && !request.completed_etag().empty()) {
    // The caller may lack the right to read, but shows that it knows the upload's ID and its content.
    PICKET_ASSIGN(at, CheckAccess(names_, request));
    const proto::ContentTag tag = at.target ? at.target->inode.content_tag() : proto::ContentTag();
    if (!request.id().empty() && tag.upload_id() == request.id() && tag.etag() == request.completed_etag()) {
      proto::UploadResponse completed;
      completed.set_revision(store_.revision());
      *completed.mutable_completed() = tag;
      return completed;
    }
  }
  if (!upload) return Fail(upload.error());
  proto::UploadResponse response = UploadResponseOf(*upload, RulesOfRequest(request).bucket_depth);
  response.set_revision(store_.revision());
  PICKET_TRY(ReadObjectAttributes(store_, upload->directory, response.mutable_upload()->mutable_attributes()));
  return response;
}

Result<proto::UploadResponse> ObjectService::Begin(const proto::UploadRequest& request, Batch* batch) {
  PICKET_ASSIGN(at, CheckAccess(names_, request));
  if (at.target && at.target->is_directory()) {
    return Fail(Code::kIsDirectory, fmt::format("{} is a directory", at.path.Quoted()));
  }
  OpenFiles::CreateSpec spec;
  spec.parents = true;
  spec.as = {request.owner(), request.group(), 0700};
  PICKET_TRY(CheckOwnership(spec.as));
  const uint32_t bucket_depth = RulesOfRequest(request).bucket_depth;
  PICKET_TRY(NoteBucketOwner(names_, bucket_depth, at, &spec.as));
  spec.as.shares_file = false;  // the parts are their writer's alone
  PICKET_ASSIGN(xattrs, WithObjectAttributes({}, request.attributes(), at.path));
  PICKET_ASSIGN(count, files_.uploads().CountOf(request.owner()));
  if (count >= max_uploads_per_user_ && !PICKET_MUTANT(s3_upload_limit)) {
    return Fail(Error(Code::kNoSpace, fmt::format("user {} has {} unfinished multipart uploads, which is the limit",
                                                  Quoted(request.owner()), count))
                    .WithDetail(ErrorDetail::kTooManyUploads)
                    .WithNextStep("complete or abort some"));
  }
  PICKET_TRY(QuotaLimits(names_).CheckRoom(at.directory->id, {.names = 1}));
  PICKET_TRY(files_.MakeParents(batch, spec, &at));

  // Nothing can fail from here on.
  Entry directory = names_.NewInodeIn(batch, *at.directory, kDirectoryInode, spec.as);
  const std::string id = fmt::format("{:016x}{:016x}", directory.id.value, env_.Random());
  directory.inode.set_mode(directory.inode.mode() | 0700);  // whatever a default ACL says
  directory.inode.set_subdirectories(0);
  PutXattrs(batch, xattrs, &directory);
  names_.Touch(batch, &*at.directory, 1);
  names_.Link(batch, at.directory->id, UploadDirectoryName(id), &directory);
  NoteEventIn(batch, EventKind::kCreate, directory, at.path.Parent().names());
  StoredUpload upload{.key = UploadTable::KeyOf(at.path, id), .of_owner = count};
  upload.row.set_directory(directory.id.value);
  upload.row.set_owner(request.owner());
  upload.row.set_started_ns(store_.age_clock().Read().stamp_ns());
  upload.row.set_bucket_depth(bucket_depth);
  UploadTable::AddRow(batch, upload);
  return UploadResponseOf(upload, bucket_depth);
}

Result<proto::UploadResponse> ObjectService::Abort(const proto::UploadRequest& request, Batch* batch) {
  PICKET_ASSIGN(upload, Find(request));
  PICKET_TRY(files_.uploads().Abort(batch, upload, sessions_));
  return proto::UploadResponse();
}

}  // namespace picket
