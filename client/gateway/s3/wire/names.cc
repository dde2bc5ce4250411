#include "client/gateway/s3/wire/names.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/http/url.h"
#include "common/base/utf8.h"

namespace picket::gateway::s3 {
namespace {

constexpr size_t kMaxComponentBytes = 255;

bool IsFileName(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && name.size() <= kMaxComponentBytes && !name.contains('/') &&
         !name.contains('\0') && IsUtf8(name);
}

}  // namespace

bool IsBucketName(std::string_view name) { return IsFileName(name) && !name.starts_with('.'); }

S3Status CheckNewBucketName(std::string_view name) {
  const std::string labels = fmt::format(".{}.", name);
  const bool address = std::ranges::count(name, '.') == 3 && name.find_first_not_of("0123456789.") == name.npos;
  if (name.size() >= 3 && name.size() <= 63 && !address &&
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-") == name.npos && !labels.contains("..") &&
      !labels.contains(".-") && !labels.contains("-.")) {
    return {};
  }
  return Refuse(
      kInvalidBucketName,
      Quote(name) +
          " is not a valid bucket name; use a DNS name of 3 to 63 lower-case letters, digits, dots and hyphens");
}

S3Status CheckKey(std::string_view key) {
  if (key.size() > kMaxObjectKeyBytes)
    return Refuse(kKeyTooLong, fmt::format("the key {} exceeds {} bytes", Quote(key), kMaxObjectKeyBytes));
  std::string_view rest = key;
  do {
    const std::string_view name = TakeUntil('/', &rest);
    if (name.size() > kMaxComponentBytes)
      return Refuse(kKeyTooLong, fmt::format("the key {} has more than {} bytes between two slashes", Quote(key),
                                             kMaxComponentBytes));
    if (!IsFileName(name))
      return Refuse(kInvalidArgument,
                    "the key " + Quote(key) +
                        " is not a path: it must be UTF-8 without NUL, and no component may be empty, '.' or '..'");
    if (name.starts_with(kUploadNamePrefix))
      return Refuse(kInvalidArgument, "the name " + Quote(name) + " is reserved for multipart uploads");
  } while (!rest.empty());
  return {};
}

S3Status CheckKeyDepth(std::string_view key) {
  if (std::ranges::count(key, '/') <= kMaxKeySlashes) return {};
  return Refuse(kKeyTooLong, fmt::format("the key {} has more than {} slashes", Quote(key), kMaxKeySlashes));
}

S3Status CheckVersionId(std::string_view id) {
  if (id == "null") return {};
  return Refuse(kNoSuchVersion, "there is no version " + Quote(id) + ": each object has only the version 'null'");
}

S3Result<ObjectName> ParseCopySource(std::string_view header) {
  PICKET_ASSIGN(decoded, PercentDecoded(TakeUntil('?', &header), /*plus_is_space=*/true, "x-amz-copy-source"));
  std::string_view key = decoded;
  if (key.starts_with('/')) key.remove_prefix(1);
  const std::string_view bucket = TakeUntil('/', &key);
  if (bucket.empty() || key.empty() || (!header.empty() && !header.starts_with("versionId=")))
    return Refuse(kInvalidArgument, "x-amz-copy-source must be BUCKET/KEY, percent-encoded");
  if (!header.empty()) PICKET_TRY(CheckVersionId(header.substr(header.find('=') + 1)));
  return ObjectName{std::string(bucket), std::string(key)};
}

}  // namespace picket::gateway::s3
