// The progress of a transfer: bytes done, rate and time left, drawn five times a second on a terminal
// and not at all elsewhere. Bytes may be added from any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "client/cli/output/diagnostics.h"

namespace picket::cli {

// "name  42%  [=====>      ]  1.2 GiB / 3.0 GiB  512 MiB/s  4 s left": at most `columns` wide.
// total_bytes 0: unknown.
std::string ProgressLine(const std::string& name, uint64_t done_bytes, uint64_t total_bytes, double bytes_per_second,
                         int columns);

// Observes the bytes that cross the network, and may slow them down by blocking.
struct TransferHook {
  std::function<void(uint64_t bytes)> transferred = {};
  uint64_t piece_bytes = 0;  // if not 0, about so much is transferred between two calls
};

class Progress {
 public:
  explicit Progress(Diagnostics& diagnostics, TransferHook hook = {});
  ~Progress();

  void AddTotal(uint64_t bytes) { total_bytes_ += bytes; }
  void AddDone(uint64_t bytes) { done_bytes_ += bytes; }
  // AddDone for bytes that were sent or received.
  void AddTransferred(uint64_t bytes) {
    AddDone(bytes);
    if (hook_.transferred) hook_.transferred(bytes);
  }
  bool is_paced() const { return hook_.piece_bytes != 0; }
  // How many of `wanted` bytes to transfer at once.
  uint64_t Piece(uint64_t wanted) const {
    return is_paced() && hook_.piece_bytes < wanted ? hook_.piece_bytes : wanted;
  }
  // For a tree, whose size becomes known while it is copied: it has at least so much. With several files, their count
  // is shown in place of the name.
  void RaiseTotal(uint64_t files, uint64_t bytes);
  void AddFilesDone(uint64_t files) { done_files_ += files; }
  void SetName(std::string name);

 private:
  void Draw(const std::stop_token& stop);

  Diagnostics& diagnostics_;
  const TransferHook hook_;
  std::atomic<uint64_t> total_bytes_ = 0;
  std::atomic<uint64_t> done_bytes_ = 0;
  std::atomic<uint64_t> done_files_ = 0;
  std::mutex mutex_;
  std::condition_variable_any stopped_;
  std::string name_;
  uint64_t total_files_ = 0;
  std::jthread painter_;  // last: it uses the members above
};

}  // namespace picket::cli
