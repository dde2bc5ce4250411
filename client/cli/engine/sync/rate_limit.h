// --bwlimit: one limit for the bytes of all workers. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string_view>

namespace picket::cli {

// Bytes per second, as rsync reads them: a number alone is KiB, "1.5M" and "1.5MiB" are powers of 1024, and "1.5MB" of
// 1000. Rounded to KiB. 0 means no limit. nullopt: it is no rate, or less than 512 bytes.
std::optional<uint64_t> ParseRate(std::string_view text);

class RateLimit {
 public:
  explicit RateLimit(uint64_t bytes_per_second) : bytes_per_second_(bytes_per_second) {}

  // How much a worker should transfer between two calls of Wait; 0 without a limit.
  uint64_t piece_bytes() const;
  // Blocks until the bytes that were just transferred are within the limit, or a signal has come.
  void Wait(uint64_t bytes);

 private:
  const uint64_t bytes_per_second_;
  std::mutex mutex_;
  std::chrono::steady_clock::time_point paid_until_ = std::chrono::steady_clock::now();
};

}  // namespace picket::cli
