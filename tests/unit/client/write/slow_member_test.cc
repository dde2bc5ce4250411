#include "client/core/write/slow_member.h"

#include <gtest/gtest.h>

#include <array>

namespace picket {
namespace {

// Packets of 1 MiB that take `hop_ms` on the way to each member, which also carries `other_mib` for each packet.
std::optional<int> SlowMemberOf(std::array<uint32_t, 3> hop_ms, std::array<uint64_t, 3> other_mib = {},
                                bool primary_is_local = false, uint64_t packets = 100) {
  SlowMemberDetector detector;
  Mono now;
  for (uint64_t packet = 0; packet < packets; ++packet) {
    now += std::ranges::max(hop_ms) * 1ms;
    proto::WritePacketResponse response;
    uint32_t round_trip_us = 0;
    for (int member = 2; member >= 0; --member) {
      proto::MemberTiming* const timing = response.add_members();
      timing->set_forward_us(round_trip_us);
      timing->set_held_us(round_trip_us + 500);
      timing->set_traffic_bytes((packet * (1 + other_mib[member])) << 20);
      round_trip_us = timing->held_us() + hop_ms[member] * 1000;
    }
    if (const auto slow = detector.Observe({1 << 20, round_trip_us * 1us, primary_is_local}, response.members(), now))
      return slow;
  }
  return std::nullopt;
}

TEST(SlowMember, IsFoundAtEveryPosition) {
  EXPECT_EQ(SlowMemberOf({1700, 1700, 84}), 0);
  EXPECT_EQ(SlowMemberOf({84, 1700, 1700}), 1);
  EXPECT_EQ(SlowMemberOf({84, 84, 1700}), 2);
  EXPECT_EQ(SlowMemberOf({9, 170, 170}), 1);
  EXPECT_EQ(SlowMemberOf({1, 1700, 84}, {}, true), 0);
}

TEST(SlowMember, ThatServesOthersTooMustStaySlow) {
  EXPECT_EQ(SlowMemberOf({84, 84, 1200}, {0, 0, 2}, false, 6), std::nullopt);
  EXPECT_EQ(SlowMemberOf({84, 84, 1200}, {0, 0, 2}, false, 9), 2);
  EXPECT_EQ(SlowMemberOf({84, 84, 700}, {}, false, 4), 2);
}

TEST(SlowMember, IsNotConfusedWithOtherCauses) {
  EXPECT_EQ(SlowMemberOf({4200, 84, 84}), std::nullopt) << "the writer's own link";
  EXPECT_EQ(SlowMemberOf({1700, 1700, 1700}), std::nullopt) << "a slow network";
  EXPECT_EQ(SlowMemberOf({1, 1700, 1700}, {}, true), std::nullopt) << "the same, seen from the primary's machine";
  EXPECT_EQ(SlowMemberOf({84, 84, 1700}, {0, 0, 19}), std::nullopt) << "a busy receiver";
  EXPECT_EQ(SlowMemberOf({84, 84, 1700}, {0, 19, 0}), std::nullopt) << "a busy sender";
}

}  // namespace
}  // namespace picket
