#include "client/core/write/slow_member.h"

#include <algorithm>

namespace picket {
namespace {

double BytesPerSecond(uint64_t bytes, Nanos time) {
  return static_cast<double>(bytes) / std::chrono::duration<double>(time).count();
}

}  // namespace

std::optional<int> SlowMemberDetector::Observe(const Acknowledgement& packet, const MemberTimings& timings, Mono now) {
  const bool first = packets_++ == 0;
  if (first) {
    members_.assign(timings.size(), {});
    begun_ = now;
    own_bytes_ = 0;
  }
  own_bytes_ += packet.bytes;
  latest_ = now;
  Nanos round_trip = packet.round_trip;
  bool local = packet.primary_is_local;
  auto timing = timings.rbegin();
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
  suspicion_ = Judge(now - begun_);
  return suspicion_ && suspicion_->confirmed ? std::optional(suspicion_->member) : std::nullopt;
}

std::optional<int> SlowMemberDetector::AtEnd() const {
  if (packets_ <= 1 || latest_ - begun_ < kInterval / 4) return std::nullopt;
  const auto last = Judge(latest_ - begun_);
  return last && last->confirmed ? std::optional(last->member) : std::nullopt;
}

auto SlowMemberDetector::Judge(Nanos elapsed) const -> std::optional<Suspicion> {
  double link_rate = 0;  // what the network has been shown to carry
  for (const Member& member : members_) {
    if (member.best_rate == 0) return std::nullopt;
    if (!member.local) link_rate = std::max(link_rate, member.best_rate);
  }
  const auto slow = [&](int hop) {
    return members_[hop].quickest >= kNoticeable && members_[hop].best_rate * kSlowHopFactor <= link_rate;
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
    if (busy) return std::nullopt;
    const Mono since = suspicion_ && suspicion_->member == suspect ? suspicion_->since : begun_;
    const bool evident = members_[suspect].traffic <= own_bytes_ || utilisation(suspect) < 0.1;
    return Suspicion{suspect, since, evident || latest_ - since >= kLasting};
  }
  return std::nullopt;
}

}  // namespace picket
