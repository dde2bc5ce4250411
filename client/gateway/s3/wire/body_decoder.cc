#include "client/gateway/s3/wire/body_decoder.h"

#include <fmt/format.h>

#include "client/gateway/s3/wire/text.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/mutation.h"

namespace picket::gateway::s3 {

void ContentHasher::Update(std::string_view bytes) {
  if (md5_) md5_->Update(bytes);
  if (checksum_) checksum_->Update(bytes);
}

ContentDigests ContentHasher::Finish(std::string md5) {
  if (md5_) md5 = md5_->Finish();
  if (!checksum_) return {std::move(md5)};
  return {std::move(md5), Checksum{checksum_->algorithm(), ToBase64(checksum_->Finish())}};
}

S3Result<BodyDecoder> BodyDecoder::For(const Request& request, const std::optional<SignatureChain>& chain,
                                       BodyRules rules) {
  BodyDecoder decoder;
  decoder.rules_ = rules;
  PICKET_TRY(decoder.ExpectPayload(request, chain));
  PICKET_TRY(decoder.CheckLimit(decoder.length_.value_or(0)));
  PICKET_TRY(decoder.ExpectChecksums(request));
  return decoder;
}

S3Status BodyDecoder::ExpectPayload(const Request& request, const std::optional<SignatureChain>& chain) {
  const std::string_view form = request.Header("x-amz-content-sha256");
  const bool signed_chunks =
      form == "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" || form == "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER";
  const bool chunked = signed_chunks || form == "STREAMING-UNSIGNED-PAYLOAD-TRAILER";
  if (chunked) chunks_.emplace(signed_chunks ? chain : std::nullopt);
  if (!chunked) length_ = request.length;
  // It counts without chunks too, so that framing which was not announced is never stored as content.
  if (request.headers.contains("x-amz-decoded-content-length")) {
    length_ = ParseNumber<uint64_t>(request.Header("x-amz-decoded-content-length"));
    if (!length_) return Refuse(kInvalidArgument, "x-amz-decoded-content-length is not a number");
  }
  if (chunked || form.empty() || form == kUnsignedPayload) return {};
  stated_sha256_ = BytesFromHex(form).value_or("");
  if (stated_sha256_.size() != 32)
    return Refuse(kInvalidArgument, "x-amz-content-sha256 is neither a SHA-256 nor a supported form: " + Quote(form));
  sha256_.emplace(Algorithm::kSha256);
  return {};
}

S3Status BodyDecoder::ExpectChecksums(const Request& request) {
  if (request.headers.contains("content-md5")) {
    stated_md5_ = FromBase64(request.Header("content-md5")).value_or("");
    if (stated_md5_.size() != 16) return Refuse(kInvalidDigest, "Content-MD5 is not the Base64 of 16 bytes");
  }
  PICKET_ASSIGN(in_header, Checksum::Of(request));
  if (rules_.checksum_is_of_body) stated_checksum_ = in_header;
  trailer_ = Lowered(request.Header("x-amz-trailer"));
  if (!trailer_.empty()) {
    if (!chunks_ || stated_checksum_ || !trailer_.starts_with(kChecksumHeaderPrefix))
      return Refuse(kInvalidRequest, "x-amz-trailer must name the only checksum of an aws-chunked body");
    PICKET_ASSIGN(algorithm, ParseAlgorithm(trailer_.substr(kChecksumHeaderPrefix.size())));
    stated_checksum_ = Checksum{algorithm};
  }
  const auto computed = stated_checksum_ ? stated_checksum_->algorithm : rules_.checksum;
  if (rules_.checksum && computed != rules_.checksum) {
    return Refuse(kInvalidRequest, fmt::format("the checksum {} was announced, but the request has {}",
                                               NameOf(*rules_.checksum), NameOf(*computed)));
  }
  if (computed) content_ = ContentHasher(computed);
  return {};
}

S3Status BodyDecoder::CheckLimit(uint64_t bytes) const {
  if (bytes <= rules_.max_bytes) return {};
  return Refuse(kEntityTooLarge, fmt::format("the body of this request may have at most {} bytes", rules_.max_bytes));
}

S3Result<HttpParser::Step> BodyDecoder::Feed(std::string_view input) {
  PICKET_ASSIGN(step, chunks_ ? chunks_->Feed(input) : HttpParser::Step{input.size(), true});
  if (!step.body) return step;
  received_ += step.consumed;
  if (length_ && received_ > *length_)
    return Refuse(kIncompleteBody, fmt::format("the body has more than the stated {} bytes", *length_));
  PICKET_TRY(CheckLimit(received_));
  content_.Update(input.substr(0, step.consumed));
  if (sha256_) sha256_->Update(input.substr(0, step.consumed));
  return step;
}

S3Result<ContentDigests> BodyDecoder::Finish(std::string md5) {
  if (chunks_) {
    PICKET_ASSIGN(trailers, chunks_->Finish());
    if (trailer_.empty() ? !trailers.empty() : trailers.size() != 1 || !trailers.contains(trailer_))
      return Refuse(kMalformedTrailer, "the body's trailers are not those that x-amz-trailer announces");
    if (!trailer_.empty()) stated_checksum_->value = trailers[trailer_];
  }
  if (length_ && received_ != *length_)
    return Refuse(kIncompleteBody, fmt::format("the body has {} of the stated {} bytes", received_, *length_));
  if (sha256_ && sha256_->Finish() != stated_sha256_ && !PICKET_MUTANT(s3_payload_hash))
    return Refuse(kContentSha256Mismatch, "the body does not match x-amz-content-sha256");
  ContentDigests digests = content_.Finish(std::move(md5));
  if (!stated_md5_.empty() && digests.md5 != stated_md5_)
    return Refuse(kBadDigest, "the body does not match Content-MD5");
  if (stated_checksum_) PICKET_TRY(digests.checksum->Verify(*stated_checksum_));
  return digests;
}

}  // namespace picket::gateway::s3
