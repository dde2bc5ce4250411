// One thread waits until another says that it may go on; once. Cheaper than a promise: no memory, and many are woken up
// by one system call. Made by the thread that waits, and may live on its stack.
#pragma once

#include <atomic>
#include <cstdint>
#include <span>

namespace picket::posix {

class Wake {
 public:
  Wake() noexcept;
  // Everything before it is seen after their Waits. Each may be gone before this returns.
  static void Set(std::span<Wake* const> all) noexcept;
  void Wait() noexcept;

 private:
  const uint32_t seat_;  // of its thread
  std::atomic<bool> set_ = false;
};

}  // namespace picket::posix
