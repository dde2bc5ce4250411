#include "client/gateway/s3/wire/parts.h"

#include <fmt/format.h>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/wire/preconditions.h"
#include "client/gateway/s3/wire/text.h"
#include "client/gateway/s3/wire/xml.h"
#include "common/base/hex.h"

namespace picket::gateway::s3 {

S3Result<uint32_t> ParsePartNumber(std::string_view text) {
  const uint64_t number = ParseNumber<uint64_t>(text).value_or(0);
  if (number >= 1 && number <= kMaxUploadParts) return static_cast<uint32_t>(number);
  return Refuse(kInvalidArgument,
                fmt::format("the part number {} is not between 1 and {}", Quote(text), kMaxUploadParts));
}

S3Result<std::vector<ListedPart>> ParseCompletion(std::string_view document) {
  constexpr std::string_view kPrefix = "Checksum";
  PICKET_ASSIGN(root, ParseXml(document, "CompleteMultipartUpload"));
  std::vector<ListedPart> parts;
  for (const XmlElement& element : root.children) {
    if (element.name != "Part" || element.Find("ETag") == nullptr)
      return Refuse(kMalformedXml, "each element must be a Part with an ETag");
    PICKET_ASSIGN(number, ParsePartNumber(Trim(element.TextOf("PartNumber"))));
    if (!parts.empty() && number < parts.back().number)
      return Refuse(kInvalidPartOrder, fmt::format("part {} is listed after part {}", number, parts.back().number));
    if (!parts.empty() && number == parts.back().number) parts.pop_back();
    parts.push_back({number, std::string(Unquoted(Trim(element.TextOf("ETag"))))});
    for (const XmlElement& field : element.children) {
      if (!field.name.starts_with(kPrefix) || field.text.empty()) continue;
      if (parts.back().checksum) return Refuse(kInvalidPart, fmt::format("part {} has more than one checksum", number));
      PICKET_ASSIGN(algorithm, ParseAlgorithm(field.name.substr(kPrefix.size())));
      parts.back().checksum = Checksum{algorithm, field.text};
    }
  }
  if (parts.empty()) return Refuse(kMalformedXml, "an upload needs at least one part");
  return parts;
}

std::string MultipartETag(std::span<const ListedPart> parts) {
  Hasher md5(Algorithm::kMd5);
  for (const ListedPart& part : parts) md5.Update(BytesFromHex(part.etag).value_or(part.etag));
  return fmt::format("{}-{}", BytesToHex(md5.Finish()), parts.size());
}

std::string EncodePartTable(std::span<const PartDigest> parts, size_t max_bytes) {
  std::string sizes;
  std::string digests = ";";
  size_t run = 0;
  for (size_t i = 0; i < parts.size(); ++i) {
    digests += parts[i].digest;
    ++run;
    if (i + 1 < parts.size() && parts[i + 1].size == parts[i].size) continue;
    sizes += fmt::format("{}{}*{}", sizes.empty() ? "" : ",", parts[i].size, std::exchange(run, 0));
  }
  if (sizes.size() + digests.size() <= max_bytes) return sizes + digests;
  return sizes.size() <= max_bytes ? sizes : "";
}

std::vector<PartDigest> DecodePartTable(std::string_view stored, uint64_t object_size) {
  std::vector<PartDigest> parts;
  uint64_t total = 0;
  for (std::string_view runs = TakeUntil(';', &stored); !runs.empty();) {
    std::string_view run = TakeUntil(',', &runs);
    const auto size = ParseNumber<uint64_t>(TakeUntil('*', &run));
    const auto count = ParseNumber<uint64_t>(run);
    if (!size || !count || *size > kMaxPutBytes || *count > kMaxUploadParts - parts.size()) return {};
    parts.resize(parts.size() + *count, PartDigest{*size});
    total += *size * *count;
  }
  if (parts.empty() || total != object_size || stored.size() % parts.size() != 0) return {};
  const size_t digest_bytes = stored.size() / parts.size();
  for (size_t i = 0; i < parts.size(); ++i) parts[i].digest = stored.substr(i * digest_bytes, digest_bytes);
  return parts;
}

}  // namespace picket::gateway::s3
