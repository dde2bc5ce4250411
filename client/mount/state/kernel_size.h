// What the kernel may take for the size of a file. Pure.
//
// Linux marks every write through a descriptor with O_APPEND as an append, also one that RWF_NOAPPEND has given an
// offset of its own. The offset of a true append is the kernel's size, which another client's writes can outdate. The
// kernel ignores some of the sizes that it is told, so the mount knows only bounds.
#pragma once

#include <algorithm>
#include <cstdint>

namespace picket::mount {

class KernelSize {
 public:
  // The kernel may have learnt of this size.
  void MayBecome(uint64_t size) {
    least_ = std::min(least_, size);
    MayGrowTo(size);
  }
  void MayGrowTo(uint64_t size) { most_ = std::max(most_, size); }
  // A call that makes the file this long has succeeded, so the kernel's size is at least that.
  void HasGrownTo(uint64_t size) { least_ = std::max(least_, size); }
  bool MayBe(uint64_t size) const { return least_ <= size && size <= most_; }

 private:
  uint64_t least_ = UINT64_MAX;
  uint64_t most_ = 0;
};

}  // namespace picket::mount
