// The operations that begin, list and end a multipart upload. Its parts are written in ops_write.cc.
#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/http/client_origin.h"
#include "client/gateway/http/url.h"
#include "client/gateway/s3/content.h"
#include "client/gateway/s3/lifecycle.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/base64.h"
#include "common/base/printable.h"

namespace picket::gateway::s3 {
namespace {

// Leaves room for headers and tags within the master's limit on extended attributes.
constexpr size_t kMaxPartTableBytes = 6 << 10;
constexpr size_t kMaxAttributeBytes = 15 << 10;  // of all three

struct Completion {
  std::vector<UploadedPart> parts;
  std::vector<PartDigest> table;
  uint64_t size = 0;
  proto::ContentTag tag;
};

// For parts whose sizes do not let the object share their chunks.
class JoinedParts final : public ContentSource {
 public:
  JoinedParts(Call& call, const Completion& completion) : call_(call), rest_(completion.parts) {
    length = completion.size;
    tag = completion.tag;
  }

  Task<S3Result<Buffer>> Read() override {
    for (; !rest_.empty(); rest_ = rest_.subspan(1)) {
      PICKET_CO_TRY(co_await call_.reply.KeepAlive());
      if (!reader_) {
        PICKET_CO_ASSIGN(file, co_await OpenUnchanged(rest_.front()));
        reader_.emplace(call_, file, PieceStream::Range{0, rest_.front().status.length()});
      }
      PICKET_CO_ASSIGN(piece, co_await reader_->Read());
      if (!piece.empty()) co_return std::move(piece);
      PICKET_CO_TRY(co_await OpenUnchanged(rest_.front()));  // other interfaces can write in place
      reader_.reset();
    }
    co_return Buffer();
  }

 private:
  Task<S3Result<proto::FileStatus>> OpenUnchanged(const UploadedPart& part) {
    PICKET_CO_ASSIGN(file, co_await call_.bucket.Open(Bucket::PartKey(call_.name.key, tag.upload_id(), part.number)));
    if (file->status().mod_revision() == part.status.mod_revision()) co_return file->status();
    co_return Refuse(kInvalidPart, fmt::format("part {} was replaced during the completion", part.number));
  }

  Call& call_;
  std::span<const UploadedPart> rest_;
  std::optional<ObjectReader> reader_;
};

std::string UploadIdOf(const Call& call) { return std::string(call.request.Parameter("uploadId")); }

S3Result<Completion> MatchParts(const std::vector<ListedPart>& listed, std::vector<UploadedPart> uploaded,
                                const ChecksumPlan& plan) {
  Completion completion;
  for (const ListedPart& wanted : listed) {
    const auto part = std::ranges::lower_bound(uploaded, wanted.number, {}, &UploadedPart::number);
    if (part == uploaded.end() || part->number != wanted.number || wanted.etag.empty() ||
        part->status.content_tag().etag() != wanted.etag)
      return Refuse(kInvalidPart,
                    fmt::format("the upload has no part {} with the ETag {}", wanted.number, Quote(wanted.etag)));
    const auto checksum = Checksum::Decode(part->status.content_tag().checksum());
    if ((wanted.checksum && !(checksum && checksum->Verify(*wanted.checksum))) ||
        (plan.algorithm && !(checksum && checksum->algorithm == plan.algorithm)))
      return Refuse(kInvalidPart, fmt::format("part {} was not uploaded with the stated checksum", wanted.number));
    const uint64_t size = part->status.length();
    if (size < kMinPartBytes && &wanted != &listed.back())
      return Refuse(kEntityTooSmall,
                    fmt::format("part {} has {} bytes; all but the last need {}", wanted.number, size, kMinPartBytes));
    completion.size += size;
    completion.table.push_back({size, plan.algorithm ? FromBase64(checksum->value).value_or("") : ""});
    completion.parts.push_back(std::move(*part));
  }
  completion.tag.set_etag(MultipartETag(listed));
  return completion;
}

// Checks all that the request states about the object.
S3Result<Completion> PlanCompletion(const Request& request, const proto::Upload& upload,
                                    const std::vector<ListedPart>& listed, std::vector<UploadedPart> uploaded) {
  PICKET_ASSIGN(stated, Checksum::Of(request));
  PICKET_ASSIGN(plan, ChecksumPlanOf(upload));
  if (stated && !plan.algorithm) plan = {stated->algorithm, !IsCrc(stated->algorithm) || stated->value.contains('-')};
  PICKET_ASSIGN(completion, MatchParts(listed, std::move(uploaded), plan));
  PICKET_ASSIGN(size, CountIn(request.headers, "x-amz-mp-object-size", completion.size, UINT64_MAX));
  if (size != completion.size)
    return Refuse(kInvalidRequest,
                  fmt::format("the parts have {} bytes, but x-amz-mp-object-size is {}", completion.size, size));
  if (plan.algorithm) {
    if (const auto type = request.Header("x-amz-checksum-type"); !type.empty() && type != plan.type())
      return Refuse(kBadDigest, fmt::format("the upload has the checksum type {}", plan.type()));
    const Checksum checksum = Checksum::OfParts(*plan.algorithm, plan.composite, completion.table);
    if (stated) PICKET_TRY(checksum.Verify(*stated));
    completion.tag.set_checksum(checksum.Encode());
  }
  return std::move(completion);
}

Task<S3Result<proto::ContentTag>> PublishParts(Call& call, const std::vector<ListedPart>& listed) {
  const std::string id = UploadIdOf(call);
  PICKET_CO_ASSIGN(upload, co_await call.bucket.GetUpload(call.name.key, id));
  PICKET_CO_ASSIGN(uploaded, co_await call.bucket.ListParts(call.name.key, id, 0, kMaxUploadParts));
  PICKET_CO_ASSIGN(completion, PlanCompletion(call.request, upload, listed, std::move(uploaded.entries)));
  completion.tag.set_upload_id(id);
  PICKET_CO_ASSIGN(pinned, co_await PinConditions(call));
  ObjectWrite write{.key = call.name.key, .conditions = std::move(pinned)};
  write.acl = AclOfUpload(upload);
  for (const std::string_view name : {kHeadersAttribute, kTagsAttribute})
    AddAttribute(name, AttributeIn(upload.attributes(), name), &write.attributes);
  size_t room = kMaxAttributeBytes;
  for (const auto& attribute : write.attributes) room -= std::min(room, attribute.value().size());
  AddAttribute(kPartsAttribute, EncodePartTable(completion.table, std::min(room, kMaxPartTableBytes)),
               &write.attributes);
  PICKET_CO_ASSIGN(shared, co_await call.bucket.CompleteUpload(write, completion.parts, completion.tag));
  if (!shared) {
    JoinedParts content(call, completion);
    PICKET_CO_ASSIGN(copied, co_await Store(call, std::move(write), content));
    shared = std::move(copied);
  }
  co_await AddExpirationHeader(call, *shared, AttributeIn(upload.attributes(), kTagsAttribute));
  co_return completion.tag;
}

}  // namespace

Task<S3Status> CreateMultipartUpload(Call& call) {
  PICKET_CO_TRY(CheckKeyDepth(call.name.key));
  PICKET_CO_ASSIGN(attributes, AttributesOf(call.request));
  PICKET_CO_ASSIGN(plan, ChecksumPlan::Parse(call.request.Header("x-amz-checksum-algorithm"),
                                             call.request.Header("x-amz-checksum-type")));
  if (plan.algorithm) {
    AddAttribute(kChecksumAttribute, fmt::format("{} {}", NameOf(*plan.algorithm), plan.type()), &attributes);
    call.http.AddHeader("x-amz-checksum-algorithm", NameOf(*plan.algorithm));
    call.http.AddHeader("x-amz-checksum-type", plan.type());
  }
  PICKET_CO_ASSIGN(acl, CannedAclOf(call));
  AddUploadAcl(acl, &attributes);
  PICKET_CO_ASSIGN(upload, co_await call.bucket.BeginUpload(call.name.key, std::move(attributes)));
  co_await AddAbortHeaders(call, upload);
  XmlWriter xml("InitiateMultipartUploadResult");
  xml.Add("Bucket", call.name.bucket).Add("Key", call.name.key).Add("UploadId", upload.id());
  co_return co_await call.reply.SendXml(xml);
}

Task<S3Status> ListParts(Call& call) {
  PICKET_CO_ASSIGN(limit, CountIn(call.request.parameters, "max-parts", kMaxPageEntries, kMaxPageEntries));
  PICKET_CO_ASSIGN(marker, CountIn(call.request.parameters, "part-number-marker", 0, kMaxUploadParts));
  PICKET_CO_ASSIGN(upload, co_await call.bucket.GetUpload(call.name.key, UploadIdOf(call)));
  PICKET_CO_ASSIGN(plan, ChecksumPlanOf(upload));
  PICKET_CO_ASSIGN(page, co_await call.bucket.ListParts(call.name.key, UploadIdOf(call), static_cast<uint32_t>(marker),
                                                        static_cast<uint32_t>(limit)));
  co_await AddAbortHeaders(call, upload);
  XmlWriter xml("ListPartsResult");
  xml.Add("Bucket", call.name.bucket).Add("Key", call.name.key).Add("UploadId", UploadIdOf(call));
  xml.AddUser("Initiator", upload.owner()).AddUser("Owner", upload.owner()).Add("StorageClass", "STANDARD");
  if (plan.algorithm) xml.Add("ChecksumAlgorithm", NameOf(*plan.algorithm)).Add("ChecksumType", plan.type());
  xml.Add("PartNumberMarker", marker).Add("MaxParts", limit).AddFlag("IsTruncated", page.more && !page.entries.empty());
  xml.Add("NextPartNumberMarker", page.entries.empty() ? marker : page.entries.back().number);
  for (const UploadedPart& part : page.entries) {
    const ObjectSummary summary = Summarize(call.context.env, part.status);
    xml.Open("Part").Add("PartNumber", part.number).Add("LastModified", IsoDate(summary.modified_seconds));
    if (const auto checksum = Checksum::Decode(part.status.content_tag().checksum()))
      xml.Add(checksum->element(), checksum->value);
    xml.Add("ETag", summary.quoted_etag()).Add("Size", summary.size).Close();
  }
  co_return co_await call.reply.SendXml(xml);
}

Task<S3Status> CompleteMultipartUpload(Call& call) {
  PICKET_CO_TRY(co_await call.BeginStream());
  PICKET_CO_ASSIGN(listed, ParseCompletion(call.document));
  auto tag = co_await PublishParts(call, listed);
  if (!tag && tag.error().kind.status >= 403 && tag.error().kind.status < 500) {
    // An earlier or concurrent attempt of this request may have succeeded. A key that may not overwrite gets 403 then.
    const S3Result<std::optional<proto::ContentTag>> done =
        co_await call.bucket.FindCompletedUpload(call.name.key, UploadIdOf(call), MultipartETag(listed));
    if (FailedWith(done, kServiceUnavailable)) co_return std::unexpected(done.error());
    if (done && *done) tag = **done;
  }
  if (!tag) co_return co_await ExplainFailedWrite(call, tag.error());
  XmlWriter xml("CompleteMultipartUploadResult");
  xml.Add("Location",
          Printable(ClientOrigin::Of(call.http, call.context.options).ToString()) + PercentEncoded(call.request.path));
  xml.Add("Bucket", call.name.bucket).Add("Key", call.name.key).Add("ETag", '"' + tag->etag() + '"');
  if (const auto checksum = Checksum::Decode(tag->checksum()))
    xml.Add(checksum->element(), checksum->value).Add("ChecksumType", checksum->type());
  co_return co_await call.reply.SendXml(xml);
}

Task<S3Status> AbortMultipartUpload(Call& call) {
  PICKET_CO_TRY(co_await call.bucket.AbortUpload(call.name.key, UploadIdOf(call)));
  co_return call.reply.SendEmpty(204);
}

}  // namespace picket::gateway::s3
