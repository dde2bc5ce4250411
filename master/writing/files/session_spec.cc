// The part of SessionTable that checks what a request asks for.
#include <fmt/format.h>

#include <algorithm>

#include "master/writing/files/session_table.h"

namespace picket {

// Of a limit that is not given: the table's, fitted to the one that is.
proto::SessionLimits SessionTable::LimitsOf(const proto::SessionLimits& asked) const {
  proto::SessionLimits limits = asked;
  if (asked.soft_ms() == 0) {
    limits.set_soft_ms(asked.hard_ms() == 0 ? options_.soft_limit_ms
                                            : std::min(options_.soft_limit_ms, asked.hard_ms()));
  }
  if (asked.hard_ms() == 0) limits.set_hard_ms(std::max(options_.hard_limit_ms, limits.soft_ms()));
  return limits;
}

Status SessionTable::CheckSpec(const Spec& spec) const {
  if (spec.holder == ClientId() || spec.holder == kRecoveryHolder) {
    return Fail(Code::kInvalidArgument, fmt::format("client {} cannot hold a write session", ToString(spec.holder)));
  }
  if (spec.writer_id.size() > kMaxWriterIdBytes) {
    return Fail(Code::kInvalidArgument,
                fmt::format("the writer id has {} bytes; the limit is {}", spec.writer_id.size(), kMaxWriterIdBytes));
  }
  if (spec.lock_delay_ms > kMaxLockDelayMs) {
    return Fail(Code::kInvalidArgument,
                fmt::format("a lock-delay of {} ms is above {} ms", spec.lock_delay_ms, kMaxLockDelayMs));
  }
  if (spec.attachment != 0 && spec.mode != proto::EXCLUSIVE) {
    return Fail(Code::kInvalidArgument, "a session under a mount's attachment cannot be shared");
  }
  return CheckLimits(LimitsOf(spec.limits), "a write session");
}

Status SessionTable::CheckLimits(const proto::SessionLimits& limits, std::string_view whose) {
  if (limits.soft_ms() >= kMinLimitMs && limits.soft_ms() <= limits.hard_ms() && limits.hard_ms() <= kMaxLimitMs)
    return {};
  return Fail(
      Error(Code::kInvalidArgument, fmt::format("{} cannot have a soft limit of {} ms and a hard limit of {} ms", whose,
                                                limits.soft_ms(), limits.hard_ms()))
          .WithNextStep(fmt::format("choose {} ms <= soft limit <= hard limit <= {} ms", kMinLimitMs, kMaxLimitMs)));
}

}  // namespace picket
