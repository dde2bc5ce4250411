#include "common/rpc/retry.h"

#include <gtest/gtest.h>

#include <utility>

namespace picket {
namespace {

TEST(Retry, DelayDoublesUpToTheMaximum) {
  RetryPolicy p;
  p.initial = 100ms;
  p.max = 1s;
  const std::pair<int, Nanos> steps[] = {{1, 100ms}, {2, 200ms}, {3, 400ms}, {4, 800ms}, {5, 1s}, {6, 1s}, {1000, 1s}};
  for (const auto& [failures, step] : steps) {
    EXPECT_EQ(NextDelay(p, failures, 0), step / 2) << failures;
    const uint64_t half = static_cast<uint64_t>((step / 2).count());
    EXPECT_EQ(NextDelay(p, failures, half), step) << failures;
    for (const uint64_t random : {uint64_t{12345}, UINT64_MAX, uint64_t{1} << 63}) {
      EXPECT_GE(NextDelay(p, failures, random), step / 2);
      EXPECT_LE(NextDelay(p, failures, random), step);
    }
  }
}

TEST(Retry, PeersWishIsALowerBound) {
  RetryPolicy p;
  EXPECT_EQ(NextDelay(p, 1, 0, 5s), 5s);
  EXPECT_EQ(NextDelay(p, 1, 0, 1ms), NextDelay(p, 1, 0));
}

TEST(Retry, NoBackoffIsAllowed) {
  RetryPolicy p;
  p.initial = 0ms;
  p.max = 0ms;
  EXPECT_EQ(NextDelay(p, 3, 77), 0ns);
}

}  // namespace
}  // namespace picket
