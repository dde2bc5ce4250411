// What S3 clients send to a gateway, and the attributes that it reads back.
#include "client/gateway/http/forwarded_for.h"
#include "client/gateway/s3/wire/body_decoder.h"
#include "client/gateway/s3/wire/bucket_policy.h"
#include "client/gateway/s3/wire/canned_acl.h"
#include "client/gateway/s3/wire/cors_rules.h"
#include "client/gateway/s3/wire/form_decoder.h"
#include "client/gateway/s3/wire/form_policy.h"
#include "client/gateway/s3/wire/lifecycle_xml.h"
#include "client/gateway/s3/wire/metadata.h"
#include "client/gateway/s3/wire/parts.h"
#include "client/gateway/s3/wire/preconditions.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/base64.h"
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
      "GET http://b.s3.test?acl&v=1&v=2 HTTP/1.1\r\nDate: Thu, 01 Jan 1970 00:00:00 GMT\r\nAuthorization: AWS "
      "k:00\r\n\r\n",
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

// The fields and the file; empty if the form is refused.
s3::Fields DecodeS3Form(std::string_view body, size_t piece) {
  s3::FormDecoder decoder = s3::FormDecoder::For("multipart/form-data; boundary=B").value();
  std::string content;
  for (size_t at = 0; at < body.size(); at += piece) {
    const auto more = decoder.Feed(body.substr(at, piece));
    if (!more) return {};
    content += *more;
  }
  if (!decoder.Finish()) return {};
  s3::Fields fields = decoder.fields();
  PICKET_CHECK(body.contains("\r\n\r\n" + content + "\r\n--B") && fields.emplace("file", content).second);
  return fields;
}

void ParseS3Form(std::string_view input) {
  Choices choices(input);
  const size_t piece = choices.Byte() + size_t{1};
  const std::string_view body = choices.Rest();
  const s3::Fields form = DecodeS3Form(body, piece);
  PICKET_CHECK(form == DecodeS3Form(body, SIZE_MAX));
  if (const auto signature = s3::Signature::OfForm(form)) PICKET_CHECK(!signature->Verify({}, "secret"));
  for (const auto& [name, value] : s3::PutRequestOfForm({}, form).value_or(s3::Request()).headers)
    PICKET_CHECK(s3::IsHeaderName(name) && s3::IsHeaderValue(value) && name != "x-amz-copy-source");
}

std::vector<std::string> S3FormSeeds() {
  const auto form = [](const s3::Fields& fields) {
    const std::string head = "\r\n--B\r\nContent-Disposition: form-data; name=";
    std::string body = "\t";
    for (const auto& [name, value] : fields) body.append(head).append(name).append("\r\n\r\n").append(value);
    return body + head + "\"file\"; filename=\"d/a\"\r\n\r\ntext" + head + "submit\r\n\r\n\r\n--B--\r\n";
  };
  return {form({{"key", "${filename}"},
                {"AWSAccessKeyId", "k"},
                {"policy", "e30="},
                {"signature", "00"},
                {"tagging", S3XmlSeeds().back()}}),
          form({{"key", "k"},
                {"policy", "e30="},
                {"x-amz-algorithm", "AWS4-HMAC-SHA256"},
                {"x-amz-signature", "00"},
                {"x-amz-credential", "k/19700101/r/s3/aws4_request"},
                {"x-amz-date", "19700101T000000Z"}})};
}

void ParseS3FormPolicy(std::string_view input) {
  const auto policy = s3::FormPolicy::Parse(ToBase64(input));
  if (!policy || !policy->Check({{"key", "k"}, {"content-type", "a/b, a/c"}}, "b", 0)) return;
  PICKET_CHECK(policy->conditions.size() >= 3 && policy->expiry_seconds >= 0);
}

std::vector<std::string> S3FormPolicySeeds() {
  return {R"({"expiration": "2030-01-01T00:00:00.000Z", "conditions": [{"bucket": "b"}, ["eq", "\$key", "k"],)"
          R"(["starts-with", "$Content-Type", "a/"], ["content-length-range", 1, "9"],]})"};
}

void ParseS3HeaderValue(std::string_view input) {
  if (const auto time = s3::ParseDate(input); time && *time >= 0 && *time <= UINT32_MAX)
    PICKET_CHECK(s3::ParseDate(s3::HttpDate(*time)) == time);
  const std::vector<Network> proxies = {Network::Parse("10.0.0.0/8").value()};
  PICKET_CHECK(Network::Parse(gateway::ForwardedClient("10.0.0.1", input, proxies)).has_value());
  for (const unsigned char c : s3::MetadataForReply(input)) PICKET_CHECK(c < 0x80);
  if (const auto form = s3::FormDecoder::For(input)) PICKET_CHECK(!form->Finish());
  for (const auto& header : s3::AnswerCors(s3::OpenCors(), {input, "GET", input}))
    PICKET_CHECK(s3::IsHeaderValue(header.second));
}

std::vector<std::string> S3HeaderValueSeeds() {
  return {"Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994",
          "1994-11-06T09:49:37.12+01:00",   "größe",
          "[::1]:80, 10.0.0.3:1, 10.0.0.2", "multipart/form-data; boundary=\"B\""};
}

// What GET returns must mean the same as what PUT was given.
template <auto kParse, auto kWrite>
void ParseS3Configuration(std::string_view input) {
  const auto parsed = kParse(input);
  if (parsed) PICKET_CHECK(kParse(kWrite(*parsed).Finish()).value().SerializeAsString() == parsed->SerializeAsString());
}

std::vector<std::string> S3CorsSeeds() {
  proto::CorsConfiguration cors = s3::OpenCors();
  cors.mutable_rules(0)->set_id("a");
  cors.mutable_rules(0)->set_max_age_seconds(60);
  return {s3::CorsXml(cors).Finish()};
}

std::vector<std::string> S3LifecycleSeeds() {
  return {
      "<LifecycleConfiguration><Rule><ID>a</ID><Status>Enabled</Status><Filter><And><Prefix>p</Prefix>"
      "<Tag><Key>k</Key><Value>v</Value></Tag><ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter>"
      "<Expiration><Days>1</Days></Expiration></Rule><Rule><Status>Disabled</Status><Prefix/>"
      "<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration><AbortIncompleteMultipartUpload>"
      "<DaysAfterInitiation>2</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>"};
}

void ParseS3Policy(std::string_view input) {
  const auto policy = s3::ParseBucketPolicy(input, "data");
  if (policy)
    PICKET_CHECK(s3::ParseBucketPolicy(policy->document(), "data").value().keys_size() == policy->keys_size());
}

std::vector<std::string> S3PolicySeeds() {
  return {R"({"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},)"
          R"("Action":["s3:GetObject"],"Resource":["arn:aws:s3:::data/public/*"]},)"
          R"({"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::data",)"
          R"("Condition":{"StringEquals":{"s3:prefix":["public"]}}}]})"};
}

void ParseS3Acl(std::string_view input) {
  if (const auto acl = s3::ParseAclDocument(input); !acl) PICKET_CHECK(s3::IsHeaderValue(acl.error().Message()));
}

std::vector<std::string> S3AclSeeds() {
  return {
      "<AccessControlPolicy><Owner><ID>a</ID></Owner><AccessControlList><Grant><Grantee><ID>a</ID></Grantee>"
      "<Permission>FULL_CONTROL</Permission></Grant><Grant><Permission>READ</Permission><Grantee>"
      "<URI>http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee></Grant></AccessControlList>"
      "</AccessControlPolicy>"};
}

}  // namespace

const Target kS3Request{"s3_request", "the head of an S3 request, with its signature", ParseS3Request, S3RequestSeeds,
                        2000};
const Target kS3Body{"s3_body", "an aws-chunked body", ParseS3Body, S3BodySeeds, 2000};
const Target kS3Xml{"s3_xml", "the XML of an S3 request", ParseS3Xml, S3XmlSeeds, 2000};
const Target kS3Attribute{"s3_attribute", "an object's stored headers, checksum or parts", ParseS3Attribute,
                          S3AttributeSeeds, 2000};
const Target kS3Form{"s3_form", "the body of a form upload", ParseS3Form, S3FormSeeds, 2000};
const Target kS3FormPolicy{"s3_form_policy", "the policy of a form upload", ParseS3FormPolicy, S3FormPolicySeeds, 2000};
const Target kS3HeaderValue{"s3_header_value", "a date, X-Forwarded-For or another header", ParseS3HeaderValue,
                            S3HeaderValueSeeds, 2000};
const Target kS3Cors{"s3_cors", "a bucket's CORS rules", ParseS3Configuration<s3::ParseCors, s3::CorsXml>, S3CorsSeeds,
                     2000};
const Target kS3Lifecycle{"s3_lifecycle", "a bucket's expiry rules",
                          ParseS3Configuration<s3::ParseLifecycle, s3::LifecycleXml>, S3LifecycleSeeds, 2000};
const Target kS3Policy{"s3_policy", "a bucket's policy", ParseS3Policy, S3PolicySeeds, 2000};
const Target kS3Acl{"s3_acl", "the XML of an ACL", ParseS3Acl, S3AclSeeds, 2000};

}  // namespace picket::fuzz
