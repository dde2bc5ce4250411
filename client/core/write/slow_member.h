// Finds the member of a write pipeline whose link is much slower than the others', from the timings in the responses
// to large packets. A member that is slow because it is busy is not reported, and neither is the writer's own link.
// Pure: the caller passes the time.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "common/env/task.h"
#include "proto/data.pb.h"

namespace picket {

using MemberTimings = google::protobuf::RepeatedPtrField<proto::MemberTiming>;

class SlowMemberDetector {
 public:
  // One judgement covers at least this much.
  static constexpr Nanos kInterval = 2s;
  static constexpr int kPackets = 3;
  // A hop is slow if even its quickest packet took this many times as long as on another hop, and this long.
  static constexpr int kSlowHopFactor = 6;
  static constexpr Nanos kNoticeable = 100ms;
  // A member that serves other clients too, at a fair part of the network's rate, must stay slow for this long.
  static constexpr Nanos kLasting = 8s;

  struct Acknowledgement {
    uint64_t bytes = 0;
    Nanos round_trip{};
    bool primary_is_local = false;
  };
  // Returns the slow member's position in the pipeline. REQUIRES: a timing for each member.
  std::optional<int> Observe(const Acknowledgement& packet, const MemberTimings& timings, Mono now);
  // The same for the packets since the last judgement, when no more follow.
  std::optional<int> AtEnd() const;

 private:
  // A member, and the hop that leads to it.
  struct Member {
    Nanos quickest = Nanos::max();
    Nanos latest{};
    double best_rate = 0;  // bytes per second
    bool local = false;
    uint64_t first_traffic = 0;
    uint64_t traffic = 0;  // since the interval began
  };
  struct Suspicion {
    int member = 0;
    Mono since;
    bool confirmed = false;
  };
  std::optional<Suspicion> Judge(Nanos elapsed) const;

  std::vector<Member> members_;
  Mono begun_;
  Mono latest_;
  int packets_ = 0;
  uint64_t own_bytes_ = 0;
  std::optional<Suspicion> suspicion_;  // from the last judgement
};

}  // namespace picket
