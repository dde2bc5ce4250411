#include "client/gateway/s3/wire/metadata.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/base64.h"
#include "common/base/utf8.h"

namespace picket::gateway::s3 {
namespace {

constexpr std::string_view kUserPrefix = "x-amz-meta-";

// That coding describes the request, and not the object.
std::string WithoutAwsChunked(std::string_view codings) {
  std::string kept;
  while (!codings.empty()) {
    const std::string_view coding = TakeUntil(',', &codings);
    if (Lowered(Trim(coding)) != "aws-chunked") kept.append(kept.empty() ? "" : ",").append(coding);
  }
  return std::string(Trim(kept));
}

bool IsAsciiByte(unsigned char c) { return c < 0x80; }

// Escaping all of UTF-8 would make the longest tags too large for an extended attribute.
std::string EscapedTagText(std::string_view text) {
  std::string escaped;
  for (const char c : text) escaped += IsAsciiByte(c) ? PercentEncoded({&c, 1}) : std::string(1, c);
  return escaped;
}

auto CountCharacters(std::string_view utf8) {
  return std::ranges::count_if(utf8, [](unsigned char c) { return (c & 0xc0) != 0x80; });
}

}  // namespace

bool IsContentHeader(std::string_view name) {
  return name == "cache-control" || name == "content-disposition" || name == "content-encoding" ||
         name == "content-language" || name == "content-type" || name == "expires";
}

S3Result<std::string> EncodeHeaders(const Fields& headers) {
  std::string stored;
  size_t user_bytes = 0;
  size_t content_bytes = 0;
  for (const auto& [name, sent] : headers) {
    const bool of_user = name.starts_with(kUserPrefix);
    if (!of_user && !IsContentHeader(name)) continue;
    const std::string value = name == "content-encoding" ? WithoutAwsChunked(sent) : sent;
    if (!of_user && value.empty()) continue;
    (of_user ? user_bytes : content_bytes) += name.size() - (of_user ? kUserPrefix.size() : 0) + value.size();
    stored.append(name).append(":").append(value) += '\n';
  }
  if (content_bytes > kMaxContentHeaderBytes)
    return Refuse(kHeadersTooLarge,
                  fmt::format("the object's standard headers exceed {} bytes", kMaxContentHeaderBytes));
  if (user_bytes <= kMaxMetadataBytes) return stored;
  return Refuse(kMetadataTooLarge, fmt::format("the object's metadata exceeds {} bytes", kMaxMetadataBytes));
}

Fields DecodeHeaders(std::string_view stored) {
  Fields headers;
  while (!stored.empty()) {
    std::string_view value = TakeUntil('\n', &stored);
    const std::string_view name = TakeUntil(':', &value);
    if ((name.starts_with(kUserPrefix) || IsContentHeader(name)) && IsHeaderName(name) && IsHeaderValue(value))
      headers.emplace(name, value);
  }
  return headers;
}

std::string MetadataForReply(std::string_view value) {
  constexpr size_t kMaxWordBytes = 45;  // an encoded word has at most 75 characters
  if (std::ranges::all_of(value, IsAsciiByte)) return std::string(value);
  const bool utf8 = IsUtf8(value);
  std::string words;
  while (!value.empty()) {
    size_t size = std::min(value.size(), kMaxWordBytes);
    while (utf8 && !IsUtf8(value.substr(0, size))) --size;
    words += fmt::format("{}=?{}?B?{}?=", words.empty() ? "" : " ", utf8 ? "UTF-8" : "ISO-8859-1",
                         ToBase64(value.substr(0, size)));
    value.remove_prefix(size);
  }
  return words;
}

S3Result<std::string> EncodeTags(const Fields& tags, size_t max_tags) {
  if (tags.size() > max_tags) return Refuse(kInvalidTag, fmt::format("there are more than {} tags", max_tags));
  std::string stored;
  for (const auto& [key, value] : tags) {
    if (key.empty() || CountCharacters(key) > 128 || CountCharacters(value) > 256 || !IsHeaderValue(key + value))
      return Refuse(kInvalidTag, "the tag " + Quote(key) +
                                     " needs a key of 1 to 128 printable characters, and a value of at most 256");
    stored += fmt::format("{}{}={}", stored.empty() ? "" : "&", EscapedTagText(key), EscapedTagText(value));
  }
  return stored;
}

S3Result<Fields> ParseTagging(std::string_view document) {
  PICKET_ASSIGN(root, ParseXml(document, "Tagging"));
  const XmlElement* set = root.Find("TagSet");
  if (set == nullptr) return Refuse(kMalformedXml, "the element TagSet is missing");
  Fields tags;
  for (const XmlElement& tag : set->children) {
    if (!tags.emplace(tag.TextOf("Key"), tag.TextOf("Value")).second)
      return Refuse(kInvalidTag, "the tag " + Quote(tag.TextOf("Key")) + " is given twice");
  }
  return tags;
}

}  // namespace picket::gateway::s3
