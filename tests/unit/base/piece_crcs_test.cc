#include "common/base/piece_crcs.h"

#include <gtest/gtest.h>

#include <string>

#include "common/base/crc32c.h"

namespace picket {
namespace {

TEST(PieceCrcs, PiecesEndWithBlocks) {
  const std::string block(kBlockSize, 'b');
  EXPECT_TRUE(PieceCrcs(7, "").empty());
  EXPECT_EQ(PieceCrcs(7, "abc"), std::vector{Crc32c("abc")});
  EXPECT_EQ(PieceCrcs(kBlockSize, block), std::vector{Crc32c(block)});
  EXPECT_EQ(PieceCrcs(3 * kBlockSize - 2, "aa" + block + "c"), (std::vector{Crc32c("aa"), Crc32c(block), Crc32c("c")}));
}

TEST(PieceCrcs, TheFirstBadPieceIsNamed) {
  const uint64_t offset = kBlockSize + 5;
  std::string bytes(2 * kBlockSize, 'x');
  const std::vector<uint32_t> crcs = PieceCrcs(offset, bytes);
  EXPECT_EQ(FirstBadPiece(offset, bytes, crcs), std::nullopt);
  EXPECT_EQ(FirstBadPiece(offset, bytes, std::vector{crcs[0]}), 2 * kBlockSize) << "it has no checksum";
  bytes.back() = 'y';
  EXPECT_EQ(FirstBadPiece(offset, bytes, crcs), 3 * kBlockSize);
  bytes.front() = 'y';
  EXPECT_EQ(FirstBadPiece(offset, bytes, crcs), offset);
}

}  // namespace
}  // namespace picket
