// Lists of addresses as people write and paste them.
#pragma once

#include <string_view>
#include <vector>

#include "common/base/ascii.h"

namespace picket {

// Removes a byte order mark, and the white space and quotes around `text`.
inline std::string_view TrimAddress(std::string_view text) {
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  constexpr std::string_view kPadding = " \t\r\n\"'`";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  return Trim(text, kPadding);
}

// The trimmed, non-empty items between commas, semicolons and line breaks. A space separates only after a port, so
// that "host 7400" stays one wrong address.
inline std::vector<std::string_view> SplitAddressList(std::string_view text) {
  // An array, unlike an IPv6 address, has quotes within its brackets.
  if (text.starts_with('[') && text.ends_with(']') && text.find_first_of("\"'") != std::string_view::npos) {
    text = text.substr(1, text.size() - 2);
  }
  std::vector<std::string_view> items;
  bool in_port = false;
  for (size_t begin = 0, at = 0; at <= text.size(); ++at) {
    const char c = at < text.size() ? text[at] : ',';
    if (c == ',' || c == ';' || c == '\n' || (in_port && (c == ' ' || c == '\t'))) {
      if (const std::string_view item = TrimAddress(text.substr(begin, at - begin)); !item.empty()) {
        items.push_back(item);
      }
      begin = at + 1;
    }
    const bool digit = c >= '0' && c <= '9';
    in_port = in_port ? digit || c == '/' : digit && at > 0 && text[at - 1] == ':';
  }
  return items;
}

// If `address` begins with `scheme`, such as "https://", in either case, removes that and a final slash.
inline bool RemoveScheme(std::string_view* address, std::string_view scheme) {
  if (!SameIgnoringCase(address->substr(0, scheme.size()), scheme)) return false;
  address->remove_prefix(scheme.size());
  if (address->ends_with('/')) address->remove_suffix(1);
  return true;
}

}  // namespace picket
