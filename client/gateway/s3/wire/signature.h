// AWS Signature Versions 4 and 2, in a header, a presigned URL or a form.
//
// Every x-amz-* header is signed; otherwise the holder of a presigned PUT could turn it into a copy.
// No error quotes a signature or a session token. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/gateway/s3/wire/request.h"

namespace picket::gateway::s3 {

inline constexpr int64_t kMaxClockSkewSeconds = int64_t{15} * 60;
inline constexpr int64_t kMaxPresignedSeconds = int64_t{7} * 24 * 3600;
inline constexpr std::string_view kUnsignedPayload = "UNSIGNED-PAYLOAD";

// Verifies the chunks of a body and its trailer. Each signature covers the one before.
struct SignatureChain {
  std::string key;
  std::string time_and_scope;
  std::string previous;

  S3Status VerifyChunk(std::string_view sha256, std::string_view signature);
  S3Status VerifyTrailer(std::string_view trailer, std::string_view signature);

 private:
  S3Status Advance(std::string_view kind, std::string_view hashes, std::string_view signature);
};

// Whether the request has any part of a signature. If so, it is never served as an anonymous one.
bool IsSigned(const Request& request);

struct Signature {
  // Makes all checks that need no secret. `sent` has the headers as they arrived.
  static S3Result<Signature> Parse(const Request& request, const HttpRequest& sent, int64_t now_seconds);
  // That of a form covers only its policy, which limits the time and the other fields.
  static S3Result<Signature> OfForm(const Fields& form);
  S3Result<SignatureChain> Verify(const Request& request, std::string_view secret) const;

  bool version2 = false;
  std::string key_id;
  std::string value;
  std::string timestamp;  // Version 2: Expires, or the header Date
  std::string scope;      // DATE/REGION/s3/aws4_request
  std::string signed_headers;
  std::string policy;  // of a form, in Base64
};

}  // namespace picket::gateway::s3
