// Signatures and bodies. The key and the signed requests are the examples of Amazon's S3 documentation.
#include <gtest/gtest.h>

#include "client/gateway/s3/wire/body_decoder.h"
#include "common/base/hex.h"
#include "tests/unit/gateway/s3_support.h"

namespace picket::gateway::s3 {
namespace {

constexpr int64_t kSignedAt = 1369353600;
constexpr std::string_view kExampleSecret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";

S3Result<SignatureChain> Verified(const HttpRequest& http, int64_t now = kSignedAt,
                                  std::string_view secret = kExampleSecret) {
  PICKET_ASSIGN(request, Request::Parse(http, "s3.amazonaws.com"));
  PICKET_ASSIGN(signature, Signature::Parse(request, http, now));
  return signature.Verify(request, secret);
}

S3Result<std::string> Decoded(const HttpRequest& http, std::string_view body,
                              const std::optional<SignatureChain>& chain = {}, size_t piece = 4096) {
  PICKET_ASSIGN(decoder, BodyDecoder::For(Request::Parse(http, "").value(), chain, {.max_bytes = 100'000}));
  std::string content;
  while (!body.empty()) {
    PICKET_ASSIGN(step, decoder.Feed(body.substr(0, piece)));
    if (step.body) content += body.substr(0, step.consumed);
    body.remove_prefix(step.consumed);
  }
  PICKET_TRY(decoder.Finish());
  return content;
}

HttpRequest Presigned(const std::string& path = "/test.txt", const std::string& more = "") {
  return Http(
      "GET",
      path +
          "?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400"
          "&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-SignedHeaders=host"
          "&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404" +
          more,
      {{"host", "examplebucket.s3.amazonaws.com"}});
}

HttpRequest ChunkedPut() {
  return Http("PUT", "/examplebucket/chunkObject.txt",
              {{"host", "s3.amazonaws.com"},
               {"content-encoding", "aws-chunked"},
               {"x-amz-content-sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"},
               {"x-amz-date", "20130524T000000Z"},
               {"x-amz-decoded-content-length", "66560"},
               {"x-amz-storage-class", "REDUCED_REDUNDANCY"},
               {"x-amz-trailer", "x-amz-checksum-crc32c"},
               {"authorization",
                "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,"
                "SignedHeaders=content-encoding;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;"
                "x-amz-storage-class;x-amz-trailer,"
                "Signature=106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e"}});
}

std::string ChunkedBody() {
  return "10000;chunk-signature=b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2\r\n" +
         std::string(65536, 'a') +
         "\r\n400;chunk-signature=1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7\r\n" +
         std::string(1024, 'a') +
         "\r\n0;chunk-signature=2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992\r\n"
         "x-amz-checksum-crc32c:sOO8/Q==\r\n"
         "x-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n\r\n";
}

TEST(S3Signature, AHeaderNeedsTheSecretAndTheTime) {
  EXPECT_EQ(CodeIn(Verified(ChunkedPut(), kSignedAt + 900)), "ok");
  EXPECT_EQ(CodeIn(Verified(ChunkedPut(), kSignedAt + 901)), "RequestTimeTooSkewed");
  EXPECT_EQ(CodeIn(Verified(ChunkedPut(), kSignedAt - 901)), "RequestTimeTooSkewed");
  EXPECT_EQ(CodeIn(Verified(ChunkedPut(), kSignedAt, "other")), "SignatureDoesNotMatch");
  EXPECT_EQ(CodeIn(Verified(Http("GET", "/"))), "AccessDenied");
  EXPECT_EQ(CodeIn(Verified(Http("GET", "/", {{"authorization", "Bearer token"}}))), "NotImplemented");
}

TEST(S3Signature, APresignedUrlAllowsOneRequestUntilItExpires) {
  EXPECT_EQ(CodeIn(Verified(Presigned(), kSignedAt + 86400)), "ok");
  EXPECT_EQ(CodeIn(Verified(Presigned(), kSignedAt + 86401)), "AccessDenied");
  EXPECT_EQ(CodeIn(Verified(Presigned("/test%2Etxt"))), "ok");
  EXPECT_EQ(CodeIn(Verified(Presigned("//test.txt"))), "SignatureDoesNotMatch");
  EXPECT_EQ(CodeIn(Verified(Presigned("/test.txt", "&tagging"))), "SignatureDoesNotMatch");
  EXPECT_EQ(CodeIn(Verified(Presigned("/test.txt", "&X-Amz-Expires=99999"))), "InvalidArgument");
}

TEST(S3Signature, EveryAmzHeaderIsSigned) {
  for (HttpRequest http : {Presigned(), ChunkedPut()}) {
    http.headers["x-amz-copy-source"] = "private/key";
    EXPECT_EQ(CodeIn(Verified(http)), "AccessDenied");
  }
}

TEST(S3Signature, Version2CoversSubresourcesAndAmzHeaders) {
  constexpr int64_t kExpiry = 1175139620;
  const std::string url =
      "/johnsmith/photos/puppy.jpg?AWSAccessKeyId=AKIAIOSFODNN7EXAMPLE&Expires=1175139620"
      "&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D";
  EXPECT_EQ(CodeIn(Verified(Http("GET", url), kExpiry)), "ok");
  EXPECT_EQ(CodeIn(Verified(Http("GET", url), kExpiry + 1)), "AccessDenied");
  EXPECT_EQ(CodeIn(Verified(Http("GET", url), kExpiry - 2 * kMaxPresignedSeconds)),
            "AuthorizationQueryParametersError");
  for (const HttpRequest& http :
       {Http("PUT", url), Http("GET", url + "&tagging"), Http("GET", url + "&x-amz-copy-source=a/b"),
        Http("GET", url, {{"x-amz-copy-source", "a/b"}})}) {
    EXPECT_EQ(CodeIn(Verified(http, kExpiry)), "SignatureDoesNotMatch");
  }
}

TEST(S3Signature, Version2InAHeaderNeedsItsTime) {
  constexpr int64_t kNow = 1175024202;
  const std::string path = "/johnsmith/photos/puppy.jpg";
  const Fields headers = {{"date", "Tue, 27 Mar 2007 19:36:42 +0000"},
                          {"authorization", "AWS AKIAIOSFODNN7EXAMPLE:bWq2s1WEIj+Ydj0vQ697zp+IXMU="}};
  EXPECT_EQ(CodeIn(Verified(Http("GET", path, headers), kNow)), "ok");
  EXPECT_EQ(CodeIn(Verified(Http("GET", path, headers), kNow + 901)), "RequestTimeTooSkewed");
  for (const char* more : {"?cors", "?lifecycle", "?policy", "?x-amz-date=20070327T193642Z"})
    EXPECT_EQ(CodeIn(Verified(Http("GET", path + more, headers), kNow)), "SignatureDoesNotMatch") << more;
}

TEST(S3Body, SignedChunksAreVerifiedInAnyPieces) {
  const SignatureChain chain = Verified(ChunkedPut()).value();
  const std::string body = ChunkedBody();
  for (const size_t piece : {1, 7, 100'000})
    EXPECT_EQ(Decoded(ChunkedPut(), body, chain, piece).value(), std::string(66560, 'a'));
  for (const char* changed : {"aaaa", "b474", "2ca2", "sOO8", "d81f", "chunk-signature"}) {
    std::string altered = body;
    altered[body.find(changed)] = '0';
    EXPECT_EQ(CodeIn(Decoded(ChunkedPut(), altered, chain)), "SignatureDoesNotMatch") << changed;
  }
  for (const char* cut : {"400;", "0;chunk-signature=2", "x-amz-checksum", "x-amz-trailer"})
    EXPECT_FALSE(Decoded(ChunkedPut(), body.substr(0, body.find(cut)), chain)) << cut;
}

TEST(S3Body, UnsignedChunksNeedTheirLengthAndTrailer) {
  const HttpRequest http = Http("PUT", "/b/k",
                                {{"x-amz-content-sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"},
                                 {"x-amz-decoded-content-length", "9"},
                                 {"x-amz-trailer", "x-amz-checksum-crc32"}});
  const std::string end = "\r\n0\r\nx-amz-checksum-crc32:y/Q5Jg==\r\n\r\n";
  EXPECT_EQ(Decoded(http, "4\r\n1234\r\n5\r\n56789" + end).value(), "123456789");
  EXPECT_EQ(CodeIn(Decoded(http, "9\r\n123456780" + end)), "BadDigest");
  for (const char* chunk : {"4\r\n1234", "a\r\n1234567890", "8\r\n123456789"})
    EXPECT_EQ(CodeIn(Decoded(http, chunk + end)), "IncompleteBody");
  EXPECT_EQ(CodeIn(Decoded(http, "9\r\n123456789\r\n0\r\n\r\n")), "MalformedTrailerError");
  EXPECT_EQ(CodeIn(Decoded(http, std::string(5000, '0'))), "InvalidRequest");
  EXPECT_EQ(CodeIn(Decoded(http, "0\r\n" + std::string(5000, '\n'))), "InvalidRequest");
}

TEST(S3Body, EachStatedDigestIsChecked) {
  const Fields digests = {{"x-amz-content-sha256", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"},
                          {"content-md5", "kAFQmDzST7DWlj99KOF/cg=="},
                          {"x-amz-checksum-sha1", "qZk+NkcGgWq6PiVxeFDCbJzQ2J0="}};
  for (const auto& header : digests) {
    EXPECT_EQ(CodeIn(Decoded(Http("PUT", "/b/k", {header}), "abc")), "ok") << header.first;
    EXPECT_FALSE(Decoded(Http("PUT", "/b/k", {header}), "abd")) << header.first;
  }
  EXPECT_EQ(CodeIn(Decoded(Http("PUT", "/b/k", {{"x-amz-checksum-sha512", "x"}}), "")), "NotImplemented");
  EXPECT_EQ(CodeIn(Decoded(Http("PUT", "/b/k"), std::string(100'001, 'x'))), "EntityTooLarge");
}

}  // namespace

}  // namespace picket::gateway::s3
