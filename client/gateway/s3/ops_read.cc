// The operations that read an object. A GET returns the bytes of one file, or breaks the connection.
#include <fmt/format.h>

#include "client/gateway/http/byte_range.h"
#include "client/gateway/s3/content.h"
#include "client/gateway/s3/lifecycle.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/wire/content_type.h"
#include "client/gateway/s3/wire/metadata.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/base64.h"

namespace picket::gateway::s3 {
namespace {

struct Selection {
  PieceStream::Range range;
  bool partial = false;
  std::optional<Checksum> checksum = {};  // of exactly these bytes
  size_t parts = 0;                       // of the object, if one was asked for
};

std::optional<Checksum> ChecksumOfPart(const Object& object, const PartDigest& part) {
  const auto whole = object.checksum();
  if (!whole || part.digest.empty()) return std::nullopt;
  return Checksum{whole->algorithm, ToBase64(part.digest)};
}

S3Result<Selection> SelectPart(const Request& request, const Object& object) {
  if (request.headers.contains("range")) return Refuse(kInvalidRequest, "give either Range or partNumber");
  PICKET_ASSIGN(number, ParsePartNumber(request.Parameter("partNumber")));
  // Without a table the object counts as one part, so that a download by parts still gets all of it.
  const std::vector<PartDigest> parts = object.parts();
  if (parts.empty() && number == 1) return Selection{{0, object.size}, object.size > 0, object.checksum()};
  if (number > parts.size()) return Refuse(kInvalidPart, fmt::format("the object has no part {}", number));
  uint64_t begin = 0;
  for (size_t i = 0; i + 1 < number; ++i) begin += parts[i].size;
  const PartDigest& part = parts[number - 1];
  return Selection{{begin, begin + part.size}, part.size > 0, ChecksumOfPart(object, part), parts.size()};
}

S3Result<Selection> Select(Call& call, const Object& object) {
  const Request& request = call.request;
  if (request.parameters.contains("partNumber")) return SelectPart(request, object);
  const auto range = ParseRange(request.Header("range"), object.size);
  // A date never matches: two versions can have the same one, so it is not a strong validator (RFC 9110 §13.1.5).
  if (!range || (request.headers.contains("if-range") && Unquoted(request.Header("if-range")) != object.etag))
    return Selection{{0, object.size}, false, object.checksum()};
  if (range->begin < range->end) return Selection{{range->begin, range->end}, true};
  call.http.AddHeader("Content-Range", fmt::format("bytes */{}", object.size));
  return Refuse(kInvalidRange, fmt::format("the Range is outside the object's {} bytes", object.size));
}

S3Result<Fields> StoredHeaders(const Request& request, const Object& object) {
  constexpr std::string_view kOverride = "response-";
  Fields headers = DecodeHeaders(object.attribute(kHeadersAttribute));
  for (const auto& [name, value] : request.parameters) {
    if (!name.starts_with(kOverride) || !IsContentHeader(name.substr(kOverride.size()))) continue;
    if (!IsHeaderValue(value)) return Refuse(kInvalidArgument, name + " contains a control character");
    headers[name.substr(kOverride.size())] = value;
  }
  for (auto& [name, value] : headers) {
    if (!IsContentHeader(name)) value = MetadataForReply(value);
  }
  if (std::string& type = headers["content-type"]; type.empty()) type = GuessContentType(request.name.key);
  return headers;
}

// What a 304 must repeat (RFC 9110 §15.4.5). That includes the policy, which replaces the one in a browser's cache.
void AddCacheHeaders(Call& call, const Object& object, Fields* stored) {
  Exchange& http = call.http;
  // Only as a virtual host does a bucket have an origin of its own.
  const bool sandbox = !call.request.virtual_host && CanRunScripts(FieldIn(*stored, "content-type"));
  if (call.context.options.secure()) http.AllowEmbedding(sandbox ? "sandbox" : "");
  for (const char* name : {"cache-control", "expires"}) {
    if (const auto header = stored->extract(name)) http.AddHeader(name, header.mapped());
  }
  http.AllowCaching();
  http.AddHeader("ETag", object.quoted_etag());
  http.AddHeader("Last-Modified", HttpDate(object.modified_seconds));
}

void AddObjectHeaders(Call& call, const Object& object, const Selection& selected) {
  Exchange& http = call.http;
  if (call.request.parameters.contains("versionId")) http.AddHeader("x-amz-version-id", "null");
  http.AddHeader("Accept-Ranges", "bytes");
  if (selected.partial)
    http.AddHeader("Content-Range",
                   fmt::format("bytes {}-{}/{}", selected.range.begin, selected.range.end - 1, object.size));
  if (selected.parts > 0) http.AddHeader("x-amz-mp-parts-count", std::to_string(selected.parts));
  if (selected.checksum && Lowered(call.request.Header("x-amz-checksum-mode")) == "enabled") {
    http.AddHeader(selected.checksum->header(), selected.checksum->value);
    http.AddHeader("x-amz-checksum-type", object.checksum()->type());
  }
  if (const auto tags = ParseQuery(object.attribute(kTagsAttribute)); tags && !tags->empty())
    http.AddHeader("x-amz-tagging-count", std::to_string(tags->size()));
}

Task<S3Status> SendObject(Call& call) {
  Exchange& http = call.http;
  PICKET_CO_ASSIGN(object, co_await FindObject(call, call.name, !http.head_only()));
  if (!call.conditions.Matches(object)) co_return call.conditions.Check(object);
  PICKET_CO_ASSIGN(headers, StoredHeaders(call.request, object));
  if (!call.conditions.Differs(object)) {
    AddCacheHeaders(call, object, &headers);
    co_return call.reply.SendEmpty(304);
  }
  PICKET_CO_ASSIGN(selected, Select(call, object));
  ObjectReader reader(call, object.status, http.head_only() ? PieceStream::Range() : selected.range);
  // Until the first piece is here, a failure can still be reported.
  PICKET_CO_ASSIGN(piece, co_await reader.Read());
  co_await AddExpirationHeader(call, object.status, object.attribute(kTagsAttribute));
  AddCacheHeaders(call, object, &headers);
  AddObjectHeaders(call, object, selected);
  for (const auto& [name, value] : headers) http.AddHeader(name, value);
  const unsigned status = selected.partial ? 206 : 200;
  const uint64_t length = selected.range.end - selected.range.begin;
  if (piece.size() == length) {
    call.context.counters.bytes_read += length;
    http.RespondWithBytes(status, "", std::move(piece));
    co_return S3Status();
  }
  http.Begin(status, "", length);
  while (!piece.empty()) {
    call.context.counters.bytes_read += piece.size();
    PICKET_CO_TRY(co_await http.Send(std::move(piece)));
    PICKET_CO_ASSIGN(next, co_await reader.Read());
    piece = std::move(next);
  }
  http.End();
  co_return S3Status();
}

S3Status AddObjectParts(const Request& request, const Object& object, XmlWriter& xml) {
  const std::vector<PartDigest> parts = object.parts();
  if (parts.empty()) return {};
  PICKET_ASSIGN(limit, CountIn(request.headers, "x-amz-max-parts", kMaxPageEntries, kMaxPageEntries));
  PICKET_ASSIGN(marker, CountIn(request.headers, "x-amz-part-number-marker", 0, parts.size()));
  const uint64_t end = std::min<uint64_t>(marker + limit, parts.size());
  xml.Open("ObjectParts").Add("PartsCount", parts.size()).Add("PartNumberMarker", marker);
  xml.Add("NextPartNumberMarker", end).Add("MaxParts", limit).AddFlag("IsTruncated", end < parts.size());
  for (uint64_t i = marker; i < end; ++i) {
    xml.Open("Part").Add("PartNumber", i + 1).Add("Size", parts[i].size);
    if (const auto checksum = ChecksumOfPart(object, parts[i])) xml.Add(checksum->element(), checksum->value);
    xml.Close();
  }
  xml.Close();
  return {};
}

}  // namespace

Task<S3Status> GetObject(Call& call) {
  constexpr int kAttempts = 5;
  if (!call.http.head_only()) PICKET_CO_TRY(co_await call.BeginStream(StreamKind::kDownload));
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    S3Status sent = co_await SendObject(call);
    if (!FailedWith(sent, kOperationAborted) || call.http.begun()) co_return sent;
  }
  co_return Refuse(kSlowDown, "the object keeps being replaced; try again");
}

Task<S3Status> GetObjectAttributes(Call& call) {
  const std::string_view wanted = call.request.Header("x-amz-object-attributes");
  if (wanted.empty()) co_return Refuse(kInvalidRequest, "the header x-amz-object-attributes is missing");
  PICKET_CO_ASSIGN(object, co_await FindObject(call, call.name));
  if (!call.conditions.Matches(object)) co_return call.conditions.Check(object);
  if (!call.conditions.Differs(object)) co_return call.reply.SendEmpty(304);
  XmlWriter xml("GetObjectAttributesResponse");
  if (ListContains(wanted, ',', "ETag")) xml.Add("ETag", object.etag);
  if (const auto checksum = object.checksum(); checksum && ListContains(wanted, ',', "Checksum"))
    xml.Open("Checksum").Add(checksum->element(), checksum->value).Add("ChecksumType", checksum->type()).Close();
  if (ListContains(wanted, ',', "ObjectParts")) PICKET_CO_TRY(AddObjectParts(call.request, object, xml));
  if (ListContains(wanted, ',', "StorageClass")) xml.Add("StorageClass", "STANDARD");
  if (ListContains(wanted, ',', "ObjectSize")) xml.Add("ObjectSize", object.size);
  call.http.AddHeader("Last-Modified", HttpDate(object.modified_seconds));
  co_return co_await call.reply.SendXml(xml);
}

}  // namespace picket::gateway::s3
