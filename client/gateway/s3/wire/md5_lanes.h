// MD5's compression function (RFC 1321 §3.4) for several messages at once, one in each lane of a SIMD register. Each
// step of MD5 waits for the one before, so eight messages take little longer than one. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace picket::gateway::s3 {

inline constexpr size_t kMd5BlockBytes = 64;
inline constexpr size_t kMd5Lanes = 8;

struct Md5Lane {
  std::array<uint32_t, 4> state;
  const char* data;
};

// Advances the state of each lane by so many blocks of its data. REQUIRES: 1 to kMd5Lanes lanes.
using Md5Kernel = void (*)(std::span<Md5Lane> lanes, size_t blocks);
// Those that this processor can run, the fastest last.
std::vector<Md5Kernel> Md5Kernels();

}  // namespace picket::gateway::s3
