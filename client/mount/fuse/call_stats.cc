#include "client/mount/fuse/call_stats.h"

#include <cerrno>
#include <cstring>

#include "client/core/lock_advice.h"
#include "client/mount/types.h"
#include "common/obs/log.h"

namespace picket::fuse {
namespace {

std::string ErrnoName(int error_number) {
  const char* name = strerrorname_np(error_number);
  return name != nullptr ? name : std::to_string(error_number);
}

bool IsAboutGuard(const Error& error) {
  using enum ErrorDetail;
  return error.detail == kGuarded || error.detail == kUnboundWriter || error.detail == kCrossesGuard ||
         error.detail == kPinnedByGuard || error.detail == kTokenRequired || error.code == Code::kStaleLock;
}

bool NeedsExplanation(std::string_view operation, int error_number, const Error& error) {
  if (IsAboutGuard(error)) return true;
  if (error.detail == ErrorDetail::kNameMoved) return false;
  // The kernel repeats the walk of a path that got ESTALE, and the program sees nothing of it.
  if (error_number == ESTALE) return operation != "open" && operation != "opendir" && operation != "lookup";
  return error_number == EIO || error_number == EBUSY || error_number == ENOSPC || error_number == EDQUOT;
}

}  // namespace

void CallStats::Ended(std::string_view operation, Nanos took) {
  --in_flight_;
  durations_[operation].Add(took);
}

void CallStats::AnsweredAtOnce(std::string_view operation, Mono began, int error_number) {
  durations_[operation].Add(env_.Now() - began);
  if (error_number != 0) ++failures_[error_number];
}

void CallStats::Failed(std::string_view operation, int error_number, const Error& error) {
  ++failures_[error_number];
  if (env_.Now() >= minute_ends_) {
    minute_ends_ = env_.Now() + 1min;
    warnings_ = 0;
  }
  const bool warn = NeedsExplanation(operation, error_number, error) && ++warnings_ <= kMaxWarningsPerMinute;
  const LogLevel level = warn ? LogLevel::kWarning : LogLevel::kDebug;
  if (!env_.LogEnabled(level)) return;
  std::string cause = mount::RefusalOf(error) != 0 ? error.message : error.ToString();
  if (LockWouldHelp(error)) {
    cause += "; on a mount, use 'picket lock --mount DIRECTORY', or flock the lock file before opening files";
  }
  env_.Log(level, fmt::format("{} failed with {}: {}", operation, ErrnoName(error_number), cause));
}

void CallStats::Measure(MetricsPage* page) const {
  page->Gauge("picket_mount_requests_in_flight", "Requests of the kernel that have no reply yet.",
              static_cast<double>(in_flight_));
  for (const auto& [operation, durations] : durations_) {
    page->Histogram("picket_mount_request_seconds", "Requests of the kernel, until their reply.", durations,
                    {{"operation", std::string(operation)}});
  }
  for (const auto& [error_number, count] : failures_) {
    page->Counter("picket_mount_errors_total", "Requests that failed.", static_cast<double>(count),
                  {{"errno", ErrnoName(error_number)}});
  }
}

}  // namespace picket::fuse
