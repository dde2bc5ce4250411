#include "client/cli/engine/sync/rate_limit.h"

#include <algorithm>
#include <cmath>
#include <string>

#include "client/cli/shell/interrupt.h"
#include "common/base/ascii.h"
#include "common/base/number.h"

namespace picket::cli {

std::optional<uint64_t> ParseRate(std::string_view text) {
  constexpr double kMaxRate = 1e18;
  const std::string digits(text.substr(0, text.find_first_not_of("0123456789.")));
  const auto number = ParseNumber<double>(digits);
  if (!number) return std::nullopt;
  std::string unit = Lowered(text.substr(digits.size()));
  if (unit.empty()) unit = "k";
  const size_t power = std::string_view("bkmgtp").find(unit.front());
  const std::string_view rest = std::string_view(unit).substr(1);
  if (power == std::string_view::npos || !(rest.empty() || (power > 0 && (rest == "b" || rest == "ib")))) {
    return std::nullopt;
  }
  const double bytes = *number * std::pow(rest == "b" ? 1000 : 1024, power);
  if (bytes > kMaxRate || (bytes > 0 && bytes < 512)) return std::nullopt;
  return static_cast<uint64_t>(std::llround(bytes / 1024)) * 1024;
}

uint64_t RateLimit::piece_bytes() const {
  constexpr uint64_t kBlockBytes = 64 << 10;  // the unit of checksums: less is not read from a chunkserver
  if (bytes_per_second_ == 0) return 0;
  return std::max<uint64_t>(bytes_per_second_ / 8 / kBlockBytes, 1) * kBlockBytes;
}

void RateLimit::Wait(uint64_t bytes) {
  if (bytes_per_second_ == 0) return;
  // The time that the transfer took counts, but a longer pause earns no burst.
  constexpr std::chrono::milliseconds kMaxCredit(250);
  const std::chrono::duration<double> cost(static_cast<double>(bytes) / static_cast<double>(bytes_per_second_));
  const auto now = std::chrono::steady_clock::now();
  std::unique_lock lock(mutex_);
  paid_until_ = std::max(paid_until_, now - kMaxCredit) + std::chrono::ceil<std::chrono::nanoseconds>(cost);
  const auto pause = std::chrono::floor<std::chrono::milliseconds>(paid_until_ - now);
  lock.unlock();
  const Deferral deferral;
  WaitFor(pause);
}

}  // namespace picket::cli
