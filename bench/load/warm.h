// Memory that this machine has at hand. A virtual machine's host takes free memory back within seconds, and the first
// touch of each page then costs up to ten times the copy into it. That price is the host's mood, not the store's, and
// differs from minute to minute: so it is paid before the measuring begins, for baselines and store alike.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>

#include "common/env/posix/fd.h"

namespace picket::bench {

// Holds so many bytes of memory in the page cache, and gives them back piece by piece while others fill theirs.
class WarmMemory {
 public:
  // In a nameless file under `directory`; where the file system has none, it holds nothing.
  WarmMemory(const std::string& directory, uint64_t bytes);
  // The pages are the next ones that the kernel gives out. Any thread.
  void Release(uint64_t bytes);
  // CPU that Release took: no part of what is measured.
  double cpu_s() const { return cpu_s_; }

 private:
  // Given back in advance: what is under way to the disk of a store.
  static constexpr uint64_t kAhead = 64 << 20;

  const posix::UniqueFd file_;
  std::mutex mutex_;  // of what follows
  uint64_t held_ = 0;
  double cpu_s_ = 0;
};

}  // namespace picket::bench
