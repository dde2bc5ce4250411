// The memory of tasks' frames. Most are larger, and more at a time, than what the C library keeps at hand.
#include "common/env/task.h"

#include <array>
#include <new>

namespace picket {
namespace {

constexpr size_t kStep = 128;  // between two sizes
constexpr size_t kSizes = 64;
// By each thread. Memory that goes round would hide a use after free.
constexpr size_t kKeptBytesMax = __has_feature(address_sanitizer) ? 0 : 1 << 20;

struct Spare {
  Spare* next;
};
// Without a destructor: those of other objects may drop frames at the very end of a thread.
struct Spares {
  std::array<Spare*, kSizes> by_steps{};
  size_t room = 0;  // bytes that may still be kept
};
constinit thread_local Spares spares;

// While it lives, its thread keeps spares.
struct Keeping {
  Keeping() { spares.room = kKeptBytesMax; }
  ~Keeping() {
    for (Spare* spare : std::exchange(spares, {}).by_steps) {
      while (spare != nullptr) ::operator delete(std::exchange(spare, spare->next));
    }
  }
};

size_t Steps(size_t size) { return (size + kStep - 1) / kStep; }

}  // namespace

void* TaskFrame::operator new(size_t size) {
  const size_t steps = Steps(size);
  if (steps >= kSizes || spares.by_steps[steps] == nullptr) {
    thread_local const Keeping keeping;
    return ::operator new(steps * kStep);
  }
  spares.room += steps * kStep;
  return std::exchange(spares.by_steps[steps], spares.by_steps[steps]->next);
}

void TaskFrame::operator delete(void* memory, size_t size) noexcept {
  const size_t steps = Steps(size);
  if (steps >= kSizes || spares.room < steps * kStep) return ::operator delete(memory);
  spares.room -= steps * kStep;
  spares.by_steps[steps] = ::new (memory) Spare{spares.by_steps[steps]};
}

}  // namespace picket
