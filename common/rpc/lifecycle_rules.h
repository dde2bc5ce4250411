// What a bucket's expiry rules mean. The master deletes by these functions, and gateways announce their results. Times
// are seconds since the Unix epoch. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "common/base/error.h"
#include "proto/lifecycle.pb.h"

namespace picket {

inline constexpr int kMaxLifecycleRules = 1000;
inline constexpr int64_t kCalendarDaySeconds = 86'400;
inline constexpr int64_t kLastExpiryDate = 253'402'214'400;  // 9999-12-31

// kInvalidArgument unless all rules can be enforced.
Status CheckLifecycle(const proto::Lifecycle& lifecycle);

struct AgingObject {
  std::string_view key;
  int64_t since_ns = 0;  // its age counts from then
  uint64_t size = 0;
  std::string_view tags = {};  // as in the attribute user.s3.tags
};

struct ExpiryDate {
  int64_t seconds = 0;
  std::string_view rule_id;
};

// The earliest date that an enabled rule gives. As in S3, an age is rounded up to the end of a day.
std::optional<ExpiryDate> ExpiryOfObject(const proto::Lifecycle& lifecycle, const AgingObject& object,
                                         int64_t day_seconds = kCalendarDaySeconds);
std::optional<ExpiryDate> ExpiryOfUpload(const proto::Lifecycle& lifecycle, std::string_view key, int64_t started_ns,
                                         int64_t day_seconds = kCalendarDaySeconds);

// Whether an object whose key begins with `prefix` can expire.
bool MayExpireBelow(const proto::Lifecycle& lifecycle, std::string_view prefix);

}  // namespace picket
