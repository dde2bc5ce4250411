#include "master/options/group_options.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/obs/units.h"

namespace picket {

void FitRenewDeadline(GroupOptions* o) { o->renew_deadline = std::max(o->renew_deadline, o->lease_duration * 3 / 4); }

Status CheckGroupTimes(const GroupOptions& o) {
  if (o.renew_deadline * 5 > o.lease_duration * 4) {
    return Fail(Code::kInvalidArgument,
                fmt::format("renew_deadline ({}) must be at most 0.8 of lease_duration ({}), because clocks differ in "
                            "rate; lower renew_deadline or raise lease_duration",
                            FormatDuration(o.renew_deadline), FormatDuration(o.lease_duration)));
  }
  if (o.retry_period * 2 > o.renew_deadline) {
    return Fail(
        Code::kInvalidArgument,
        fmt::format("retry_period ({}) must be at most half of renew_deadline ({}); lower retry_period or raise "
                    "renew_deadline",
                    FormatDuration(o.retry_period), FormatDuration(o.renew_deadline)));
  }
  return {};
}

}  // namespace picket
