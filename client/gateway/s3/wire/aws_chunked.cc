#include "client/gateway/s3/wire/aws_chunked.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/wire/text.h"

namespace picket::gateway::s3 {

S3Result<HttpParser::Step> AwsChunkedDecoder::Feed(std::string_view input) {
  if (state_ == State::kContent) {
    const size_t size = std::min<uint64_t>(content_left_, input.size());
    if (chain_) sha256_->Update(input.substr(0, size));
    content_left_ -= size;
    if (content_left_ == 0) state_ = State::kEndOfContent;
    return HttpParser::Step{size, true};
  }
  const size_t size = std::min(input.find('\n'), input.size() - 1) + 1;
  if (line_.size() + size > kMaxLineBytes)
    return Refuse(kInvalidRequest, fmt::format("a chunk's header or the trailers exceed {} bytes", kMaxLineBytes));
  line_ += input.substr(0, size);
  if (state_ != State::kTrailers && line_.ends_with('\n')) {
    PICKET_TRY(EndLine());
    line_.clear();
  }
  return HttpParser::Step{size, false};
}

S3Status AwsChunkedDecoder::EndLine() {
  if (state_ == State::kEndOfContent) {
    if (line_ != "\r\n") return Refuse(kIncompleteBody, "a chunk of the body does not have its stated size");
    state_ = State::kSizeLine;
    return EndChunk();
  }
  std::string_view rest = Trim(line_);
  const auto size = ParseNumber<uint64_t>(TakeUntil(';', &rest), 16);
  if (!size || !line_.ends_with("\r\n"))
    return Refuse(kInvalidRequest, "the body is not aws-chunked: a chunk's size is missing");
  signature_ = TakeUntil('=', &rest) == "chunk-signature" ? rest : "";
  if (chain_) sha256_.emplace(Algorithm::kSha256);
  content_left_ = *size;
  state_ = *size > 0 ? State::kContent : State::kTrailers;
  return *size > 0 ? S3Status() : EndChunk();
}

S3Status AwsChunkedDecoder::EndChunk() {
  return chain_ ? chain_->VerifyChunk(sha256_->Finish(), signature_) : S3Status();
}

S3Result<Fields> AwsChunkedDecoder::Finish() {
  if (state_ != State::kTrailers) return Refuse(kIncompleteBody, "the body ends before its last chunk");
  Fields trailers;
  std::string signed_text;
  std::string_view signature;
  // Clients differ in their line ends and empty lines.
  for (std::string_view rest = line_; !rest.empty();) {
    std::string_view line = Trim(TakeUntil('\n', &rest));
    if (line.empty()) continue;
    const std::string name = Lowered(TakeUntil(':', &line));
    if (name == "x-amz-trailer-signature") {
      signature = Trim(line);
      continue;
    }
    if (!trailers.emplace(name, Trim(line)).second) return Refuse(kMalformedTrailer, "a trailer is given twice");
    signed_text += fmt::format("{}:{}\n", name, Trim(line));
  }
  if (chain_ && !trailers.empty()) PICKET_TRY(chain_->VerifyTrailer(signed_text, signature));
  return trailers;
}

}  // namespace picket::gateway::s3
