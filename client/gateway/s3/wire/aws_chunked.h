// Decodes the content coding aws-chunked from bytes that arrive in any pieces. Content is never copied, so it is
// returned before the signature of its chunk is known to match. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/gateway/s3/wire/digest.h"
#include "client/gateway/s3/wire/signature.h"

namespace picket::gateway::s3 {

class AwsChunkedDecoder {
 public:
  static constexpr size_t kMaxLineBytes = 4 << 10;  // also of all trailers together

  // Without `chain`, signatures are not checked.
  explicit AwsChunkedDecoder(std::optional<SignatureChain> chain) : chain_(std::move(chain)) {}

  // REQUIRES: !input.empty(), no earlier error.
  S3Result<HttpParser::Step> Feed(std::string_view input);
  // At the end of the body. Returns the trailers.
  S3Result<Fields> Finish();

 private:
  enum class State : uint8_t { kSizeLine, kContent, kEndOfContent, kTrailers };

  S3Status EndLine();
  S3Status EndChunk();

  std::optional<SignatureChain> chain_;
  State state_ = State::kSizeLine;
  std::string line_;
  uint64_t content_left_ = 0;
  std::string signature_;  // of the current chunk
  std::optional<Hasher> sha256_;
};

}  // namespace picket::gateway::s3
