// The hashes and CRCs of S3. A digest is raw bytes; that of a CRC is big-endian. Pure.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

struct evp_mac_ctx_st;
struct evp_md_ctx_st;

namespace picket::gateway::s3 {

enum class Algorithm : uint8_t { kCrc32, kCrc32c, kCrc64Nvme, kSha1, kSha256, kMd5 };

inline bool IsCrc(Algorithm algorithm) { return algorithm <= Algorithm::kCrc64Nvme; }

class Hasher {
 public:
  explicit Hasher(Algorithm algorithm);

  void Update(std::string_view bytes);
  // Only once.
  std::string Finish();
  Algorithm algorithm() const { return algorithm_; }

 private:
  Algorithm algorithm_;
  uint64_t crc_ = 0;
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> hash_;
};

std::string DigestOf(Algorithm algorithm, std::string_view bytes);

// One object serves many keys and messages, which is cheaper than a new one for each.
class Hmac {
 public:
  // REQUIRES: SHA-1 or SHA-256.
  explicit Hmac(Algorithm algorithm);

  std::string Of(std::string_view key, std::string_view bytes);

 private:
  std::unique_ptr<evp_mac_ctx_st, void (*)(evp_mac_ctx_st*)> context_;
};

struct PartDigest {
  uint64_t size = 0;
  std::string digest = {};
  bool operator==(const PartDigest&) const = default;
};
// The CRC of the concatenated parts.
std::string CombineCrcs(Algorithm algorithm, std::span<const PartDigest> parts);

}  // namespace picket::gateway::s3
