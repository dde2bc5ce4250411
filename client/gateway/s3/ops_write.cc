// The operations that write an object or a part, from the request's body or from another object.
#include <fmt/format.h>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/content.h"
#include "client/gateway/s3/lifecycle.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/public_access.h"
#include "client/gateway/s3/wire/text.h"

namespace picket::gateway::s3 {
namespace {

struct WritePlan {
  ObjectWrite write;
  std::optional<Algorithm> checksum = {};
};

class CopiedRange final : public ContentSource {
 public:
  CopiedRange(Call& call, const Object& source, PieceStream::Range range, std::optional<Algorithm> checksum)
      : reply_(call.reply), reader_(call, source.status, range), hasher_(checksum) {
    length = range.end - range.begin;
  }

  Task<S3Result<Buffer>> Read() override {
    PICKET_CO_TRY(co_await reply_.KeepAlive());
    PICKET_CO_ASSIGN(piece, co_await reader_.Read());
    hasher_.Update(piece.view());
    if (piece.empty()) SetTag(hasher_.Finish());
    co_return std::move(piece);
  }

 private:
  Reply& reply_;
  ObjectReader reader_;
  ContentHasher hasher_;
};

Task<S3Result<WritePlan>> PlanObject(Call& call) {
  PICKET_CO_TRY(CheckKeyDepth(call.name.key));
  PICKET_CO_ASSIGN(attributes, AttributesOf(call.request));
  PICKET_CO_ASSIGN(checksum, ChecksumPlan::Parse(call.request.Header("x-amz-checksum-algorithm"), ""));
  PICKET_CO_ASSIGN(acl, CannedAclOf(call));
  PICKET_CO_ASSIGN(pinned, co_await PinConditions(call));
  ObjectWrite write{call.name.key, std::move(attributes), std::move(pinned)};
  write.acl = acl;
  co_return WritePlan{std::move(write), checksum.algorithm};
}

Task<S3Result<WritePlan>> PlanPart(Call& call) {
  PICKET_CO_ASSIGN(number, ParsePartNumber(call.request.Parameter("partNumber")));
  const std::string id(call.request.Parameter("uploadId"));
  PICKET_CO_ASSIGN(upload, co_await call.bucket.GetUpload(call.name.key, id));
  PICKET_CO_ASSIGN(checksum, ChecksumPlanOf(upload));
  co_return WritePlan{{.key = call.name.key, .upload_id = id, .part_number = number}, checksum.algorithm};
}

Task<S3Status> StoreAndDescribe(Call& call, ObjectWrite write, ContentSource& content) {
  const auto stored = co_await Store(call, write, content);
  // An overwrite inherits permissions, so it would not have undone a request for a private object.
  // With a key that may not overwrite, only one of two writers may succeed.
  const bool overwritten = !stored && stored.error().cause.detail == ErrorDetail::kOverwritten &&
                           write.acl != proto::CANNED_PRIVATE && !HasScopedKey(call);
  if (!stored && !overwritten) co_return co_await ExplainFailedWrite(call, stored.error());
  if (stored) call.context.counters.bytes_written += stored->length();
  if (stored && write.upload_id.empty())
    co_await AddExpirationHeader(call, *stored, AttributeIn(write.attributes, kTagsAttribute));
  call.http.AddHeader("ETag", '"' + content.tag.etag() + '"');
  if (const auto checksum = Checksum::Decode(content.tag.checksum())) {
    call.http.AddHeader(checksum->header(), checksum->value);
    call.http.AddHeader("x-amz-checksum-type", checksum->type());
  }
  co_return S3Status();
}

Task<S3Status> StoreBody(Call& call, WritePlan plan) {
  // HTTP would take the body for empty, and the object would be lost.
  if (call.request.length && !call.request.headers.contains("content-length"))
    co_return Refuse(kMissingContentLength, "the header Content-Length is missing");
  const BodyRules rules{.max_bytes = kMaxPutBytes, .checksum = plan.checksum};
  PICKET_CO_ASSIGN(decoder, BodyDecoder::For(call.request, call.chain, rules));
  RequestBody body(call.http, std::move(decoder));
  body.HashInBackground(call.context);
  PICKET_CO_TRY(co_await StoreAndDescribe(call, std::move(plan.write), body));
  co_return call.reply.SendEmpty(200);
}

struct CopySource : Object {
  std::unique_ptr<Call> anonymous;  // if the caller may read it only because it is public
};

Task<S3Result<CopySource>> FindSource(Call& call, ObjectName name) {
  PICKET_CO_ASSIGN(conditions, Preconditions::Of(call.request.headers, "x-amz-copy-source-"));
  auto found = co_await FindObject(call, name, /*to_read=*/true);
  std::unique_ptr<Call> anonymous;
  if (FailedWith(found, kAccessDenied)) anonymous = WithoutSignature(call, name.bucket);
  if (anonymous) {
    auto is_public = co_await FindObject(*anonymous, name, /*to_read=*/true);
    if (is_public) found = std::move(is_public);
  }
  PICKET_CO_ASSIGN(source, std::move(found));
  PICKET_CO_TRY(conditions.Check(source));
  co_return CopySource{std::move(source), std::move(anonymous)};
}

Task<S3Status> SendCopyResult(Call& call, const ObjectWrite& write, proto::FileStatus copy,
                              const proto::ContentTag& tag) {
  *copy.mutable_content_tag() = tag;
  ObjectSummary summary = Summarize(call.context.env, copy);
  if (call.name.is_directory()) summary.etag = tag.etag();
  const bool part = !write.upload_id.empty();
  if (!part) co_await AddExpirationHeader(call, copy, AttributeIn(write.attributes, kTagsAttribute));
  XmlWriter xml(part ? "CopyPartResult" : "CopyObjectResult");
  xml.Add("LastModified", IsoDate(summary.modified_seconds)).Add("ETag", summary.quoted_etag());
  if (const auto checksum = Checksum::Decode(tag.checksum())) {
    xml.Add(checksum->element(), checksum->value);
    if (!part) xml.Add("ChecksumType", checksum->type());
  }
  co_return co_await call.reply.SendXml(xml);
}

Task<S3Status> CopyBytes(Call& call, WritePlan plan, const CopySource& source, PieceStream::Range range) {
  CopiedRange content(source.anonymous ? *source.anonymous : call, source, range, plan.checksum);
  auto stored = co_await Store(call, plan.write, content);
  if (!stored) co_return co_await ExplainFailedWrite(call, stored.error());
  co_return co_await SendCopyResult(call, plan.write, std::move(*stored), content.tag);
}

S3Result<bool> Replaces(const Request& request, std::string_view directive) {
  const std::string_view value = request.Header(directive);
  if (value.empty() || value == "COPY" || value == "REPLACE") return value == "REPLACE";
  return Refuse(kInvalidArgument, fmt::format("{} must be COPY or REPLACE", directive));
}

Task<S3Status> CopyOnce(Call& call, const ObjectName& from) {
  PICKET_CO_ASSIGN(new_headers, Replaces(call.request, "x-amz-metadata-directive"));
  PICKET_CO_ASSIGN(new_tags, Replaces(call.request, "x-amz-tagging-directive"));
  PICKET_CO_ASSIGN(source, co_await FindSource(call, from));
  PICKET_CO_ASSIGN(plan, co_await PlanObject(call));
  if (from == call.name && !new_headers && !new_tags && !plan.checksum &&
      !call.request.headers.contains("x-amz-storage-class"))
    co_return Refuse(kInvalidRequest, "a copy of an object onto itself must replace its metadata, tags or checksum");
  const ObjectAttributes given = std::exchange(plan.write.attributes, {});
  const ObjectAttributes& kept = source.status.object_attributes();
  AddAttribute(kHeadersAttribute, AttributeIn(new_headers ? given : kept, kHeadersAttribute), &plan.write.attributes);
  AddAttribute(kTagsAttribute, AttributeIn(new_tags ? given : kept, kTagsAttribute), &plan.write.attributes);

  std::optional<Algorithm> present;
  if (const auto checksum = source.checksum()) present = checksum->algorithm;
  if (!plan.checksum) plan.checksum = present;
  if (plan.checksum == present && !source.anonymous && !source.status.open() && !from.is_directory() &&
      !call.name.is_directory()) {
    ObjectWrite write = plan.write;
    if (source.multipart()) AddAttribute(kPartsAttribute, source.attribute(kPartsAttribute), &write.attributes);
    auto shared =
        co_await call.bucket.Copy(std::move(write), call.PathOfBucket(from.bucket) + "/" + from.key, source.Pin());
    if (!shared) co_return co_await ExplainFailedWrite(call, shared.error());
    if (*shared) co_return co_await SendCopyResult(call, plan.write, std::move(**shared), source.status.content_tag());
  }
  co_return co_await CopyBytes(call, std::move(plan), source, {0, source.size});
}

S3Result<PieceStream::Range> SourceRange(const Request& request, uint64_t size) {
  if (!request.headers.contains("x-amz-copy-source-range")) return PieceStream::Range{0, size};
  std::string_view text = request.Header("x-amz-copy-source-range");
  const std::string_view unit = TakeUntil('=', &text);
  const auto first = ParseNumber<uint64_t>(TakeUntil('-', &text));
  const auto last = ParseNumber<uint64_t>(text);
  if (unit != "bytes" || !first || !last || *first > *last)
    return Refuse(kInvalidArgument, "x-amz-copy-source-range must be bytes=FIRST-LAST");
  if (*last >= size) return Refuse(kInvalidRange, fmt::format("the range is outside the source's {} bytes", size));
  return PieceStream::Range{*first, *last + 1};
}

}  // namespace

Task<S3Status> PutObject(Call& call) {
  PICKET_CO_ASSIGN(plan, co_await PlanObject(call));
  co_return co_await StoreBody(call, std::move(plan));
}

Task<S3Status> StoreObject(Call& call, ContentSource& content) {
  PICKET_CO_ASSIGN(plan, co_await PlanObject(call));
  co_return co_await StoreAndDescribe(call, std::move(plan.write), content);
}

Task<S3Status> UploadPart(Call& call) {
  PICKET_CO_ASSIGN(plan, co_await PlanPart(call));
  co_return co_await StoreBody(call, std::move(plan));
}

Task<S3Status> CopyObject(Call& call) {
  constexpr int kAttempts = 5;
  if (call.request.headers.contains("x-amz-copy-source-range"))
    co_return Refuse(kInvalidRequest, "only UploadPartCopy takes x-amz-copy-source-range");
  PICKET_CO_ASSIGN(from, ParseCopySource(call.request.Header("x-amz-copy-source")));
  for (int attempt = 1;; ++attempt) {
    S3Status copied = co_await CopyOnce(call, from);
    if (copied || copied.error().cause.detail != ErrorDetail::kSourceChanged || attempt == kAttempts) co_return copied;
  }
}

Task<S3Status> UploadPartCopy(Call& call) {
  PICKET_CO_ASSIGN(from, ParseCopySource(call.request.Header("x-amz-copy-source")));
  PICKET_CO_ASSIGN(plan, co_await PlanPart(call));
  PICKET_CO_ASSIGN(source, co_await FindSource(call, from));
  PICKET_CO_ASSIGN(range, SourceRange(call.request, source.size));
  if (range.end - range.begin > kMaxPutBytes)
    co_return Refuse(kEntityTooLarge, fmt::format("a part may have at most {} bytes", kMaxPutBytes));
  co_return co_await CopyBytes(call, std::move(plan), source, range);
}

}  // namespace picket::gateway::s3
