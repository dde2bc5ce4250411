// A bucket's CORS rules: their XML, and the headers with which they answer a browser. Pure.
#pragma once

#include <string_view>

#include "client/gateway/s3/wire/request.h"
#include "client/gateway/s3/wire/xml.h"
#include "proto/cors.pb.h"

namespace picket::gateway::s3 {

inline constexpr size_t kMaxCorsBytes = 64 << 10;
inline constexpr size_t kMaxCorsRules = 100;
inline constexpr size_t kMaxCorsTextBytes = 255;  // of an ID, an origin or a header's name
inline constexpr int kMaxCorsRequestHeaders = 128;

// Refuses the whole document if any part of it is not understood.
S3Result<proto::CorsConfiguration> ParseCors(std::string_view document);
XmlWriter CorsXml(const proto::CorsConfiguration& configuration);
// Allows every origin, method and header.
proto::CorsConfiguration OpenCors();

struct CorsQuestion {
  std::string_view origin;
  std::string_view method;
  std::string_view headers = {};  // separated by commas
};
// The response's headers by the first rule that allows the request; empty if none does.
Fields AnswerCors(const proto::CorsConfiguration& configuration, const CorsQuestion& question);

}  // namespace picket::gateway::s3
