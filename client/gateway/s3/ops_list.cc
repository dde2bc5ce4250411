// The listings of a bucket's keys and uploads. The master orders them and folds the common prefixes.
#include "client/gateway/http/url.h"
#include "client/gateway/s3/object.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/base64.h"

namespace picket::gateway::s3 {
namespace {

struct Listing {
  KeyQuery query;
  bool url_encoded = false;

  std::string Encode(std::string_view key) const { return url_encoded ? PercentEncoded(key) : std::string(key); }
};

S3Result<Listing> ListingOf(const Request& request, std::string_view marker, std::string_view limit_name = "max-keys") {
  const std::string_view encoding = request.Parameter("encoding-type");
  if (!encoding.empty() && encoding != "url") return Refuse(kInvalidArgument, "encoding-type must be 'url'");
  PICKET_ASSIGN(limit, CountIn(request.parameters, limit_name, kMaxPageEntries, kMaxPageEntries));
  return Listing{{.prefix = std::string(request.Parameter("prefix")),
                  .delimiter = std::string(request.Parameter("delimiter")),
                  .start_after = std::string(request.Parameter(marker)),
                  .limit = static_cast<uint32_t>(limit)},
                 !encoding.empty()};
}

// Some clients decode the Prefix of ListObjects, and botocore does not. So it is encoded only where it has to be.
bool SurvivesWithoutEncoding(std::string_view text) {
  return std::ranges::none_of(
      text, [](unsigned char c) { return c == '%' || c == '+' || (c < ' ' && c != '\t' && c != '\n' && c != '\r'); });
}

XmlWriter BeginListing(std::string_view root, const Listing& listing, bool truncated, bool plain_prefix = false) {
  XmlWriter xml(root);
  xml.Add("Prefix", plain_prefix ? listing.query.prefix : listing.Encode(listing.query.prefix));
  if (!listing.query.delimiter.empty()) xml.Add("Delimiter", listing.Encode(listing.query.delimiter));
  if (listing.url_encoded) xml.Add("EncodingType", "url");
  xml.AddFlag("IsTruncated", truncated);
  return xml;
}

// Tools download by the size and ETag in a listing, and the master knows neither for an open file. One that cannot be
// read in time keeps its last known size, with an ETag that never matches.
Task<> RefreshOpenFiles(Call& call, std::vector<proto::KeyEntry>& entries) {
  constexpr Nanos kMaxDelay = 10s;
  const Mono deadline = call.context.env.Now() + kMaxDelay;
  for (proto::KeyEntry& entry : entries) {
    if (!entry.status().open() || entry.status().has_content_tag() || call.context.env.Now() > deadline) continue;
    const auto object = co_await FindObject(call, {call.name.bucket, entry.key()}, /*to_read=*/true);
    if (!object) continue;
    entry.mutable_status()->set_length(object->size);
    entry.mutable_status()->mutable_content_tag()->set_etag(object->etag);
  }
}

Task<S3Result<KeyPage<proto::KeyEntry>>> FetchKeys(Call& call, KeyQuery query) {
  PICKET_CO_ASSIGN(page, co_await call.bucket.List(std::move(query)));
  page.more = page.more && !page.entries.empty();
  co_await RefreshOpenFiles(call, page.entries);
  co_return std::move(page);
}

Task<S3Status> SendKeys(Call& call, XmlWriter& xml, const Listing& listing, const KeyPage<proto::KeyEntry>& page,
                        std::string_view element, bool owners) {
  xml.Add("Name", call.name.bucket).Add("MaxKeys", listing.query.limit);
  for (const proto::KeyEntry& entry : page.entries) {
    if (!entry.has_status()) continue;
    const ObjectSummary object = Summarize(call.context.env, entry.status());
    xml.Open(element).Add("Key", listing.Encode(entry.key()));
    if (element == "Version") xml.Add("VersionId", "null").AddFlag("IsLatest", true);
    xml.Add("LastModified", IsoDate(object.modified_seconds))
        .Add("ETag", object.quoted_etag())
        .Add("Size", object.size);
    if (const auto checksum = Checksum::Decode(entry.status().content_tag().checksum()))
      xml.Add("ChecksumAlgorithm", NameOf(checksum->algorithm)).Add("ChecksumType", checksum->type());
    if (owners) xml.AddUser("Owner", entry.status().owner());
    xml.Add("StorageClass", "STANDARD").Close();
  }
  for (const proto::KeyEntry& entry : page.entries) {
    if (!entry.has_status()) xml.Open("CommonPrefixes").Add("Prefix", listing.Encode(entry.key())).Close();
  }
  return call.reply.SendXml(xml);
}

}  // namespace

Task<S3Status> ListObjects(Call& call) {
  PICKET_CO_ASSIGN(listing, ListingOf(call.request, "marker"));
  PICKET_CO_ASSIGN(page, co_await FetchKeys(call, listing.query));
  XmlWriter xml = BeginListing("ListBucketResult", listing, page.more, SurvivesWithoutEncoding(listing.query.prefix));
  xml.Add("Marker", listing.Encode(listing.query.start_after));
  if (page.more) xml.Add("NextMarker", listing.Encode(page.entries.back().key()));
  co_return co_await SendKeys(call, xml, listing, page, "Contents", /*owners=*/true);
}

Task<S3Status> ListObjectsV2(Call& call) {
  const Request& request = call.request;
  if (request.Parameter("list-type") != "2") co_return Refuse(kInvalidArgument, "list-type must be 2");
  PICKET_CO_ASSIGN(listing, ListingOf(request, "start-after"));
  const std::string_view token = request.Parameter("continuation-token");
  if (!token.empty()) {
    // The slash tells a token from most other texts, which would be valid Base64 too.
    const std::string decoded = FromBase64Url(token).value_or("");
    if (!decoded.starts_with('/')) co_return Refuse(kInvalidArgument, "the continuation token is not from a listing");
    listing.query.start_after = decoded.substr(1);
  }
  PICKET_CO_ASSIGN(page, co_await FetchKeys(call, listing.query));
  XmlWriter xml = BeginListing("ListBucketResult", listing, page.more);
  xml.Add("KeyCount", page.entries.size());
  if (request.parameters.contains("continuation-token")) xml.Add("ContinuationToken", token);
  if (request.parameters.contains("start-after"))
    xml.Add("StartAfter", listing.Encode(request.Parameter("start-after")));
  if (page.more) xml.Add("NextContinuationToken", Base64Url("/" + page.entries.back().key()));
  co_return co_await SendKeys(call, xml, listing, page, "Contents",
                              Lowered(request.Parameter("fetch-owner")) == "true");
}

Task<S3Status> ListObjectVersions(Call& call) {
  PICKET_CO_ASSIGN(listing, ListingOf(call.request, "key-marker"));
  PICKET_CO_ASSIGN(page, co_await FetchKeys(call, listing.query));
  XmlWriter xml = BeginListing("ListVersionsResult", listing, page.more);
  xml.Add("KeyMarker", listing.Encode(listing.query.start_after));
  xml.Add("VersionIdMarker", call.request.Parameter("version-id-marker"));
  if (page.more) xml.Add("NextKeyMarker", listing.Encode(page.entries.back().key())).Add("NextVersionIdMarker", "null");
  co_return co_await SendKeys(call, xml, listing, page, "Version", /*owners=*/true);
}

Task<S3Status> ListMultipartUploads(Call& call) {
  PICKET_CO_ASSIGN(listing, ListingOf(call.request, "key-marker", "max-uploads"));
  KeyQuery& query = listing.query;
  if (!query.start_after.empty()) query.start_after_id = call.request.Parameter("upload-id-marker");
  PICKET_CO_ASSIGN(page, co_await call.bucket.ListUploads(query));
  XmlWriter xml = BeginListing("ListMultipartUploadsResult", listing, page.more && !page.entries.empty());
  xml.Add("Bucket", call.name.bucket).Add("MaxUploads", query.limit);
  xml.Add("KeyMarker", listing.Encode(query.start_after)).Add("UploadIdMarker", query.start_after_id);
  if (!page.entries.empty()) {
    xml.Add("NextKeyMarker", listing.Encode(page.entries.back().key()));
    xml.Add("NextUploadIdMarker", page.entries.back().id());
  }
  for (const proto::Upload& upload : page.entries) {
    if (upload.id().empty()) continue;
    xml.Open("Upload").Add("Key", listing.Encode(upload.key())).Add("UploadId", upload.id());
    xml.AddUser("Initiator", upload.owner()).AddUser("Owner", upload.owner()).Add("StorageClass", "STANDARD");
    xml.Add("Initiated", IsoDate(SecondsOf(upload.started_ns()))).Close();
  }
  for (const proto::Upload& upload : page.entries) {
    if (upload.id().empty()) xml.Open("CommonPrefixes").Add("Prefix", listing.Encode(upload.key())).Close();
  }
  co_return co_await call.reply.SendXml(xml);
}

}  // namespace picket::gateway::s3
