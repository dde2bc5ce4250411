#include "common/rpc/transfer_watch.h"

#include <gtest/gtest.h>

namespace picket {
namespace {

constexpr Mono kFirstSent = Mono() + 100s;

TEST(TransferWatch, ARequestProgressesOnlyUntilItHasArrived) {
  TransferWatch watch;
  const uint64_t first = watch.Sent(1000);
  const uint64_t second = watch.Sent(1000);
  watch.Sample(kFirstSent + 1s, 1900, 0);
  watch.Sample(kFirstSent + 2s, 900, 0);
  EXPECT_TRUE(watch.Progressed(kFirstSent, first));
  watch.Sample(kFirstSent + 3s, 500, 0);
  EXPECT_FALSE(watch.Progressed(kFirstSent, first));
  EXPECT_TRUE(watch.Progressed(kFirstSent, second));
  watch.Sent(1000);
  watch.Sample(kFirstSent + 4s, 1516, 0);
  EXPECT_FALSE(watch.Progressed(kFirstSent, second)) << "queueing more is no progress";
}

TEST(TransferWatch, ResponsesToMuchLaterCallsAreNoProgress) {
  TransferWatch watch;
  const uint64_t stuck = watch.Sent(10);
  watch.Sample(kFirstSent + 1s, 0, 0);
  watch.Answered(kFirstSent + 1ms);
  watch.Sample(kFirstSent + 2s, 0, 100);
  EXPECT_TRUE(watch.Progressed(kFirstSent, stuck));
  watch.Answered(kFirstSent + 2s);
  watch.Sample(kFirstSent + 3s, 0, 200);
  EXPECT_FALSE(watch.Progressed(kFirstSent, stuck));
}

}  // namespace
}  // namespace picket
