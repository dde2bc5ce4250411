// The times at which a group's active master was replaced without having resigned. Each seat passes them on. Pure.
#pragma once

#include <cstdint>

#include "proto/group.pb.h"

namespace picket {

// For the member that takes over from `seat` at `now_ns`.
inline google::protobuf::RepeatedField<int64_t> RecentFailures(const proto::GroupSeat& seat,
                                                               const proto::GroupHead& head, int64_t now_ns) {
  constexpr int kKept = 16;
  google::protobuf::RepeatedField<int64_t> times = seat.failures_ns();
  if (head.state() == proto::GroupHead::HELD && !seat.address().empty()) times.Add(now_ns);
  if (times.size() > kKept) times.erase(times.begin(), times.end() - kKept);
  return times;
}

}  // namespace picket
