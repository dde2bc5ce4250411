#include "client/gateway/s3/object.h"

#include <algorithm>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/open_file.h"
#include "client/gateway/s3/public_access.h"
#include "client/gateway/s3/wire/canned_acl.h"
#include "client/gateway/s3/wire/metadata.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/hex.h"
#include "common/base/mutation.h"
#include "common/identity/derived_etag.h"

namespace picket::gateway::s3 {
namespace {

Task<S3Result<proto::Conditions>> JudgeConditions(Call& call) {
  const Preconditions& conditions = call.conditions;
  const auto present = co_await FindObject(call, call.name);
  if (FailedWith(present, kNoSuchKey) && conditions.match.empty() && !conditions.size && !conditions.modified_at) {
    proto::Conditions absent;
    absent.set_if_absent(true);
    co_return absent;
  }
  if (!present) co_return std::unexpected(present.error());
  PICKET_CO_TRY(conditions.Check(*present));
  co_return present->Pin();
}

}  // namespace

std::string_view AttributeIn(const ObjectAttributes& attributes, std::string_view name) {
  for (const proto::ObjectAttribute& attribute : attributes) {
    if (attribute.name() == name) return attribute.value();
  }
  return {};
}

void AddAttribute(std::string_view name, std::string_view value, ObjectAttributes* attributes) {
  if (value.empty()) return;
  proto::ObjectAttribute* added = attributes->Add();
  added->set_name(std::string(name));
  added->set_value(std::string(value));
}

S3Result<ObjectAttributes> AttributesOf(const Request& request) {
  PICKET_ASSIGN(headers, EncodeHeaders(request.headers));
  PICKET_ASSIGN(tags, ParseQuery(request.Header("x-amz-tagging")));
  PICKET_ASSIGN(stored_tags, EncodeTags(tags, kMaxObjectTags));
  ObjectAttributes attributes;
  AddAttribute(kHeadersAttribute, headers, &attributes);
  AddAttribute(kTagsAttribute, stored_tags, &attributes);
  return attributes;
}

S3Result<proto::CannedAcl> CannedAclOf(const Call& call) {
  PICKET_ASSIGN(acl, ParseCannedAcl(call.request.Header("x-amz-acl")));
  if (acl == proto::CANNED_PUBLIC_READ) PICKET_TRY(CheckPublicAllowed(call.context));
  return PICKET_MUTANT(s3_private) ? proto::CANNED_NONE : acl;
}

void AddUploadAcl(proto::CannedAcl acl, ObjectAttributes* attributes) {
  if (acl != proto::CANNED_NONE) AddAttribute(kAclAttribute, proto::CannedAcl_Name(acl), attributes);
}

proto::CannedAcl AclOfUpload(const proto::Upload& upload) {
  proto::CannedAcl acl = proto::CANNED_NONE;
  proto::CannedAcl_Parse(std::string(AttributeIn(upload.attributes(), kAclAttribute)), &acl);
  return acl;
}

S3Result<ChecksumPlan> ChecksumPlanOf(const proto::Upload& upload) {
  std::string_view type = AttributeIn(upload.attributes(), kChecksumAttribute);
  const std::string_view algorithm = TakeUntil(' ', &type);
  return ChecksumPlan::Parse(algorithm, type);
}

ObjectSummary Summarize(Env& env, const proto::FileStatus& status) {
  const int64_t modified = SecondsOf(status.mtime_ns());
  if (status.type() == proto::DIRECTORY) {
    const std::string_view content = AttributeIn(status.object_attributes(), kContentAttribute);
    return {BytesToHex(DigestOf(Algorithm::kMd5, content)), content.size(), modified};
  }
  // The master stores any bytes as a tag, and this one goes into headers.
  const std::string& etag = status.content_tag().etag();
  const auto plain = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || c == '-'; };
  if (!etag.empty() && std::ranges::all_of(etag, plain)) return {etag, status.length(), modified};
  const uint64_t size = std::max(status.length(), status.published_length());
  const uint64_t revision = status.open() ? env.Random() : status.mod_revision();
  return {DerivedETag(status.inode(), revision, size), size, modified};
}

std::vector<PartDigest> Object::parts() const {
  return DecodePartTable(multipart() ? attribute(kPartsAttribute) : "", size);
}

proto::Conditions Object::Pin() const {
  proto::Conditions pinned;
  pinned.set_if_revision(status.create_revision());
  pinned.set_if_version(status.mod_revision());
  return pinned;
}

Task<S3Result<proto::FileStatus>> FindBucket(Call& call) {
  const std::string path = call.PathOfBucket(call.name.bucket);
  auto status = co_await call.fs.Stat(path);
  if (!status && status.error().code != Code::kNotFound) co_return Fail(status.error());
  if (!status || status->type() != proto::DIRECTORY)
    co_return Refuse(kNoSuchBucket, "there is no directory " + Quote(path));
  PICKET_CO_TRY(co_await call.fs.Access(path, 1));
  co_return std::move(*status);
}

Task<S3Result<Object>> FindObject(Call& call, ObjectName name, bool to_read) {
  if (!IsBucketName(name.bucket)) co_return Refuse(kNoSuchBucket, Quote(name.bucket) + " cannot be a bucket's name");
  if (const S3Status valid = CheckKey(name.key); !valid) co_return Refuse(kNoSuchKey, valid.error().cause.message);
  Bucket bucket(&call.fs, call.PathOfBucket(name.bucket));
  if (!to_read || name.is_directory()) {
    PICKET_CO_ASSIGN(found, co_await bucket.Head(name.key));
    if (!found.open() || name.is_directory()) co_return Object{Summarize(call.context.env, found), std::move(found)};
  }
  PICKET_CO_ASSIGN(reader, co_await bucket.Open(name.key));
  proto::FileStatus status = reader->status();
  if (status.open()) {
    PICKET_CO_ASSIGN(summary, co_await SummarizeOpenFile(call, *reader));
    co_return Object{std::move(summary), std::move(status)};
  }
  co_return Object{Summarize(call.context.env, status), std::move(status)};
}

Task<S3Result<proto::FileStatus>> FindBucketOrObject(Call& call) {
  if (call.name.key.empty()) co_return co_await FindBucket(call);
  PICKET_CO_ASSIGN(object, co_await FindObject(call, call.name));
  co_return std::move(object.status);
}

Task<S3Result<proto::Conditions>> PinConditions(Call& call) {
  proto::Conditions pinned;
  pinned.set_if_absent(call.conditions.only_absent());
  if (call.conditions.empty() || pinned.if_absent()) co_return pinned;
  co_return co_await JudgeConditions(call);
}

Task<S3Status> ExplainFailedWrite(Call& call, S3Error error) {
  // Without a second look, for which the key may lack the right.
  if (error.cause.code == Code::kConflict && error.cause.detail == ErrorDetail::kNone &&
      call.conditions.only_absent() && HasScopedKey(call)) {
    co_return Refuse(kPreconditionFailed, error.cause.message);
  }
  if (error.kind.status == 409 && !call.conditions.empty()) {
    auto judged = co_await JudgeConditions(call);
    if (!judged && judged.error().cause.detail != ErrorDetail::kOutsideScope) co_return std::unexpected(judged.error());
  }
  // The master abandons a file whose lock has ended, and its writer then meets various errors.
  const Code code = error.cause.code;
  if (IsFenced(code) || code == Code::kNotLeaseHolder || code == Code::kNotFound) {
    for (const std::string& sequencer : call.fs.call().sequencers) {
      PICKET_CO_ASSIGN(checked, co_await call.fs.CheckSequencer(sequencer));
      if (checked.verdict() != proto::CheckSequencerResponse::VALID)
        co_return Refuse(kStaleSequencer,
                         "the lock of the request has ended, and nothing was written; take the lock again");
    }
  }
  co_return std::unexpected(std::move(error));
}

}  // namespace picket::gateway::s3
