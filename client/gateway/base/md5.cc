#include "client/gateway/base/md5.h"

#include <algorithm>
#include <boost/endian/conversion.hpp>
#include <type_traits>
#include <utility>

#include "common/base/check.h"

namespace picket::gateway {
namespace {

// One word of each lane. The compiler splits it where the processor's vectors are shorter.
using LaneWords = uint32_t __attribute__((vector_size(sizeof(uint32_t) * Md5::kMaxLanes)));
using LaneInputs = std::array<const char*, Md5::kMaxLanes>;

constexpr std::array<uint32_t, 64> kMd5Sines = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391};
constexpr std::array<int, 16> kMd5Shifts = {7, 12, 17, 22, 5, 9, 14, 20, 4, 11, 16, 23, 6, 10, 15, 21};

template <size_t Step, class Word>
[[gnu::always_inline]] inline void Md5Step(Word* state, const Word* block) {
  constexpr size_t kRound = Step / 16;
  constexpr size_t kWord = std::array{Step, 5 * Step + 1, 3 * Step + 5, 7 * Step}[kRound] % 16;
  constexpr int kShift = kMd5Shifts[4 * kRound + Step % 4];
  constexpr uint32_t kSine = kMd5Sines[Step];
  Word& a = state[(64 - Step) % 4];
  const Word& b = state[(65 - Step) % 4];
  const Word& c = state[(66 - Step) % 4];
  const Word& d = state[(67 - Step) % 4];
  a += block[kWord] + kSine;
  if constexpr (kRound == 1) a += c & ~d;
  Word c_xor_d = c ^ d;
  // Only `b` is new. This keeps the compiler from moving the rest behind it, which takes a third longer.
  if constexpr (std::is_integral_v<Word>) asm("" : "+r"(a), "+r"(c_xor_d));
  if constexpr (kRound == 0) a += d ^ (b & c_xor_d);
  if constexpr (kRound == 1) a += b & d;
  if constexpr (kRound == 2) a += b ^ c_xor_d;
  if constexpr (kRound == 3) a += c ^ (b | ~d);
  a = b + (a << kShift | a >> (32 - kShift));
}

template <class Word, size_t... Steps>
[[gnu::always_inline]] inline void Md5Block(Word* state, const Word* block, std::index_sequence<Steps...>) {
  Word next[4] = {state[0], state[1], state[2], state[3]};
  (Md5Step<Steps>(next, block), ...);
  for (size_t i = 0; i < 4; ++i) state[i] += next[i];
}

[[gnu::always_inline]] inline uint32_t Md5Word(const char* bytes, size_t index) {
  return boost::endian::load_little_u32(reinterpret_cast<const unsigned char*>(bytes) + sizeof(uint32_t) * index);
}

#if defined(__x86_64__) && defined(__clang__)
// For x86-64-v2, clang rotates with SHLD, which is slower on all recent processors.
[[gnu::target("tune=x86-64"), gnu::noinline]]
#endif
void HashBlocks(uint32_t* state, const char* bytes, size_t blocks) {
  for (size_t n = 0; n < blocks; ++n) {
    uint32_t block[16];
#pragma GCC unroll 16
    for (size_t i = 0; i < 16; ++i) block[i] = Md5Word(bytes, 16 * n + i);
    Md5Block(state, block, std::make_index_sequence<64>());
  }
}

[[gnu::always_inline]] inline void HashLanesInline(LaneWords* state, const LaneInputs& inputs, size_t blocks) {
  for (size_t n = 0; n < blocks; ++n) {
    LaneWords block[16] = {};
#pragma GCC unroll 16
    for (size_t i = 0; i < 16; ++i) {
#pragma GCC unroll 16
      for (size_t lane = 0; lane < Md5::kMaxLanes; ++lane) block[i][lane] = Md5Word(inputs[lane], 16 * n + i);
    }
    Md5Block(state, block, std::make_index_sequence<64>());
  }
}

#if defined(__x86_64__)
[[gnu::target("avx512vl")]] void HashLanesAvx512(LaneWords* state, const LaneInputs& inputs, size_t blocks) {
  HashLanesInline(state, inputs, blocks);
}
[[gnu::target("avx2")]] void HashLanesAvx2(LaneWords* state, const LaneInputs& inputs, size_t blocks) {
  HashLanesInline(state, inputs, blocks);
}
#endif

void HashLanes(LaneWords* state, const LaneInputs& inputs, size_t blocks) {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("avx512vl")) return HashLanesAvx512(state, inputs, blocks);
  if (__builtin_cpu_supports("avx2")) return HashLanesAvx2(state, inputs, blocks);
#endif
  HashLanesInline(state, inputs, blocks);
}

}  // namespace

void Md5::Update(std::string_view bytes) {
  while (!bytes.empty()) {
    const size_t filled = size_ % kBlockBytes;
    size_t taken = bytes.size() - bytes.size() % kBlockBytes;
    if (filled == 0 && taken > 0) {
      HashBlocks(state_.data(), &bytes.front(), taken / kBlockBytes);
    } else {
      taken = bytes.copy(partial_.data() + filled, kBlockBytes - filled);
      if (filled + taken == kBlockBytes) HashBlocks(state_.data(), partial_.data(), 1);
    }
    size_ += taken;
    bytes.remove_prefix(taken);
  }
}

std::string Md5::Finish() {
  std::array<unsigned char, sizeof size_> bits{};
  boost::endian::store_little_u64(bits.data(), 8 * size_);
  std::string padding(1, '\x80');
  padding.append(kBlockBytes - 1 - (size_ + bits.size()) % kBlockBytes, '\0').append(bits.begin(), bits.end());
  Update(padding);
  std::array<unsigned char, sizeof state_> digest{};
  for (size_t i = 0; i < state_.size(); ++i) boost::endian::store_little_u32(&digest[sizeof(uint32_t) * i], state_[i]);
  return {digest.begin(), digest.end()};
}

void Md5::UpdateTogether(std::span<Lane> lanes) {
  PICKET_CHECK(!lanes.empty() && lanes.size() <= kMaxLanes);
  const auto hash_alone = [](Lane& lane, size_t most) {
    const std::string_view first = lane.bytes.substr(0, most);
    lane.md5->Update(first);
    lane.bytes.remove_prefix(first.size());
  };
  size_t blocks = SIZE_MAX;
  for (Lane& lane : lanes) {
    hash_alone(lane, (kBlockBytes - lane.md5->size_ % kBlockBytes) % kBlockBytes);
    blocks = std::min(blocks, lane.bytes.size() / kBlockBytes);
  }
  LaneWords state[4] = {};
  LaneInputs inputs{};
  for (size_t i = 0; i < kMaxLanes; ++i) {
    const Lane& lane = lanes[i % lanes.size()];  // an unused one repeats another
    inputs[i] = lane.bytes.data();
    for (size_t word = 0; word < 4; ++word) state[word][i] = lane.md5->state_[word];
  }
  HashLanes(state, inputs, blocks);
  for (size_t i = 0; i < lanes.size(); ++i) {
    Lane& lane = lanes[i];
    for (size_t word = 0; word < 4; ++word) lane.md5->state_[word] = state[word][i];
    lane.md5->size_ += blocks * kBlockBytes;
    lane.bytes.remove_prefix(blocks * kBlockBytes);
    if (lane.bytes.size() < kBlockBytes) hash_alone(lane, kBlockBytes);
  }
}

}  // namespace picket::gateway
