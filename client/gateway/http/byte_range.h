// The Range header of a download (RFC 9110 §14). Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "client/gateway/http/http_parser.h"

namespace picket::gateway {

struct HttpRange {
  uint64_t begin = 0;
  uint64_t end = 0;  // exclusive; equal to `begin` if the range cannot be satisfied
};

// The part of `size` bytes that the request asks for. Nothing if all are to be sent: the request is no GET, has no
// range, a malformed one or several, or its If-Range is not `etag`.
std::optional<HttpRange> RequestedRange(const HttpRequest& request, uint64_t size, std::string_view etag);
// The same for the value of such a header.
std::optional<HttpRange> ParseRange(std::string_view value, uint64_t size);

}  // namespace picket::gateway
