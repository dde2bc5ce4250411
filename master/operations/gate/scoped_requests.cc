#include "master/operations/gate/scoped_requests.h"

#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "master/metadata/namespace/bucket_settings.h"
#include "proto/acl.pb.h"
#include "proto/attachments.pb.h"
#include "proto/objects.pb.h"
#include "proto/trees.pb.h"
#include "proto/whole_file.pb.h"
#include "proto/xattr.pb.h"

namespace picket {
namespace {

Status RequireOnObject(const CallerScope& scope, bool has_right, std::string_view what, std::string_view path) {
  return scope.Require(has_right && scope.Contains(path, path.ends_with('/')), what, path);
}

// For HeadBucket, with which most tools begin.
Status CheckBucketLookup(const CallerScope& scope, std::string_view path) {
  PICKET_TRY(scope.Require(scope.IsBucket(path), "use", path));
  if (!scope.anonymous()) return {};
  PICKET_ASSIGN(settings, scope.Settings());
  return scope.Require(HasPublicListing(settings) || settings.policy().location(), "use", path);
}

// Replacing tags loses the old ones, and can make an expiry rule delete the object.
bool MayRetag(const CallerScope& scope) { return scope.rights().may_write() && scope.rights().may_delete(); }

Status CheckScoped(const CallerScope& scope, const proto::StatRequest& request) {
  if (request.has_from_s3() || request.path() == "/") return {};  // by the root, clients wait for an active master
  if (MayRetag(scope) && scope.Contains(request.path(), request.path().ends_with('/'))) return {};
  return CheckBucketLookup(scope, request.path());
}

Status CheckScoped(const CallerScope& scope, const proto::GetFileRequest& request) {
  return request.path().empty() ? scope.CheckInode(InodeId(request.inode()), request.as_of(), false) : Status();
}

Status CheckScoped(const CallerScope& scope, const proto::ListUploadsRequest& request) {
  PICKET_TRY(scope.Require(scope.rights().may_list(), "list the uploads in", request.path()));
  return scope.CheckListing(request.path(), request.prefix());
}

Status CheckScoped(const CallerScope& scope, const proto::DeleteRequest& request) {
  const bool inside = request.has_from_s3() && scope.Contains(request.path(), request.only_type() == proto::DIRECTORY);
  return scope.Require(inside && scope.rights().may_delete(), "delete", request.path());
}

Status CheckScoped(const CallerScope& scope, const proto::XattrRequest& request) {
  const bool changes = request.action() == proto::XattrRequest::SET || request.action() == proto::XattrRequest::REMOVE;
  const bool allowed = changes && request.xattr().name().starts_with(kObjectAttributePrefix) && MayRetag(scope);
  return RequireOnObject(scope, allowed, changes ? "replace the tags of" : "read the tags of", request.path());
}

Status CheckScoped(const CallerScope& scope, const proto::AclRequest& request) {
  const bool allowed = request.action() == proto::AclRequest::GET && scope.rights().may_read();
  return RequireOnObject(scope, allowed, "use the ACL of", request.path());
}

Status CheckScoped(const CallerScope& scope, const proto::BucketRequest& request) {
  if (request.action() == proto::BucketRequest::LIST) return scope.Require(!scope.anonymous(), "list buckets");
  PICKET_TRY(scope.Require(request.has_from_s3(), "read or change the settings of", request.path()));
  // Without `read`, a key could make an object public in order to read it.
  const bool allowed =
      scope.rights().may_read() && (request.action() == proto::BucketRequest::IS_PUBLIC || scope.rights().may_write());
  return RequireOnObject(scope, allowed, "use the ACL of", request.path());
}

Status CheckWritesObject(const CallerScope& scope, const auto& request) {
  return scope.Require(request.has_from_s3() && scope.rights().may_write(), "write", request.path());
}

Status CheckScoped(const CallerScope& scope, const proto::FileBatchRequest& batch) {
  for (const auto& request : batch.reservations()) PICKET_TRY(CheckWritesObject(scope, request));
  for (const auto& request : batch.commits()) PICKET_TRY(CheckWritesObject(scope, request.create()));
  for (const auto& request : batch.copies()) PICKET_TRY(CheckWritesObject(scope, request.create()));
  return scope.Require(scope.rights().may_write(), "write");
}

template <class Request>
Status CheckSessionStep(const CallerScope& scope, const RpcRequest& request) {
  return scope.CheckInode(InodeId(request.As<Request>().inode()), kNow, /*writes=*/true);
}

}  // namespace

Status CheckScopedRequest(const CallerScope& scope, const RpcRequest& request) {
  switch (request.method) {
    case proto::STAT:
      return CheckScoped(scope, request.As<proto::StatRequest>());
    case proto::GET_FILE:
      return CheckScoped(scope, request.As<proto::GetFileRequest>());
    case proto::LIST_UPLOADS:
      return CheckScoped(scope, request.As<proto::ListUploadsRequest>());
    case proto::DELETE:
      return CheckScoped(scope, request.As<proto::DeleteRequest>());
    case proto::XATTR:
      return CheckScoped(scope, request.As<proto::XattrRequest>());
    case proto::ACL:
      return CheckScoped(scope, request.As<proto::AclRequest>());
    case proto::BUCKET:
      return CheckScoped(scope, request.As<proto::BucketRequest>());
    case proto::FILE_BATCH:
      return CheckScoped(scope, request.As<proto::FileBatchRequest>());
    case proto::ACCESS:
      return CheckBucketLookup(scope, request.As<proto::AccessRequest>().path());
    case proto::LIST_KEYS: {
      const auto& listing = request.As<proto::ListKeysRequest>();
      return scope.CheckListing(listing.path(), listing.prefix());
    }
    case proto::MKDIR:
      return CheckWritesObject(scope, request.As<proto::MkdirRequest>());
    case proto::UPLOAD:
      return CheckWritesObject(scope, request.As<proto::UploadRequest>());
    case proto::CREATE:
    case proto::RESERVE_FILE:
      return CheckWritesObject(scope, request.As<proto::CreateRequest>());
    case proto::COMMIT_FILE:
      return CheckWritesObject(scope, request.As<proto::CommitFileRequest>().create());
    case proto::COPY_FILE:
      return CheckWritesObject(scope, request.As<proto::CopyFileRequest>().create());
    case proto::ADD_CHUNK:
      return CheckSessionStep<proto::AddChunkRequest>(scope, request);
    case proto::GRANT:
      return CheckSessionStep<proto::GrantRequest>(scope, request);
    case proto::REFRESH_TOKEN:
      return CheckSessionStep<proto::RefreshTokenRequest>(scope, request);
    case proto::COMMIT_SEAL:
      return CheckSessionStep<proto::CommitSealRequest>(scope, request);
    case proto::CLOSE:
      return CheckSessionStep<proto::CloseRequest>(scope, request);
    case proto::ABANDON:
      return CheckSessionStep<proto::AbandonRequest>(scope, request);
    case proto::RELEASE:
      return CheckSessionStep<proto::ReleaseRequest>(scope, request);
    // A gateway keeps all transfers of a user alive under the key of any one of them.
    case proto::RENEW:
      return scope.Require(!scope.anonymous(), "write");
    case proto::OPEN_FILE_REPORT:
      return scope.Require(request.As<proto::OpenFileReportRequest>().from_reader(), "use a mount");
    case proto::CHECK_SEQUENCER:
      return scope.Require(!scope.anonymous(), "use a lock");
    default:
      return scope.Require(PICKET_MUTANT(scope_methods), "make the request", proto::Method_Name(request.method));
  }
}

}  // namespace picket
