// The pure parts of the S3 front end, apart from signatures and bodies.
#include <gtest/gtest.h>

#include <boost/crc.hpp>

#include "client/gateway/s3/routes.h"
#include "client/gateway/s3/wire/metadata.h"
#include "client/gateway/s3/wire/parts.h"
#include "client/gateway/s3/wire/preconditions.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/hex.h"
#include "tests/unit/gateway/s3_support.h"

namespace picket::gateway::s3 {
namespace {

std::string Routed(const HttpRequest& http) {
  const auto operation = Route(Request::Parse(http, "s3.test").value());
  return operation ? std::string((*operation)->name) : CodeIn(operation);
}

TEST(S3Digest, CrcsAgreeWithBoostAndCombine) {
  EXPECT_EQ(BytesToHex(DigestOf(Algorithm::kCrc64Nvme, "123456789")), "ae8b14860a799888");
  std::string bytes;
  for (size_t size = 0; size < 300; bytes += static_cast<char>(++size * 167)) {
    boost::crc_optimal<64, 0xad93d23594c93659, UINT64_MAX, UINT64_MAX, true, true> expected;
    expected.process_bytes(bytes.data(), size);
    const std::string head = bytes.substr(0, size / 3);
    const std::string tail = bytes.substr(size / 3);
    Hasher hasher(Algorithm::kCrc64Nvme);
    hasher.Update(head);
    hasher.Update(tail);
    EXPECT_EQ(ParseNumber<uint64_t>(BytesToHex(hasher.Finish()), 16), expected.checksum());
    for (const Algorithm crc : {Algorithm::kCrc32, Algorithm::kCrc32c, Algorithm::kCrc64Nvme}) {
      const std::vector<PartDigest> parts = {{head.size(), DigestOf(crc, head)}, {tail.size(), DigestOf(crc, tail)}};
      EXPECT_EQ(CombineCrcs(crc, parts), DigestOf(crc, bytes));
    }
  }
}

TEST(S3Names, KeysThatAreNotPathsAreRefused) {
  for (const char* key : {"a", "a/", "a/b c/...", "\n", "é"}) EXPECT_EQ(CodeIn(CheckKey(key)), "ok") << key;
  for (const char* key : {"", "/", "/a", "a//", "a//b", "a/./b", "../b", "\xff", "d/.s3-upload-1/00001"})
    EXPECT_EQ(CodeIn(CheckKey(key)), "InvalidArgument") << key;
  EXPECT_EQ(CodeIn(CheckKey(std::string(256, 'k'))), "KeyTooLongError");
  for (const char* bucket : {"", "..", ".trash", "a/b"}) EXPECT_FALSE(IsBucketName(bucket)) << bucket;
  for (const char* bucket : {"ab", "a_b", "-ab", "ab.", "a..b", "1.2.3.4"})
    EXPECT_FALSE(CheckNewBucketName(bucket)) << bucket;
  EXPECT_EQ(ParseCopySource("/b/a+%2B%3F?versionId=null").value(), (ObjectName{"b", "a +?"}));
  EXPECT_EQ(CodeIn(ParseCopySource("b/k?versionId=3")), "NoSuchVersion");
}

TEST(S3Routes, NothingUnsupportedIsIgnored) {
  EXPECT_EQ(Routed(Http("PUT", "/b/k?x-id=PutObject", {{"x-amz-acl", "private"}})), "PutObject");
  EXPECT_EQ(Routed(Http("PUT", "/k", {{"host", "b.S3.test:80"}})), "PutObject");
  EXPECT_EQ(Routed(Http("PUT", "/b/k?uploadId=1&partNumber=1", {{"x-amz-copy-source", "b/j"}})), "UploadPartCopy");
  for (const HttpRequest& http :
       {Http("DELETE", "/b?metrics"), Http("PUT", "/b?versioning"), Http("PUT", "/b/k?retention"),
        Http("PUT", "/b/k?partNumber=1"), Http("DELETE", "/b/k?acl"), Http("GET", "/b?inventory"),
        Http("DELETE", "/b/k?v=2"), Http("PUT", "/b/k?X-Amz-Storage-Class=GLACIER"),
        Http("PUT", "/b/k", {{"x-amz-server-side-encryption", "AES256"}}),
        Http("PUT", "/b/k", {{"range", "bytes=-1-"}}), Http("PUT", "/b/k", {{"x-goog-if-generation-match", "0"}}),
        Http("PUT", "/b/k", {{"x-amz-write-offset-bytes", "0"}})}) {
    EXPECT_EQ(Routed(http), "NotImplemented") << http.target;
  }
}

TEST(S3Routes, AReadIgnoresWhatMeansNothingToS3) {
  EXPECT_EQ(Routed(Http("GET", "/b/k?v=1&v=2&response-set-cookie=a")), "GetObject");
  EXPECT_EQ(Routed(Http("GET", "/?list-type=2&metadata=true", {{"host", "b.s3.test"}})), "ListObjectsV2");
  EXPECT_EQ(Routed(Http("GET", "/b/k", {{"range", "bytes=1-"}})), "GetObject");
  EXPECT_EQ(Routed(Http("GET", "/b?prefix=a&prefix=b")), "InvalidArgument");
  EXPECT_EQ(Routed(Http("PATCH", "/b/k")), "MethodNotAllowed");
}

TEST(S3Dates, AllFormsOfHttpAreRead) {
  for (const char* text :
       {"Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994",
        "Sun, 6 Nov 1994 07:19:37 -0130", "1994-11-06T09:49:37.123456+01:00", "19941106T084937Z"})
    EXPECT_EQ(ParseDate(text), 784111777) << text;
  for (const char* text : {"", "0", "1994-11-06T08:49:37", "Sun, 06 Nov 1994 08:49:37 CET"})
    EXPECT_FALSE(ParseDate(text)) << text;
}

TEST(S3Xml, TextStaysTextAndInputIsBounded) {
  const std::string text = "</K>&amp;]]>\"\r\n é";
  EXPECT_EQ(ParseXml(XmlWriter("R").Add("K", text).Finish(), "R").value().TextOf("K"), text);
  std::string wide;
  for (size_t i = 0; i < kMaxXmlElements; ++i) wide += "<a/>";
  std::string deep = "<R/>";
  for (size_t i = 1; i < kMaxXmlDepth; ++i) deep.insert(0, "<R>").append("</R>");
  EXPECT_EQ(CodeIn(ParseXml(deep, "R")), "ok");
  for (const std::string& bad : std::vector<std::string>{"", "<R>", "<S/>", "<!DOCTYPE R [<!ENTITY e 'x'>]><R>&e;</R>",
                                                         "<R>" + deep + "</R>", "<R>" + wide + "</R>"})
    EXPECT_EQ(CodeIn(ParseXml(bad, "R")), "MalformedXML") << bad.substr(0, 50);
}

TEST(S3Preconditions, FollowHttpAndAChangeIgnoresNone) {
  const ObjectSummary object{"abc", 3, 784111777};
  EXPECT_EQ(HttpDate(object.modified_seconds), "Sun, 06 Nov 1994 08:49:37 GMT");
  const auto judged = [&](const Fields& headers) {
    const auto conditions = Preconditions::Of(headers);
    return conditions ? CodeIn(conditions->Check(object)) : CodeIn(conditions);
  };
  EXPECT_EQ(judged({{"if-match", R"("x", "abc")"}, {"if-unmodified-since", HttpDate(0)}}), "ok");
  EXPECT_EQ(judged({{"x-amz-if-match-last-modified-time", IsoDate(object.modified_seconds)}}), "ok");
  for (const auto& header : Fields{{"if-match", R"(W/"abc")"},
                                   {"if-none-match", R"(W/"abc")"},
                                   {"if-unmodified-since", HttpDate(0)},
                                   {"if-modified-since", HttpDate(object.modified_seconds)},
                                   {"x-amz-if-match-size", "4"}}) {
    EXPECT_EQ(judged({header}), "PreconditionFailed") << header.first;
    EXPECT_EQ(judged({{header.first, ""}}), "InvalidArgument") << header.first;
  }
  EXPECT_EQ(judged({{"if-unmodified-since", "Sun, 31 Nov 1994 08:49:37 GMT"}}), "InvalidArgument");
}

TEST(S3Metadata, OnlyValidHeadersComeBack) {
  const auto stored =
      EncodeHeaders({{"authorization", "x"}, {"content-encoding", "aws-chunked, gzip"}, {"x-amz-meta-a", "b:c"}});
  EXPECT_EQ(DecodeHeaders(stored.value() + "content-length:1\nexpires:a\rb\nx-amz-meta- :c"),
            (Fields{{"content-encoding", "gzip"}, {"x-amz-meta-a", "b:c"}}));
  EXPECT_EQ(CodeIn(EncodeHeaders({{"x-amz-meta-a", std::string(2047, 'x')}})), "ok");
  EXPECT_EQ(CodeIn(EncodeHeaders({{"x-amz-meta-a", std::string(2048, 'x')}})), "MetadataTooLarge");
  EXPECT_EQ(CodeIn(Request::Parse(Http("PUT", "/b/k?x-amz-meta-a=%0Ab"), "")), "InvalidArgument");
}

TEST(S3Parts, ATableDropsWhatDoesNotFit) {
  const std::vector<PartDigest> parts = {{7, "a;cd"}, {7, "efgh"}, {2, "ijkl"}};
  EXPECT_EQ(DecodePartTable(EncodePartTable(parts, 100), 16), parts);
  EXPECT_EQ(DecodePartTable(EncodePartTable(parts, 10), 16), (std::vector<PartDigest>{{7}, {7}, {2}}));
  EXPECT_EQ(EncodePartTable(parts, 3), "");
  EXPECT_TRUE(DecodePartTable(EncodePartTable(parts, 100), 17).empty());
  EXPECT_TRUE(DecodePartTable("0*99999999999", 0).empty());
}

}  // namespace

}  // namespace picket::gateway::s3
