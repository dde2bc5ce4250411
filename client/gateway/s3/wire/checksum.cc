#include "client/gateway/s3/wire/checksum.h"

#include <fmt/format.h>

#include <array>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/base64.h"
#include "common/base/printable.h"

namespace picket::gateway::s3 {

std::string_view NameOf(Algorithm algorithm) {
  constexpr std::array kNames = {"CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256", "MD5"};
  return kNames[static_cast<size_t>(algorithm)];
}

S3Result<Algorithm> ParseAlgorithm(std::string_view name) {
  using enum Algorithm;
  for (const Algorithm algorithm : {kCrc32, kCrc32c, kCrc64Nvme, kSha1, kSha256}) {
    if (Lowered(NameOf(algorithm)) == Lowered(name)) return algorithm;
  }
  return Refuse(kNotImplemented,
                "the checksum " + Quote(name) + " is not supported; use CRC32, CRC32C, CRC64NVME, SHA1 or SHA256");
}

S3Result<std::optional<Checksum>> Checksum::Of(const Request& request) {
  std::optional<Checksum> stated;
  for (const auto& [name, text] : request.headers) {
    if (!name.starts_with(kChecksumHeaderPrefix)) continue;
    const std::string_view suffix = std::string_view(name).substr(kChecksumHeaderPrefix.size());
    if (ListContains("algorithm mode type", ' ', suffix)) continue;
    // The SDK for JavaScript puts the CRC32 of an empty body into each URL that it presigns for an upload.
    if (suffix == "crc32" && request.method == "PUT" && request.Parameter(name) == "AAAAAA==") continue;
    if (stated) return Refuse(kInvalidRequest, "the request has more than one x-amz-checksum header");
    PICKET_ASSIGN(named, ParseAlgorithm(suffix));
    stated = Checksum{named, text};
  }
  return stated;
}

Checksum Checksum::OfParts(Algorithm algorithm, bool composite, std::span<const PartDigest> parts) {
  if (!composite) return {algorithm, ToBase64(CombineCrcs(algorithm, parts))};
  Hasher hasher(algorithm);
  for (const PartDigest& part : parts) hasher.Update(part.digest);
  return {algorithm, fmt::format("{}-{}", ToBase64(hasher.Finish()), parts.size())};
}

std::optional<Checksum> Checksum::Decode(std::string_view stored) {
  if (stored.empty()) return std::nullopt;
  const auto named = ParseAlgorithm(TakeUntil(':', &stored));
  if (!named || !IsPrintable(stored)) return std::nullopt;
  return Checksum{*named, std::string(stored)};
}

std::string Checksum::Encode() const { return fmt::format("{}:{}", NameOf(algorithm), value); }
std::string Checksum::header() const { return std::string(kChecksumHeaderPrefix) + Lowered(NameOf(algorithm)); }
std::string Checksum::element() const { return fmt::format("Checksum{}", NameOf(algorithm)); }

S3Status Checksum::Verify(const Checksum& stated) const {
  if (stated.algorithm == algorithm && (stated.value == value || value.starts_with(stated.value + "-"))) return {};
  return Refuse(kBadDigest, fmt::format("the content has the {} '{}', but the request states the {} {}",
                                        NameOf(algorithm), value, NameOf(stated.algorithm), Quote(stated.value)));
}

S3Result<ChecksumPlan> ChecksumPlan::Parse(std::string_view algorithm, std::string_view type) {
  if (algorithm.empty() && type.empty()) return ChecksumPlan{};
  if (algorithm.empty()) return Refuse(kInvalidRequest, "x-amz-checksum-type needs x-amz-checksum-algorithm");
  PICKET_ASSIGN(named, ParseAlgorithm(algorithm));
  if ((type.empty() || type == "COMPOSITE") && named != Algorithm::kCrc64Nvme) return ChecksumPlan{named, true};
  if ((type.empty() || type == "FULL_OBJECT") && IsCrc(named)) return ChecksumPlan{named, false};
  return Refuse(kInvalidRequest,
                fmt::format("the checksum type {} cannot be used with {}", Quote(type), NameOf(named)));
}

}  // namespace picket::gateway::s3
