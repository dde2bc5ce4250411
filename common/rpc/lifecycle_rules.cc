#include "common/rpc/lifecycle_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <set>

#include "common/base/object_names.h"

namespace picket {
namespace {

// Empty if the rule is valid.
std::string_view FaultOfRule(const proto::LifecycleRule& rule) {
  if (!rule.GetReflection()->GetUnknownFields(rule).empty()) return "has a part that needs a newer master";
  const auto characters = std::ranges::count_if(rule.id(), [](unsigned char c) { return (c & 0xc0) != 0x80; });
  if (characters == 0 || characters > 255) return "needs an ID of 1 to 255 characters";
  if (rule.prefix().size() > kMaxObjectKeyBytes) return "has a prefix that is longer than any key";
  if (rule.expiration_case() == proto::LifecycleRule::EXPIRATION_NOT_SET && !rule.has_upload_days() &&
      !rule.has_noncurrent_days() && !rule.has_noncurrent_versions())
    return "has no action";
  if ((rule.has_days() && rule.days() == 0) || (rule.has_upload_days() && rule.upload_days() == 0) ||
      (rule.has_noncurrent_days() && rule.noncurrent_days() == 0))
    return "needs a positive number of days";
  if (rule.date() < 0 || rule.date() > kLastExpiryDate || rule.date() % kCalendarDaySeconds != 0)
    return "needs a date at midnight UTC, in the years 1970 to 9999";
  if (rule.has_smaller_than() && rule.smaller_than() <= rule.larger_than()) return "has an empty range of sizes";
  if (rule.has_upload_days() && (!rule.tags().empty() || rule.has_larger_than() || rule.has_smaller_than()))
    return "cannot select unfinished uploads by tag or size";
  return {};
}

bool ExpiresObjects(const proto::LifecycleRule& rule) { return rule.enabled() && (rule.has_days() || rule.has_date()); }

bool Selects(const proto::LifecycleRule& rule, const AgingObject& object) {
  const auto has_tag = [&object](std::string_view wanted) {
    return std::ranges::any_of(std::views::split(object.tags, '&'),
                               [wanted](const auto& tag) { return std::ranges::equal(tag, wanted); });
  };
  return object.key.starts_with(rule.prefix()) && (!rule.has_larger_than() || object.size > rule.larger_than()) &&
         (!rule.has_smaller_than() || object.size < rule.smaller_than()) && std::ranges::all_of(rule.tags(), has_tag);
}

int64_t MidnightAfter(int64_t since_ns, uint32_t days, int64_t day_seconds) {
  return (since_ns / 1'000'000'000 / day_seconds + 1 + days) * day_seconds;
}

void KeepEarlier(ExpiryDate date, std::optional<ExpiryDate>* earliest) {
  if (!*earliest || date.seconds < (*earliest)->seconds) *earliest = date;
}

}  // namespace

Status CheckLifecycle(const proto::Lifecycle& lifecycle) {
  if (lifecycle.rules().empty() || lifecycle.rules_size() > kMaxLifecycleRules) {
    return Fail(Code::kInvalidArgument,
                fmt::format("a lifecycle configuration needs 1 to {} rules", kMaxLifecycleRules));
  }
  std::set<std::string_view> ids;
  for (int number = 1; const proto::LifecycleRule& rule : lifecycle.rules()) {
    const std::string_view fault = ids.insert(rule.id()).second ? FaultOfRule(rule) : "has the ID of an earlier rule";
    if (!fault.empty()) return Fail(Code::kInvalidArgument, fmt::format("lifecycle rule {} {}", number, fault));
    ++number;
  }
  return {};
}

std::optional<ExpiryDate> ExpiryOfObject(const proto::Lifecycle& lifecycle, const AgingObject& object,
                                         int64_t day_seconds) {
  std::optional<ExpiryDate> earliest;
  for (const proto::LifecycleRule& rule : lifecycle.rules()) {
    if (!ExpiresObjects(rule) || !Selects(rule, object)) continue;
    const int64_t date = rule.has_date() ? rule.date() : MidnightAfter(object.since_ns, rule.days(), day_seconds);
    KeepEarlier({date, rule.id()}, &earliest);
  }
  return earliest;
}

std::optional<ExpiryDate> ExpiryOfUpload(const proto::Lifecycle& lifecycle, std::string_view key, int64_t started_ns,
                                         int64_t day_seconds) {
  std::optional<ExpiryDate> earliest;
  for (const proto::LifecycleRule& rule : lifecycle.rules()) {
    if (rule.enabled() && rule.has_upload_days() && key.starts_with(rule.prefix()))
      KeepEarlier({MidnightAfter(started_ns, rule.upload_days(), day_seconds), rule.id()}, &earliest);
  }
  return earliest;
}

bool MayExpireBelow(const proto::Lifecycle& lifecycle, std::string_view prefix) {
  return std::ranges::any_of(lifecycle.rules(), [prefix](const proto::LifecycleRule& rule) {
    return ExpiresObjects(rule) && (prefix.starts_with(rule.prefix()) || rule.prefix().starts_with(prefix));
  });
}

}  // namespace picket
