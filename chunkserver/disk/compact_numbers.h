// Numbers and slots in few bytes, for what a chunkserver keeps in memory of each of millions of replicas. Pure. These
// bytes never reach a disk or the network.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "chunkserver/disk/replica_format.h"

namespace picket::cs {

// Writes up to 48 numbers. A zero takes one bit, and any other number a byte for each seven bits.
class NumberWriter {
 public:
  static constexpr size_t kMaskBytes = 6;

  void Add(uint64_t number);
  // Everything but its cluster.
  void Add(const Slot& slot);
  std::string_view bytes() const { return {bytes_.data(), size_}; }

 private:
  std::array<char, kMaskBytes + (8 * kMaskBytes * 10)> bytes_{};
  size_t size_ = kMaskBytes;
  size_t count_ = 0;
};

// Reads them in the same order.
class NumberReader {
 public:
  explicit NumberReader(const char* bytes);

  uint64_t Next();
  Slot NextSlot();

 private:
  uint64_t mask_ = 0;
  const char* at_;
};

// The bytes of a NumberWriter, without an allocation unless they are unusually many.
class InlineNumbers {
 public:
  InlineNumbers() = default;
  ~InlineNumbers() { delete[] Outside(); }
  InlineNumbers(const InlineNumbers&) = delete;
  InlineNumbers& operator=(const InlineNumbers&) = delete;

  void Set(const NumberWriter& numbers);
  NumberReader Read() const { return NumberReader(outside_ ? Outside() : bytes_.data()); }

 private:
  char* Outside() const;

  std::array<char, 79> bytes_{};  // or their address
  bool outside_ = false;
};

}  // namespace picket::cs
