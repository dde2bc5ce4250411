#include "chunkserver/coding/salvage/table_vote.h"

#include <gtest/gtest.h>

#include <numeric>
#include <vector>

#include "chunkserver/coding/fragment_header.h"

namespace picket::cs {
namespace {

class TableVote : public testing::Test {
 protected:
  TableVote() : right_(1000) { std::iota(right_.begin(), right_.end(), 1U); }

  // A copy's table or bytes, wrong in `count` blocks from `first` on, in a way of its own.
  void Add(bool computed, size_t first, size_t count) {
    CrcClaim claim{.first_block = 0, .crcs = right_, .computed = computed};
    for (size_t i = first; i < first + count; ++i) claim.crcs[i] = static_cast<uint32_t>(5000 + claims_.size());
    claims_.push_back(claim);
  }
  VotedTable Vote() const { return VoteOnTable(claims_, right_.size(), DigestOfCrcs(right_)); }
  VotedTable Right() const { return {right_.begin(), right_.end()}; }

  std::vector<uint32_t> right_;
  std::vector<CrcClaim> claims_;
};

TEST_F(TableVote, IntactBytesReplaceAWipedTable) {
  Add(false, 0, 1000);
  Add(true, 0, 0);
  EXPECT_EQ(Vote(), Right());
}

TEST_F(TableVote, TheDigestDecidesBetweenTwoCopiesWithoutTables) {
  for (const size_t block : {3, 700}) {
    Add(false, 0, 1000);
    Add(true, block, 2);
  }
  EXPECT_EQ(Vote(), Right());
}

TEST_F(TableVote, TheDigestDecidesBetweenTableAndBytes) {
  Add(false, 10, 1);
  Add(true, 20, 1);
  EXPECT_EQ(Vote(), Right());
}

TEST_F(TableVote, WithoutTheDigestOnlyAgreementCounts) {
  Add(false, 10, 1);
  Add(true, 10, 2);
  VotedTable expected = Right();
  expected[10] = expected[11] = std::nullopt;
  EXPECT_EQ(Vote(), expected);
}

}  // namespace
}  // namespace picket::cs
