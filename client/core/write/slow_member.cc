#include "client/core/write/slow_member.h"

#include <algorithm>

namespace picket {
namespace {

double BytesPerSecond(uint64_t bytes, Nanos time) {
  return static_cast<double>(bytes) / std::chrono::duration<double>(time).count();
}

}  // namespace

std::optional<int> SlowMemberDetector::Observe(const Acknowledgement& packet,
                                               const proto::WritePacketResponse& response, Mono now) {
  const bool first = packets_++ == 0;
  if (first) {
    members_.assign(response.members_size(), {});
    begun_ = now;
  }
  latest_ = now;
  Nanos round_trip = packet.round_trip;
  bool local = packet.primary_is_local;
  auto timing = response.members().rbegin();
  for (Member& member : members_) {
    if (const Nanos hop = round_trip - timing->held_us() * 1us; hop > 0ns) {
      member.quickest = std::min(member.quickest, hop);
      member.best_rate = std::max(member.best_rate, BytesPerSecond(packet.bytes, hop));
      member.latest = hop;
      member.local = local;
    }
    if (first) member.first_traffic = timing->traffic_bytes();
    member.traffic = timing->traffic_bytes() - member.first_traffic;
    round_trip = timing->forward_us() * 1us;
    local = timing->next_is_local();
    ++timing;
  }
  if (packets_ < kPackets || now - begun_ < kInterval) return std::nullopt;
  packets_ = 0;
  return Judge(now - begun_);
}

std::optional<int> SlowMemberDetector::Judge(Nanos elapsed) const {
  double link_rate = 0;  // what the network has been shown to carry
  for (const Member& member : members_) {
    if (member.best_rate == 0) return std::nullopt;
    if (!member.local) link_rate = std::max(link_rate, member.best_rate);
  }
  const auto slow = [&](int hop) {
    return members_[hop].quickest >= kNoticeable && members_[hop].best_rate * kMuchSlower <= link_rate;
  };
  const auto utilisation = [&](int member) { return BytesPerSecond(members_[member].traffic, elapsed) / link_rate; };
  for (int hop = 1; hop < std::ssize(members_); ++hop) {
    if (!slow(hop)) continue;
    // A slow link delays the hop to its server and the hop from it.
    const bool next_is_slow = hop + 1 < std::ssize(members_) && slow(hop + 1);
    // The first packets may have passed the hop before just ahead of the slowdown.
    const bool previous_is_slow = slow(hop - 1) || 2 * members_[hop - 1].latest >= members_[hop].quickest;
    const bool sender = !next_is_slow && (previous_is_slow || members_[hop - 1].local);
    const int suspect = sender ? hop - 1 : hop;
    const int other_end = sender ? hop : hop - 1;
    const bool busy = utilisation(suspect) > 0.25 || utilisation(other_end) > 0.5;
    return busy ? std::nullopt : std::optional(suspect);
  }
  return std::nullopt;
}

}  // namespace picket
