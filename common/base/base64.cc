#include "common/base/base64.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <algorithm>

namespace picket {
namespace {

// Abseil's decoders would also take white space, and '.' as padding.
bool IsAlphanumericOr(std::string_view others, std::string_view text) {
  return std::ranges::all_of(text, [others](char c) { return absl::ascii_isalnum(c) || others.contains(c); });
}

}  // namespace

std::string ToBase64(std::string_view bytes) { return absl::Base64Escape({bytes.data(), bytes.size()}); }

std::optional<std::string> FromBase64(std::string_view text) {
  if (text.size() % 4 != 0 || !IsAlphanumericOr("+/=", text)) return std::nullopt;
  if (std::string bytes; absl::Base64Unescape({text.data(), text.size()}, &bytes)) return bytes;
  return std::nullopt;
}

std::string Base64Url(std::string_view bytes) { return absl::WebSafeBase64Escape({bytes.data(), bytes.size()}); }

std::optional<std::string> FromBase64Url(std::string_view text) {
  if (!IsAlphanumericOr("-_", text)) return std::nullopt;
  if (std::string bytes; absl::WebSafeBase64Unescape({text.data(), text.size()}, &bytes)) return bytes;
  return std::nullopt;
}

}  // namespace picket
