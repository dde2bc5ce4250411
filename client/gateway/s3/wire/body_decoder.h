// The one place that verifies a request's body, in whichever form it comes: its length, hash, signatures and checksums.
// Nothing may be published before Finish has succeeded. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/gateway/s3/wire/aws_chunked.h"
#include "client/gateway/s3/wire/checksum.h"

namespace picket::gateway::s3 {

struct ContentDigests {
  std::string md5;
  std::optional<Checksum> checksum = {};
};

class ContentHasher {
 public:
  explicit ContentHasher(std::optional<Algorithm> checksum = {}) : checksum_(checksum) {}
  void Update(std::string_view bytes);
  // From now on the caller computes the MD5, and gives it to Finish.
  void LeaveMd5() { md5_.reset(); }
  ContentDigests Finish(std::string md5 = {});

 private:
  std::optional<Hasher> md5_{Algorithm::kMd5};
  std::optional<Hasher> checksum_;
};

struct BodyRules {
  uint64_t max_bytes = 0;
  bool checksum_is_of_body = true;         // false if x-amz-checksum-* describes something else
  std::optional<Algorithm> checksum = {};  // is computed even if the request states none
};

class BodyDecoder {
 public:
  // `chain` is missing on a gateway without security.
  static S3Result<BodyDecoder> For(const Request& request, const std::optional<SignatureChain>& chain, BodyRules rules);

  // Of the content, if the request states it.
  std::optional<uint64_t> length() const { return length_; }
  // Never returns more content than length(). REQUIRES: !input.empty(), no earlier error.
  S3Result<HttpParser::Step> Feed(std::string_view input);
  // Before the first Feed: the caller computes the content's MD5, and gives it to Finish.
  void LeaveMd5() { content_.LeaveMd5(); }
  S3Result<ContentDigests> Finish(std::string md5 = {});

 private:
  S3Status ExpectPayload(const Request& request, const std::optional<SignatureChain>& chain);
  S3Status ExpectChecksums(const Request& request);
  S3Status CheckLimit(uint64_t bytes) const;

  BodyRules rules_;
  std::optional<uint64_t> length_;
  uint64_t received_ = 0;
  std::optional<AwsChunkedDecoder> chunks_;
  ContentHasher content_;
  std::optional<Hasher> sha256_;
  std::string stated_sha256_;
  std::string stated_md5_;
  std::optional<Checksum> stated_checksum_;
  std::string trailer_;  // the name of the one that will complete stated_checksum_
};

}  // namespace picket::gateway::s3
