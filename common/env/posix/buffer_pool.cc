#include "common/env/posix/buffer_pool.h"

#include <sys/mman.h>

#include <cstdlib>
#include <new>

namespace picket::posix {
namespace {

constexpr size_t kPage = 4096;
constexpr size_t kHugePage = 2 << 20;
// From this size on memory is a mapping of its own, which the C library gives to nobody else when it is freed.
// Less is copied as quickly as it is lent.
constexpr size_t kMapped = 512 << 10;

std::byte* NewMemory(size_t size) {
  void* memory = size < kMapped ? std::aligned_alloc(kPage, size)
                                : ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == nullptr || memory == MAP_FAILED) throw std::bad_alloc();
  return static_cast<std::byte*>(memory);
}

void FreeMemory(std::byte* memory, size_t size) {
  if (size < kMapped) return std::free(memory);
  ::munmap(memory, size);
}

// It is one where the system has one to give; parts of it can be freed like any mapping.
std::byte* NewHugePage() {
  std::byte* const around = NewMemory(2 * kHugePage);
  const size_t before = kHugePage - reinterpret_cast<uintptr_t>(around) % kHugePage;
  std::byte* const page = around + before;
  ::munmap(around, before);
  if (before < kHugePage) ::munmap(page + kHugePage, kHugePage - before);
  ::madvise(page, kHugePage, MADV_HUGEPAGE);
  return page;
}

}  // namespace

struct BufferPool::Deleter {
  void operator()(std::byte* memory) const {
    forfeited ? FreeMemory(memory, kSmallest << index) : pool->GiveBack(memory, index);
  }
  std::shared_ptr<BufferPool> pool;
  size_t index;
  bool forfeited = false;
};

bool BufferPool::Loan::Possible(const Buffer& buffer) {
  return buffer.size() >= kMapped && std::get_deleter<Deleter>(buffer.memory()) != nullptr;
}

BufferPool::Loan::~Loan() {
  if (!buffer_.empty()) std::get_deleter<Deleter>(buffer_.memory())->forfeited = true;
}

BufferPool::~BufferPool() {
  for (size_t index = 0; index < kClasses; ++index) {
    for (std::byte* memory : free_[index]) FreeMemory(memory, kSmallest << index);
  }
}

Buffer BufferPool::Allocate(size_t size) {
  if (size <= kSmallest / 2 || size > kLargest) return Buffer::Allocate(size);
  const size_t capacity = std::max(std::bit_ceil(size), kSmallest);
  const size_t index = std::countr_zero(capacity) - std::countr_zero(kSmallest);
  return Buffer(std::shared_ptr<std::byte[]>(Take(index), Deleter{shared_from_this(), index}), 0, size);
}

size_t BufferPool::kept_bytes() const {
  const std::lock_guard lock(mutex_);
  return kept_bytes_;
}

std::byte* BufferPool::Take(size_t index) {
  {
    const std::lock_guard lock(mutex_);
    auto& list = free_[index];
    if (list.empty() && index == kClasses - 1 && huge_pages_ < kHugePagesMax && kept_bytes_ + kLargest <= kept_bytes_max_) {
      ++huge_pages_;
      static_assert(kHugePage == 2 * kLargest);
      std::byte* const page = NewHugePage();
      list = {page + kLargest, page};
      kept_bytes_ += kHugePage;
    }
    if (!list.empty()) {
      std::byte* memory = list.back();  // the one used last is still in the CPU's cache
      list.pop_back();
      kept_bytes_ -= kSmallest << index;
      return memory;
    }
  }
  return NewMemory(kSmallest << index);
}

void BufferPool::GiveBack(std::byte* memory, size_t index) {
  {
    const std::lock_guard lock(mutex_);
    if (kept_bytes_ + (kSmallest << index) <= kept_bytes_max_) {
      free_[index].push_back(memory);
      kept_bytes_ += kSmallest << index;
      return;
    }
  }
  FreeMemory(memory, kSmallest << index);
}

}  // namespace picket::posix
