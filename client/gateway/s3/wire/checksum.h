// The additional checksum of an object or a part, in the forms that headers, XML and the master use. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "client/gateway/s3/wire/digest.h"
#include "client/gateway/s3/wire/request.h"

namespace picket::gateway::s3 {

inline constexpr std::string_view kChecksumHeaderPrefix = "x-amz-checksum-";

std::string_view NameOf(Algorithm algorithm);
// In either case. NotImplemented for one that is not known.
S3Result<Algorithm> ParseAlgorithm(std::string_view name);

struct Checksum {
  Algorithm algorithm = Algorithm::kCrc32;
  std::string value = {};  // Base64; a composite one is followed by "-" and the number of parts

  // What the request's headers state, if anything.
  static S3Result<std::optional<Checksum>> Of(const Request& request);
  // REQUIRES: `composite`, unless the algorithm is a CRC.
  static Checksum OfParts(Algorithm algorithm, bool composite, std::span<const PartDigest> parts);
  static std::optional<Checksum> Decode(std::string_view stored);
  std::string Encode() const;

  std::string header() const;
  std::string element() const;
  std::string_view type() const { return value.contains('-') ? "COMPOSITE" : "FULL_OBJECT"; }
  // BadDigest unless a client has stated this checksum. It may leave out the number of parts.
  S3Status Verify(const Checksum& stated) const;
};

// The checksum that a multipart upload has announced.
struct ChecksumPlan {
  std::optional<Algorithm> algorithm;
  bool composite = false;

  // Either may be empty.
  static S3Result<ChecksumPlan> Parse(std::string_view algorithm, std::string_view type);
  std::string_view type() const { return composite ? "COMPOSITE" : "FULL_OBJECT"; }
};

}  // namespace picket::gateway::s3
