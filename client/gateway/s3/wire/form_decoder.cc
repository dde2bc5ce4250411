#include "client/gateway/s3/wire/form_decoder.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/wire/text.h"

namespace picket::gateway::s3 {
namespace {

// The parameters of a value such as `form-data; name="a;b"; size=1`.
Fields HeaderParameters(std::string_view text) {
  Fields parameters;
  TakeUntil(';', &text);
  while (!text.empty()) {
    std::string& value = parameters[Lowered(Trim(TakeUntil('=', &text)))];
    if (!text.starts_with('"')) {
      value = Trim(TakeUntil(';', &text));
      continue;
    }
    value.clear();
    // Browsers do not escape a backslash.
    for (text.remove_prefix(1); !text.empty() && text.front() != '"'; text.remove_prefix(1)) {
      if (text.starts_with("\\\"")) text.remove_prefix(1);
      value += text.front();
    }
    TakeUntil(';', &text);
  }
  return parameters;
}

}  // namespace

S3Result<FormDecoder> FormDecoder::For(std::string_view content_type) {
  constexpr size_t kMaxBoundaryBytes = 256;  // RFC 2046 says 70, which some clients exceed
  const std::string boundary = HeaderParameters(content_type)["boundary"];
  if (Lowered(Trim(TakeUntil(';', &content_type))) != "multipart/form-data" || boundary.empty() ||
      boundary.size() > kMaxBoundaryBytes)
    return Refuse(kMalformedPost,
                  fmt::format("a POST to a bucket must be multipart/form-data, with a boundary of 1 to {} bytes",
                              kMaxBoundaryBytes));
  FormDecoder decoder;
  decoder.delimiter_ = "\r\n--" + boundary;
  return decoder;
}

S3Result<std::string> FormDecoder::Feed(std::string_view input) {
  pending_ += input;
  std::string content;
  size_t used = 0;
  for (;;) {
    const bool in_file = state_ == State::kFile;
    PICKET_ASSIGN(size, Step(std::string_view(pending_).substr(used), &content));
    if (size == 0) break;
    if (!in_file) PICKET_TRY(Count(size));
    used += size;
  }
  pending_.erase(0, used);
  return content;
}

S3Result<size_t> FormDecoder::Step(std::string_view input, std::string* content) {
  if (state_ == State::kHead && input.starts_with("--")) state_ = State::kEnd;
  if (state_ == State::kEnd) return input.size();
  if (state_ == State::kHead) {
    constexpr std::string_view kEmptyLine = "\r\n\r\n";
    const size_t end = input.substr(0, kMaxFormPartHeadBytes).find(kEmptyLine);
    if (end == input.npos && input.size() < kMaxFormPartHeadBytes) return 0;
    if (end == input.npos)
      return Refuse(kMalformedPost, fmt::format("the headers of a form's part exceed {} bytes", kMaxFormPartHeadBytes));
    PICKET_TRY(BeginPart(input.substr(0, end)));
    return end + kEmptyLine.size();
  }
  const size_t end = input.find(delimiter_);
  // The last bytes may be the beginning of a delimiter.
  const size_t size = end != input.npos ? end : input.size() - std::min(input.size(), delimiter_.size());
  if (state_ == State::kFile) *content += input.substr(0, size);
  if (state_ == State::kField) fields_[field_] += input.substr(0, size);
  if (end == input.npos) return size;
  state_ = State::kHead;
  return size + delimiter_.size();
}

S3Status FormDecoder::BeginPart(std::string_view head) {
  if (!Trim(TakeUntil('\n', &head)).empty()) return Refuse(kMalformedPost, "the form's boundary occurs in its content");
  Fields disposition;
  while (!head.empty()) {
    std::string_view line = TakeUntil('\n', &head);
    const std::string header = Lowered(TakeUntil(':', &line));
    if (header == "content-disposition") disposition = HeaderParameters(line);
    if (header == "content-transfer-encoding" && !ListContains("binary 8bit 7bit", ' ', Lowered(Trim(line))))
      return Refuse(kMalformedPost, "the form has a part in the encoding " + Quote(Trim(line)) + "; send it unencoded");
  }
  field_ = Lowered(disposition["name"]);
  if (field_.empty()) return Refuse(kMalformedPost, "a part of the form has no Content-Disposition with a name");
  if (field_ == "file") {
    if (std::exchange(file_begun_, true)) return Refuse(kInvalidArgument, "a form may have only one file");
    state_ = State::kFile;
    const std::string& path = disposition["filename"];
    return InsertFileName(path.substr(path.find_last_of("/\\") + 1));
  }
  state_ = file_begun_ || field_.starts_with("x-ignore-") ? State::kDropped : State::kField;
  if (state_ == State::kField && !fields_.emplace(field_, "").second)
    return Refuse(kInvalidArgument, "the form's field " + Quote(field_) + " is given twice");
  if (fields_.size() <= kMaxFormFields) return {};
  return Refuse(kPostFieldsTooLarge, fmt::format("the form has more than {} fields", kMaxFormFields));
}

S3Status FormDecoder::InsertFileName(std::string_view name) {
  constexpr std::string_view kVariable = "${filename}";
  for (auto& [field, value] : fields_) {
    for (size_t at = value.find(kVariable); at != value.npos; at = value.find(kVariable, at + name.size())) {
      PICKET_TRY(Count(name.size()));
      value.replace(at, kVariable.size(), name);
    }
  }
  return {};
}

S3Status FormDecoder::Count(size_t bytes) {
  counted_bytes_ += bytes;
  if (counted_bytes_ <= kMaxFormBytes) return {};
  return Refuse(kPostFieldsTooLarge,
                fmt::format("the form exceeds {} bytes apart from the field 'file'", kMaxFormBytes));
}

S3Status FormDecoder::Finish() const {
  if (state_ != State::kEnd) return Refuse(kMalformedPost, "the form ends before its last boundary");
  if (!file_begun_) return Refuse(kInvalidArgument, "the form has no field 'file'");
  return {};
}

}  // namespace picket::gateway::s3
