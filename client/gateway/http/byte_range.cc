#include "client/gateway/http/byte_range.h"

#include <algorithm>
#include <charconv>
#include <string>

namespace picket::gateway {
namespace {

// A number that is too large counts as the largest.
std::optional<uint64_t> BytePosition(std::string_view digits) {
  uint64_t value = UINT64_MAX;
  const char* const begin = digits.data();
  const char* const end = begin + digits.size();
  if (digits.empty() || std::from_chars(begin, end, value).ptr != end) return std::nullopt;
  return value;
}

}  // namespace

std::optional<HttpRange> RequestedRange(const HttpRequest& request, uint64_t size, std::string_view etag) {
  if (request.method != "GET") return std::nullopt;
  if (request.headers.contains("if-range") && (etag.empty() || request.Header("if-range") != etag)) return std::nullopt;
  return ParseRange(request.Header("range"), size);
}

std::optional<HttpRange> ParseRange(std::string_view value, uint64_t size) {
  constexpr std::string_view kUnit = "bytes=";
  const std::string header = Lowered(value);
  const size_t dash = header.find('-');
  if (!header.starts_with(kUnit) || dash == std::string::npos) return std::nullopt;
  const auto first = BytePosition(header.substr(kUnit.size(), dash - kUnit.size()));
  const auto last = BytePosition(header.substr(dash + 1));
  if (dash == kUnit.size() && last && size > 0) return HttpRange{size - std::min(*last, size), size};
  if (!first || (last ? *last < *first : dash + 1 < header.size())) return std::nullopt;
  return HttpRange{std::min(*first, size), last && *last < size ? *last + 1 : size};
}

}  // namespace picket::gateway
