// The arithmetic of the erasure codes, and how a chunk is cut into fragments.
#include <gtest/gtest.h>

#include <bit>
#include <numeric>

#include "chunkserver/coding/erasure_codec.h"
#include "tests/unit/chunkserver/bytes.h"

namespace picket::cs {
namespace {

constexpr uint64_t kPiece = FragmentLayout::kPieceSize;

// Multiplication in GF(2^8) modulo x^8 + x^4 + x^3 + x^2 + 1, without ISA-L.
uint8_t FieldProduct(uint8_t a, uint8_t b) {
  unsigned product = 0;
  for (unsigned shifted = a; b != 0; b >>= 1) {
    if ((b & 1) != 0) product ^= shifted;
    shifted <<= 1;
    if (shifted > 0xff) shifted ^= 0x11d;
  }
  return static_cast<uint8_t>(product);
}

std::vector<Buffer> Apply(ErasureCode code, const std::vector<Buffer>& fragments, const std::vector<uint32_t>& from,
                          const std::vector<uint32_t>& to, size_t size) {
  std::vector<Buffer> inputs(from.size());
  for (size_t i = 0; i < from.size(); ++i) inputs[i] = fragments[from[i]];
  std::vector<Buffer> outputs(to.size());
  for (Buffer& output : outputs) output = Buffer::Copy(std::string(size, 'x'));
  ErasureCodec::For(code, from, to).value().Apply(inputs, outputs);
  return outputs;
}

std::vector<uint32_t> Indexes(uint32_t first, uint32_t count) {
  std::vector<uint32_t> indexes(count);
  std::iota(indexes.begin(), indexes.end(), first);
  return indexes;
}

// Random data that begins at odd addresses, and its parity.
std::vector<Buffer> Encoded(ErasureCode code, size_t size) {
  std::vector<Buffer> fragments(code.data);
  for (uint32_t i = 0; i < code.data; ++i) fragments[i] = Buffer::Copy(RandomBytes(i + 1, size + 1)).Slice(1, size);
  for (Buffer& parity : Apply(code, fragments, Indexes(0, code.data), Indexes(code.data, code.parity), size)) {
    fragments.push_back(std::move(parity));
  }
  return fragments;
}

TEST(ErasureCodec, TheMatrixIsPartOfTheFormat) {
  const std::vector<uint8_t> rs63 = ErasureCodec::Matrix({6, 3});
  EXPECT_EQ(std::vector(rs63.begin() + 36, rs63.begin() + 42),
            (std::vector<uint8_t>{0x7a, 0xba, 0x47, 0xa7, 0x8e, 0xf4}));
  for (const ErasureCode code : kErasureCodes) {
    const std::vector<uint8_t> matrix = ErasureCodec::Matrix(code);
    for (uint32_t row = 0; row < code.fragments(); ++row) {
      for (uint32_t column = 0; column < code.data; ++column) {
        const uint8_t coefficient = matrix[(row * code.data) + column];
        if (row < code.data) {
          EXPECT_EQ(coefficient, row == column ? 1 : 0);
        } else {
          EXPECT_EQ(FieldProduct(coefficient, row ^ column), 1) << code.Name() << " " << row << " " << column;
        }
      }
    }
  }
}

TEST(ErasureCodec, ParityIsTheMatrixTimesTheDataAtAnyLength) {
  for (const ErasureCode code : kErasureCodes) {
    const std::vector<uint8_t> matrix = ErasureCodec::Matrix(code);
    // ISA-L has separate code for lengths below its vectors' 16, 32 and 64 bytes, and for the last partial vector.
    for (const size_t size : {1, 15, 16, 17, 31, 32, 33, 63, 64, 65, 127, 129, 4097}) {
      const std::vector<Buffer> fragments = Encoded(code, size);
      for (uint32_t row = code.data; row < code.fragments(); ++row) {
        std::vector<uint8_t> expected(size);
        for (uint32_t column = 0; column < code.data; ++column) {
          const uint8_t coefficient = matrix[(row * code.data) + column];
          for (size_t i = 0; i < size; ++i) expected[i] ^= FieldProduct(coefficient, fragments[column].view()[i]);
        }
        EXPECT_TRUE(fragments[row].view() == std::string(expected.begin(), expected.end()))
            << code.Name() << " " << size;
      }
    }
  }
}

TEST(ErasureCodec, AnyKFragmentsGiveAllOthers) {
  size_t patterns = 0;
  for (const ErasureCode code : kErasureCodes) {
    constexpr size_t kSize = 1000;
    const std::vector<Buffer> fragments = Encoded(code, kSize);
    for (uint32_t lost_set = 0; lost_set < 1U << code.fragments(); ++lost_set) {
      if (std::cmp_not_equal(std::popcount(lost_set), code.parity)) continue;
      std::vector<uint32_t> lost;
      std::vector<uint32_t> left;
      for (uint32_t i = 0; i < code.fragments(); ++i) (((lost_set >> i) & 1) != 0 ? lost : left).push_back(i);
      std::rotate(left.begin(), left.begin() + static_cast<ptrdiff_t>(++patterns % left.size()), left.end());
      const std::vector<Buffer> all = Apply(code, fragments, left, lost, kSize);
      for (size_t i = 0; i < lost.size(); ++i) {
        ASSERT_TRUE(all[i].view() == fragments[lost[i]].view()) << code.Name() << " " << lost_set;
        ASSERT_TRUE(Apply(code, fragments, left, {lost[i]}, kSize)[0].view() == all[i].view());
      }
    }
  }
  EXPECT_EQ(patterns, 3U + 10 + 84 + 1001);
}

TEST(ErasureCodec, AShortInputCountsAsPaddedWithZeros) {
  const ErasureCode code{3, 2};
  const std::string whole = RandomBytes(1, kBlockSize + 1);
  const std::vector cut{Buffer::Copy(whole), Buffer::Copy("abc"), Buffer()};
  const std::vector padded{cut[0], Buffer::Copy("abc" + std::string(kBlockSize - 2, '\0')),
                           Buffer::Zeros(whole.size())};
  EXPECT_TRUE(Apply(code, cut, {0, 1, 2}, {4}, whole.size())[0].view() ==
              Apply(code, padded, {0, 1, 2}, {4}, whole.size())[0].view());
}

TEST(ErasureCodec, RefusesInputsThatAreNotKDistinctFragments) {
  const auto accepts = [](ErasureCode code, const std::vector<uint32_t>& from, const std::vector<uint32_t>& to) {
    return ErasureCodec::For(code, from, to).has_value();
  };
  EXPECT_TRUE(accepts({3, 2}, {4, 0, 2}, {1}));
  EXPECT_FALSE(accepts({3, 2}, {4, 0, 0}, {1}));
  EXPECT_FALSE(accepts({3, 2}, {4, 0}, {1}));
  EXPECT_FALSE(accepts({3, 2}, {4, 0, 2, 3}, {1}));
  EXPECT_FALSE(accepts({3, 2}, {5, 0, 2}, {1}));
  EXPECT_FALSE(accepts({3, 2}, {4, 0, 2}, {5}));
  EXPECT_FALSE(accepts({3, 2}, {4, 0, 2}, {}));
  EXPECT_FALSE(accepts({3, 3}, {4, 0, 2}, {1}));
}

TEST(FragmentLayout, DataFragmentsTileTheChunkInWholePieces) {
  for (const ErasureCode code : kErasureCodes) {
    const uint64_t least = code.data * kPiece;
    EXPECT_FALSE(FragmentLayout::Applies(code, least - 1));
    for (const uint64_t length : {least, least + 1, least + kPiece - 1, least + kPiece, (2 * least) - 1,
                                  (2 * least) + 1, 64 * kPiece, 1024 * kPiece}) {
      ASSERT_TRUE(FragmentLayout::Applies(code, length));
      const FragmentLayout layout(code, length);
      uint64_t end = 0;
      uint64_t longest = 0;
      for (uint32_t i = 0; i < code.data; ++i) {
        EXPECT_EQ(layout.Begin(i), end);
        EXPECT_EQ(end % kPiece, 0U);
        EXPECT_EQ(layout.FragmentAt(end), i);
        EXPECT_GE(layout.ContentLength(i), kPiece);
        end += layout.ContentLength(i);
        EXPECT_EQ(layout.FragmentAt(end - 1), i);
        longest = std::max(longest, layout.ContentLength(i));
      }
      EXPECT_EQ(end, length);
      uint64_t stored = 0;
      for (uint32_t i = 0; i < code.fragments(); ++i) stored += layout.FragmentLength(i);
      EXPECT_EQ(layout.StoredBytes(), stored);
      EXPECT_EQ(layout.ContentLength(code.fragments() - 1), longest);
    }
  }
}

TEST(FragmentLayout, IsPartOfTheFormat) {
  const FragmentLayout layout({6, 3}, 64 * kPiece);
  std::vector<uint64_t> pieces(9);
  for (uint32_t i = 0; i < 9; ++i) pieces[i] = layout.ContentLength(i) / kPiece;
  EXPECT_EQ(pieces, (std::vector<uint64_t>{10, 11, 11, 10, 11, 11, 11, 11, 11}));
  EXPECT_EQ(layout.HeaderLength(), kBlockSize);
  EXPECT_LE(static_cast<double>(layout.StoredBytes()), 1.53 * 64 * kPiece);
  // The table of 16,320 blocks fills the header's first block.
  EXPECT_EQ(FragmentLayout({6, 3}, 16'320 * kBlockSize).HeaderLength(), kBlockSize);
  EXPECT_EQ(FragmentLayout({6, 3}, (16'320 * kBlockSize) + 1).HeaderLength(), 2 * kBlockSize);
}

}  // namespace
}  // namespace picket::cs
