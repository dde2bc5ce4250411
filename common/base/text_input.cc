#include "common/base/text_input.h"

#include <algorithm>
#include <array>
#include <boost/locale/utf.hpp>
#include <cstdint>
#include <iterator>

namespace picket {
namespace {

constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
constexpr std::array<std::string_view, 6> kWhiteSpace = {" ", "\t", "\r", "\n", "\xc2\xa0", kByteOrderMark};
constexpr size_t kPemLineLength = 64;

std::vector<std::string> SplitAtAny(std::string_view text, std::string_view separators) {
  std::vector<std::string> elements;
  do {
    text = TrimSpace(text);
    const std::string_view element = text.substr(0, text.find_first_of(separators));
    elements.emplace_back(TrimSpace(element));
    text.remove_prefix(std::min(text.size(), element.size() + 1));
  } while (!text.empty());
  return elements;
}

// Drops white space, the quote marks of mail, and the escaped line breaks of JSON.
std::string RewrapPemBody(std::string_view body) {
  std::string lines;
  for (size_t count = 0; !(body = TrimSpace(body)).empty(); body.remove_prefix(1)) {
    if (body.starts_with("\\n") || body.starts_with("\\r")) {
      body.remove_prefix(1);
    } else if (body.front() != '>') {
      if (count++ % kPemLineLength == 0) lines += '\n';
      lines += body.front();
    }
  }
  return lines + '\n';
}

}  // namespace

std::string DecodeText(std::string_view bytes) {
  if (bytes.starts_with(kByteOrderMark)) return std::string(bytes.substr(kByteOrderMark.size()));
  if (!bytes.starts_with("\xff\xfe") && !bytes.starts_with("\xfe\xff")) return std::string(bytes);
  const size_t high = bytes.starts_with('\xff') ? 1 : 0;
  const auto unit = [&](size_t at) {
    return uint32_t{static_cast<uint8_t>(bytes[at + high])} << 8 | static_cast<uint8_t>(bytes[at + 1 - high]);
  };
  std::string text;
  for (size_t at = 2; at + 1 < bytes.size(); at += 2) {
    uint32_t point = unit(at);
    if ((point & 0xfc00) == 0xd800 && at + 3 < bytes.size() && (unit(at + 2) & 0xfc00) == 0xdc00) {
      at += 2;
      point = 0x10000 + ((point & 0x3ff) << 10 | (unit(at) & 0x3ff));
    }
    // A lone surrogate becomes invalid UTF-8, which the reader reports. utf_to_utf would drop it.
    boost::locale::utf::utf_traits<char>::encode(point, std::back_inserter(text));
  }
  return text;
}

std::string_view TrimSpace(std::string_view text) {
  for (size_t before = 0; before != text.size();) {
    before = text.size();
    for (const std::string_view space : kWhiteSpace) {
      if (text.starts_with(space)) text.remove_prefix(space.size());
      if (text.ends_with(space)) text.remove_suffix(space.size());
    }
  }
  return text;
}

std::vector<std::string> SplitNameList(std::string_view text) {
  text = TrimSpace(text);
  if (text.size() > 2 && text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  std::vector<std::string> names = SplitAtAny(text, ",;\r\n");
  for (std::string& name : names) {
    const bool quoted = name.size() > 2 && name.front() == name.back() && (name.front() == '"' || name.front() == '\'');
    if (quoted) name = name.substr(1, name.size() - 2);
  }
  return names;
}

std::vector<std::string> SplitHostList(std::string_view text) {
  const auto is_address = [](const std::string& word) { return word.contains('.') || word.contains(':'); };
  std::vector<std::string> addresses;
  for (const std::string& element : SplitAtAny(text, ",;\r\n")) {
    std::vector<std::string> words = SplitAtAny(element, " \t");
    if (!std::ranges::all_of(words, is_address)) words = {element};
    addresses.insert(addresses.end(), words.begin(), words.end());
  }
  return addresses;
}

std::string NormalizePem(std::string_view text) {
  constexpr std::string_view kBegin = "-----BEGIN ";
  constexpr std::string_view kDashes = "-----";
  std::string pem;
  for (size_t at = text.find(kBegin); at != std::string_view::npos;) {
    const size_t next = text.find(kBegin, at + kBegin.size());
    const std::string_view block = text.substr(at, next - at);
    const std::string_view before = text.substr(0, at);
    at = next;
    if (before.ends_with('#') || before.ends_with("# ")) continue;  // commented out
    const size_t label_end = block.find(kDashes, kBegin.size());
    const std::string footer = "-----END " + std::string(block.substr(0, label_end).substr(kBegin.size())) + "-----";
    const size_t start = std::min(label_end, block.size()) + kDashes.size();
    const size_t end = block.find(footer, start);
    if (end == std::string_view::npos || block.substr(0, end).contains(':')) {
      pem.append(block).append("\n");
    } else {
      pem.append(block.substr(0, start)).append(RewrapPemBody(block.substr(start, end - start)));
      pem.append(footer).append("\n");
    }
  }
  return pem;
}

}  // namespace picket
