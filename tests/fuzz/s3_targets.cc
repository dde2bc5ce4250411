// What S3 clients send to a gateway, and the attributes that it reads back.
#include "client/gateway/s3/wire/body_decoder.h"
#include "client/gateway/s3/wire/metadata.h"
#include "client/gateway/s3/wire/parts.h"
#include "client/gateway/s3/wire/preconditions.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/check.h"
#include "tests/fuzz/target.h"

namespace picket::fuzz {
namespace {

namespace s3 = gateway::s3;

void CheckS3Name(const s3::ObjectName& name) {
  if (!s3::IsBucketName(name.bucket) || !s3::CheckKey(name.key)) return;
  const std::string path = "/" + name.bucket + "/" + name.key;
  PICKET_CHECK(!path.contains("//") && !(path + "/").contains("/../"));
}

void ParseS3Request(std::string_view input) {
  gateway::HttpParser parser;
  while (!parser.head_done()) {
    if (input.empty()) return;
    const auto step = parser.Feed(input);
    if (!step) return;
    input.remove_prefix(step->consumed);
  }
  const auto request = s3::Request::Parse(parser.request(), "s3.test");
  if (!request) return;
  CheckS3Name(request->name);
  if (const auto source = s3::ParseCopySource(request->Header("x-amz-copy-source"))) CheckS3Name(*source);
  if (const auto signature = s3::Signature::Parse(*request, parser.request(), 0))
    PICKET_CHECK(!signature->Verify(*request, "secret"));
  if (const auto conditions = s3::Preconditions::Of(request->headers))
    PICKET_CHECK(!conditions->empty() || !request->headers.contains("if-match"));
  if (const auto stored = s3::EncodeHeaders(request->headers)) {
    for (const auto& header : s3::DecodeHeaders(*stored)) PICKET_CHECK(request->headers.contains(header.first));
  }
  if (const auto body = s3::BodyDecoder::For(*request, {}, {.max_bytes = 99}))
    PICKET_CHECK(body->length().value_or(0) <= 99);
}

std::vector<std::string> S3RequestSeeds() {
  return {
      "PUT /a/b%20c?uploadId=1 HTTP/1.1\r\nHost: b.s3.test\r\nx-amz-date: 19700101T000000Z\r\n"
      "x-amz-content-sha256: UNSIGNED-PAYLOAD\r\nAuthorization: AWS4-HMAC-SHA256 "
      "Credential=k/19700101/r/s3/aws4_request, SignedHeaders=host;x-amz-date, Signature=00\r\n\r\n",
      "GET /b/k?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=k/19700101/r/s3/aws4_request&X-Amz-Expires=9"
      "&X-Amz-Date=19700101T000000Z&X-Amz-SignedHeaders=host&X-Amz-Signature=00 HTTP/1.1\r\n"
      "If-Match: \"a\"\r\nIf-Modified-Since: Sun, 06 Nov 1994 08:49:37 GMT\r\n\r\n",
      "PUT /b/k?AWSAccessKeyId=k&Expires=9&Signature=00&x-amz-meta-a=b HTTP/1.1\r\n"
      "x-amz-copy-source: /b/j?versionId=null\r\nx-amz-checksum-crc32: AAAAAA==\r\n\r\n"};
}

// The content, or the name of the error.
std::string DecodeS3Body(std::string_view body, size_t piece, bool is_signed) {
  s3::Request request;
  request.headers = {{"x-amz-content-sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"},
                     {"x-amz-trailer", "x-amz-checksum-crc32"}};
  const auto chain = is_signed ? std::optional(s3::SignatureChain{"key"}) : std::nullopt;
  s3::BodyDecoder decoder = s3::BodyDecoder::For(request, chain, {.max_bytes = 1000}).value();
  std::string content;
  while (!body.empty()) {
    const auto step = decoder.Feed(body.substr(0, piece));
    if (!step) return std::string(step.error().kind.name);
    PICKET_CHECK(step->consumed >= 1 && step->consumed <= std::min(piece, body.size()));
    if (step->body) content += body.substr(0, step->consumed);
    body.remove_prefix(step->consumed);
  }
  const auto digests = decoder.Finish();
  if (!digests) return std::string(digests.error().kind.name);
  PICKET_CHECK(!is_signed && digests->md5 == s3::DigestOf(s3::Algorithm::kMd5, content));
  return content;
}

// The first byte says in what pieces the rest arrives, which must not matter.
void ParseS3Body(std::string_view input) {
  Choices choices(input);
  const size_t piece = choices.Byte() + size_t{1};
  const std::string_view body = choices.Rest();
  for (const bool is_signed : {false, true})
    PICKET_CHECK(DecodeS3Body(body, piece, is_signed) == DecodeS3Body(body, SIZE_MAX, is_signed));
}

std::vector<std::string> S3BodySeeds() {
  return {
      "\t4;chunk-signature=00\r\n1234\r\n5\r\n56789\r\n0\r\nx-amz-checksum-crc32:y/Q5Jg==\r\n"
      "x-amz-trailer-signature:00\r\n\r\n"};
}

void ParseS3Xml(std::string_view input) {
  if (const auto parts = s3::ParseCompletion(input)) {
    PICKET_CHECK(!parts->empty());
    for (size_t i = 1; i < parts->size(); ++i) PICKET_CHECK((*parts)[i - 1].number < (*parts)[i].number);
  }
  const auto tags = s3::ParseTagging(input);
  if (!tags) return;
  if (const auto stored = s3::EncodeTags(*tags, s3::kMaxObjectTags))
    PICKET_CHECK(s3::ParseQuery(*stored).value() == *tags);
  for (const auto& tag : *tags)
    PICKET_CHECK(s3::ParseXml(s3::XmlWriter("R").Text(tag.second).Finish(), "R").value().text == tag.second);
}

std::vector<std::string> S3XmlSeeds() {
  return {
      "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>\"a\"</ETag></Part><Part><ETag/>"
      "<PartNumber>2</PartNumber><ChecksumSHA1>x</ChecksumSHA1></Part></CompleteMultipartUpload>",
      "<?xml version='1.0'?><Tagging><TagSet><Tag><Key>k</Key><Value>&lt;&#9;</Value></Tag></TagSet></Tagging>"};
}

void ParseS3Attribute(std::string_view input) {
  for (const auto& [name, value] : s3::DecodeHeaders(input))
    PICKET_CHECK((name + value).find_first_of("\r\n") == std::string::npos);
  if (const auto checksum = s3::Checksum::Decode(input)) PICKET_CHECK(s3::IsHeaderValue(checksum->value));
  const auto parts = s3::DecodePartTable(input, 16);
  PICKET_CHECK(parts.size() <= kMaxUploadParts &&
               s3::DecodePartTable(s3::EncodePartTable(parts, SIZE_MAX), 16) == parts);
}

std::vector<std::string> S3AttributeSeeds() {
  return {"expires:0\nx-amz-meta-a:b\n", "CRC32:y/Q5Jg==-2", "7*2,2*1;aabbcc"};
}

}  // namespace

const Target kS3Request{"s3_request", "the head of an S3 request, with its signature", ParseS3Request, S3RequestSeeds,
                        2000};
const Target kS3Body{"s3_body", "an aws-chunked body", ParseS3Body, S3BodySeeds, 2000};
const Target kS3Xml{"s3_xml", "the XML of an S3 request", ParseS3Xml, S3XmlSeeds, 2000};
const Target kS3Attribute{"s3_attribute", "an object's stored headers, checksum or parts", ParseS3Attribute,
                          S3AttributeSeeds, 2000};

}  // namespace picket::fuzz
