// The list of parts that completes a multipart upload, and the table of them that the object keeps. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/gateway/s3/wire/checksum.h"

namespace picket::gateway::s3 {

inline constexpr uint64_t kMinPartBytes = 5 << 20;           // except for the last
inline constexpr uint64_t kMaxPutBytes = uint64_t{5} << 30;  // also of a part

S3Result<uint32_t> ParsePartNumber(std::string_view text);

struct ListedPart {
  uint32_t number = 0;
  std::string etag;  // without quotes
  std::optional<Checksum> checksum = {};
};
// At least one, in ascending order. If a part that was sent again is listed again, its last entry counts.
S3Result<std::vector<ListedPart>> ParseCompletion(std::string_view document);
// The ETag of the object: the MD5 of the parts' MD5s, and their number.
std::string MultipartETag(std::span<const ListedPart> parts);

// Runs of equal sizes, such as "5242880*3,17*1", then ';' and the digests. To fit `max_bytes` it leaves out the
// digests, and if that is not enough it is empty.
std::string EncodePartTable(std::span<const PartDigest> parts, size_t max_bytes);
// Empty unless it is valid, and the sizes add up to `object_size`.
std::vector<PartDigest> DecodePartTable(std::string_view stored, uint64_t object_size);

}  // namespace picket::gateway::s3
