// MD5 (RFC 1321) of several messages at once. Each step of one message waits for the step before it, so a processor can
// do the same step of eight messages in little more time. OpenSSL has no such function. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace picket::gateway {

class Md5 {
 public:
  static constexpr size_t kMaxLanes = 8;
  // Fewer messages are hashed sooner one after the other.
  static constexpr size_t kMinLanes = 3;

  void Update(std::string_view bytes);
  // The 16 bytes. Only once.
  std::string Finish();

  struct Lane {
    Md5* md5 = nullptr;
    std::string_view bytes;
  };
  // Hashes the lanes' first bytes and removes them, until at least one lane is empty. REQUIRES: 1 to kMaxLanes lanes.
  static void UpdateTogether(std::span<Lane> lanes);

 private:
  static constexpr size_t kBlockBytes = 64;

  std::array<uint32_t, 4> state_{0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476};
  std::array<char, kBlockBytes> partial_{};  // the first size_ % kBlockBytes of them
  uint64_t size_ = 0;
};

}  // namespace picket::gateway
