// What browsers and proxies send to the S3 port.
#include <gtest/gtest.h>

#include "client/gateway/http/forwarded_for.h"
#include "client/gateway/s3/wire/cors_rules.h"
#include "client/gateway/s3/wire/form_decoder.h"
#include "client/gateway/s3/wire/form_policy.h"
#include "common/base/base64.h"
#include "tests/unit/gateway/s3_support.h"

namespace picket::gateway::s3 {
namespace {

std::string FormPart(const std::string& name, const std::string& value) {
  return "--B\r\nContent-Disposition: form-data; name=\"" + name + "\"; filename=\"C:\\d\\a;b.txt\"\r\n\r\n" + value +
         "\r\n";
}

// KEY=CONTENT
S3Result<std::string> DecodedForm(std::string_view body, size_t piece = 4096) {
  PICKET_ASSIGN(decoder, FormDecoder::For("Multipart/Form-Data; charset=utf-8; boundary=\"B\""));
  std::string content;
  for (size_t at = 0; at < body.size(); at += piece) {
    PICKET_ASSIGN(more, decoder.Feed(body.substr(at, piece)));
    content += more;
  }
  PICKET_TRY(decoder.Finish());
  return std::string(FieldIn(decoder.fields(), "key")) + "=" + content;
}

S3Result<FormPolicy> PolicyWith(const std::string& conditions) {
  return FormPolicy::Parse(ToBase64(R"({"expiration": "1970-01-01T00:01:00Z", "conditions": [)" + conditions + "]}"));
}

S3Result<proto::CorsConfiguration> CorsWith(const std::string& more) {
  return ParseCors(
      "<CORSConfiguration><CORSRule><AllowedOrigin>https://a*a.test</AllowedOrigin>"
      "<AllowedMethod>PUT</AllowedMethod>" +
      more + "</CORSRule></CORSConfiguration>");
}

TEST(S3Proxies, OnlyTheirWordCounts) {
  const std::vector<Network> proxies = {Network::Parse("10.0.0.0/8").value()};
  EXPECT_EQ(ForwardedClient("192.0.2.1", "192.0.2.2", proxies), "");
  EXPECT_EQ(ForwardedClient("10.0.0.1", "192.0.2.9, 192.0.2.2:80, 10.0.0.2", proxies), "192.0.2.2");
  EXPECT_EQ(ForwardedClient("10.0.0.1", "[2001:db8::1]:80", proxies), "2001:db8::1");
  for (const char* header : {"", "192.0.2.9, unknown", "192.0.2.0/24", "192.0.2.9,"})
    EXPECT_EQ(ForwardedClient("10.0.0.1", header, proxies), "10.0.0.1") << header;
}

TEST(S3Form, TheFileIsWholeInAnyPieces) {
  const std::string content = "\r\n--\r\n--C--B\r\n";
  const std::string body =
      FormPart("Key", "d/${filename}") + FormPart("file", content) + FormPart("key", "late") + "--B--";
  for (size_t size = 1; size < body.size(); ++size) {
    EXPECT_EQ(DecodedForm(body, size).value(), "d/a;b.txt=" + content);
    EXPECT_EQ(CodeIn(DecodedForm(body.substr(0, size))), "MalformedPOSTRequest");
  }
}

TEST(S3Form, OnlyOneFileMayBeLarge) {
  const std::string large(kMaxFormBytes, 'x');
  const std::string file = FormPart("file", large);
  EXPECT_EQ(CodeIn(DecodedForm(file + "--B--\r\n")), "ok");
  for (const std::string& body : {large + large, FormPart("key", large), file + FormPart("late", large)})
    EXPECT_EQ(CodeIn(DecodedForm(body + "--B--")), "MaxPostPreDataLengthExceededError");
  for (const std::string& body : {FormPart("key", ""), file + file, FormPart("key", "") + FormPart("KEY", "") + file})
    EXPECT_EQ(CodeIn(DecodedForm(body + "--B--")), "InvalidArgument");
}

TEST(S3Form, ThePolicyCoversEachField) {
  const FormPolicy policy =
      PolicyWith(R"({"bucket": "b"}, ["eq", "$Key", "\$k"], ["starts-with", "$content-type", "image/"],)").value();
  const Fields form = {{"key", "$k"}, {"content-type", "image/png"}};
  EXPECT_EQ(CodeIn(policy.Check(form, "b", 60)), "ok");
  EXPECT_EQ(CodeIn(policy.Check(form, "b", 61)), "AccessDenied");
  EXPECT_EQ(CodeIn(policy.Check(form, "c", 0)), "AccessDenied");
  for (const auto& [name, value] :
       Fields{{"key", "$k2"}, {"content-type", "image/png,text/html"}, {"acl", "public-read"}}) {
    Fields changed = form;
    changed[name] = value;
    EXPECT_EQ(CodeIn(policy.Check(changed, "b", 0)), "AccessDenied") << name;
  }
  for (const char* bad : {"{}", R"({"a": "1", "a": "2"})", R"(["ne", "$a", ""])", R"(["content-length-range", -1, 0])"})
    EXPECT_EQ(CodeIn(PolicyWith(bad)), "InvalidPolicyDocument") << bad;
  EXPECT_EQ(CodeIn(PolicyWith(std::string(16'000, '[') + std::string(16'000, ']'))), "InvalidPolicyDocument");
}

TEST(S3Cors, ARuleMustAllowOriginMethodAndHeaders) {
  const auto cors = CorsWith("<AllowedHeader>X-Amz-*</AllowedHeader>").value();
  EXPECT_EQ(AnswerCors(cors, {"https://aa.test", "PUT", "x-amz-a, x-amz-b"})["Access-Control-Allow-Origin"],
            "https://aa.test");
  for (const CorsQuestion& question : std::vector<CorsQuestion>{{"https://a.test", "PUT"},
                                                                {"https://aa.test.other", "PUT"},
                                                                {"https://aa.test", "GET"},
                                                                {"https://aa.test", "PUT", "x-amz-a,range"}})
    EXPECT_TRUE(AnswerCors(cors, question).empty()) << question.origin;
  for (const char* bad : {"<Other/>", "<AllowedMethod>PATCH</AllowedMethod>", "<AllowedOrigin>**</AllowedOrigin>",
                          "<ExposeHeader>a\nb</ExposeHeader>", "<MaxAgeSeconds>-1</MaxAgeSeconds>"})
    EXPECT_FALSE(CorsWith(bad)) << bad;
}

}  // namespace
}  // namespace picket::gateway::s3
