#include "client/gateway/s3/wire/md5_lanes.h"

#include <bit>
#include <cstring>

namespace picket::gateway::s3 {
namespace {

static_assert(std::endian::native == std::endian::little);
using LaneWords = uint32_t __attribute__((vector_size(4 * kMd5Lanes)));

constexpr std::array<uint32_t, 64> kMd5Sines = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391};
constexpr std::array<uint32_t, 16> kMd5Rotations = {7, 12, 17, 22, 5, 9, 14, 20, 4, 11, 16, 23, 6, 10, 15, 21};

// Loads eight words of each lane, so that out[i] has word i of them all. Three perfect shuffles transpose them.
[[gnu::always_inline]] inline void LoadTransposed(const std::array<const char*, kMd5Lanes>& data, size_t offset,
                                                  LaneWords* out) {
  std::array<LaneWords, kMd5Lanes> rows;
#pragma unroll
  for (size_t i = 0; i < kMd5Lanes; ++i) std::memcpy(&rows[i], data[i] + offset, sizeof(LaneWords));
#pragma unroll
  for (int pass = 0; pass < 3; ++pass) {
#pragma unroll
    for (size_t i = 0; i < 4; ++i) {
      out[2 * i] = __builtin_shufflevector(rows[i], rows[i + 4], 0, 8, 1, 9, 2, 10, 3, 11);
      out[(2 * i) + 1] = __builtin_shufflevector(rows[i], rows[i + 4], 4, 12, 5, 13, 6, 14, 7, 15);
    }
    std::memcpy(rows.data(), out, sizeof(rows));
  }
}

[[gnu::always_inline]] inline void CompressBlock(const std::array<LaneWords, 16>& words,
                                                 std::array<LaneWords, 4>& state) {
  auto [a, b, c, d] = state;
#pragma unroll
  for (size_t i = 0; i < kMd5Sines.size(); ++i) {
    const size_t round = i / 16;
    LaneWords sum = a + kMd5Sines[i];
    if (round == 0) sum += words[i] + (d ^ (b & (c ^ d)));
    if (round == 1) sum += words[((5 * i) + 1) % 16] + (c ^ (d & (b ^ c)));
    if (round == 2) sum += words[((3 * i) + 5) % 16] + (b ^ c ^ d);
    if (round == 3) sum += words[(7 * i) % 16] + (c ^ (b | ~d));
    const uint32_t bits = kMd5Rotations[(4 * round) + (i % 4)];
    a = d;
    d = c;
    c = b;
    b += (sum << bits) | (sum >> (32 - bits));
  }
  state = {state[0] + a, state[1] + b, state[2] + c, state[3] + d};
}

// Inlined, so that each kernel is compiled for its own instruction set.
[[gnu::always_inline]] inline void CompressLanes(std::span<Md5Lane> lanes, size_t blocks) {
  std::array<LaneWords, 4> state{};
  std::array<const char*, kMd5Lanes> data{};
  data.fill(lanes[0].data);  // for the unused ones
  for (size_t lane = 0; lane < lanes.size(); ++lane) {
    data[lane] = lanes[lane].data;
    for (size_t i = 0; i < state.size(); ++i) state[i][lane] = lanes[lane].state[i];
  }
  for (size_t offset = 0; offset < blocks * kMd5BlockBytes; offset += kMd5BlockBytes) {
    std::array<LaneWords, 16> words;
    LoadTransposed(data, offset, words.data());
    LoadTransposed(data, offset + sizeof(LaneWords), words.data() + kMd5Lanes);
    CompressBlock(words, state);
  }
  for (size_t lane = 0; lane < lanes.size(); ++lane) {
    for (size_t i = 0; i < state.size(); ++i) lanes[lane].state[i] = state[i][lane];
  }
}

#ifdef __x86_64__
[[gnu::target("avx2")]] void CompressWithAvx2(std::span<Md5Lane> lanes, size_t blocks) { CompressLanes(lanes, blocks); }
[[gnu::target("avx512vl")]] void CompressWithAvx512(std::span<Md5Lane> lanes, size_t blocks) {
  CompressLanes(lanes, blocks);
}
#endif

}  // namespace

std::vector<Md5Kernel> Md5Kernels() {
  std::vector<Md5Kernel> kernels = {CompressLanes};
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2")) kernels.push_back(CompressWithAvx2);
  if (__builtin_cpu_supports("avx512vl")) kernels.push_back(CompressWithAvx512);
#endif
  return kernels;
}

}  // namespace picket::gateway::s3
