// Splits a multipart/form-data body (RFC 7578), which arrives in any pieces, into its fields and its file. Pure.
#pragma once

#include <string>
#include <string_view>

#include "client/gateway/s3/wire/request.h"

namespace picket::gateway::s3 {

inline constexpr size_t kMaxFormBytes = 64 << 10;  // of all but the file's content
inline constexpr size_t kMaxFormFields = 128;
inline constexpr size_t kMaxFormPartHeadBytes = 4 << 10;

class FormDecoder {
 public:
  static S3Result<FormDecoder> For(std::string_view content_type);

  // Returns the next bytes of the file, which may be none. REQUIRES: no earlier error.
  S3Result<std::string> Feed(std::string_view input);
  // At the end of the body: whether the form is complete, and had a file.
  S3Status Finish() const;

  bool file_begun() const { return file_begun_; }
  // Those before the file, by lower-case name and with ${filename} replaced. As in S3, later ones are dropped.
  // REQUIRES: file_begun().
  const Fields& fields() const { return fields_; }

 private:
  enum class State : uint8_t { kDropped, kHead, kField, kFile, kEnd };

  // Returns how much of `input` it has used, and 0 if it needs more.
  S3Result<size_t> Step(std::string_view input, std::string* content);
  S3Status BeginPart(std::string_view head);
  S3Status InsertFileName(std::string_view name);
  S3Status Count(size_t bytes);

  std::string delimiter_;
  std::string pending_ = "\r\n";  // the first delimiter lacks its line break
  State state_ = State::kDropped;
  size_t counted_bytes_ = 0;
  Fields fields_;
  std::string field_;  // that is being read
  bool file_begun_ = false;
};

}  // namespace picket::gateway::s3
