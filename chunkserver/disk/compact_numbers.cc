#include "chunkserver/disk/compact_numbers.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "common/base/check.h"

namespace picket::cs {
namespace {

constexpr int kChunkSizeShift = 20;

uint64_t HighHalf(uint64_t id) { return id >> 32U; }
uint64_t LowHalf(uint64_t id) { return id & UINT32_MAX; }

}  // namespace

void NumberWriter::Add(uint64_t number) {
  PICKET_CHECK(count_ < 8 * kMaskBytes);
  const size_t index = count_++;
  if (number == 0) return;
  bytes_[index / 8] = static_cast<char>(static_cast<uint8_t>(bytes_[index / 8]) | (1U << (index % 8)));
  for (; number >= 0x80; number >>= 7U) bytes_[size_++] = static_cast<char>(number | 0x80U);
  bytes_[size_++] = static_cast<char>(number);
}

// A field that usually equals another one is stored as their XOR. IDs and tokens have an epoch in their high half.
void NumberWriter::Add(const Slot& slot) {
  const auto& [sequence, cluster, chunk, inode, version, generation, state, length, durable_length, tail_crc, digest,
               raised_in, instance, attempt, chunk_size, sealed_generation, lineage, epoch, revision, deleted_ns,
               overwritten, tentative, retired_key, retired] = slot;  // a new field must be added here and below
  Add(epoch.number);
  for (const uint64_t id : {chunk.value, inode.value, version.value, generation.value}) {
    Add(HighHalf(id) ^ epoch.number);
    Add(LowHalf(id));
  }
  for (const uint64_t number : {sequence,
                                static_cast<uint64_t>(state),
                                length,
                                durable_length ^ length,
                                uint64_t{tail_crc},
                                uint64_t{digest},
                                raised_in.value,
                                instance.value,
                                HighHalf(attempt.value),
                                LowHalf(attempt.value),
                                std::rotr(chunk_size, kChunkSizeShift),
                                sealed_generation.value ^ generation.value,
                                lineage,
                                epoch.nonce,
                                revision,
                                static_cast<uint64_t>(deleted_ns),
                                uint64_t{overwritten},
                                uint64_t{tentative},
                                retired_key,
                                static_cast<uint64_t>(retired)}) {
    Add(number);
  }
}

NumberReader::NumberReader(const char* bytes) : at_(bytes + NumberWriter::kMaskBytes) {
  for (size_t i = 0; i < NumberWriter::kMaskBytes; ++i) mask_ |= uint64_t{static_cast<uint8_t>(bytes[i])} << (8 * i);
}

uint64_t NumberReader::Next() {
  const bool stored = (mask_ & 1U) != 0;
  mask_ >>= 1U;
  uint64_t number = 0;
  for (unsigned shift = 0; stored; shift += 7) {
    const auto byte = static_cast<uint8_t>(*at_++);
    number |= uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) break;
  }
  return number;
}

Slot NumberReader::NextSlot() {
  const auto next_id = [this](uint64_t usual_high) {
    const uint64_t high = Next() ^ usual_high;
    return (high << 32U) | Next();
  };
  Slot slot;
  slot.epoch.number = static_cast<uint32_t>(Next());
  slot.chunk.value = next_id(slot.epoch.number);
  slot.inode.value = next_id(slot.epoch.number);
  slot.version.value = next_id(slot.epoch.number);
  slot.generation.value = next_id(slot.epoch.number);
  slot.sequence = Next();
  slot.state = static_cast<ReplicaState>(Next());
  slot.length = Next();
  slot.durable_length = Next() ^ slot.length;
  slot.tail_crc = static_cast<uint32_t>(Next());
  slot.digest = static_cast<uint32_t>(Next());
  slot.raised_in.value = Next();
  slot.instance.value = Next();
  slot.attempt.value = next_id(0);
  slot.chunk_size = std::rotl(Next(), kChunkSizeShift);
  slot.sealed_generation.value = Next() ^ slot.generation.value;
  slot.lineage = Next();
  slot.epoch.nonce = Next();
  slot.revision = Next();
  slot.deleted_ns = static_cast<int64_t>(Next());
  slot.overwritten = Next() != 0;
  slot.tentative = Next() != 0;
  slot.retired_key = Next();
  slot.retired = static_cast<Retired>(Next());
  return slot;
}

char* InlineNumbers::Outside() const {
  char* address = nullptr;
  if (outside_) std::memcpy(static_cast<void*>(&address), bytes_.data(), sizeof address);
  return address;
}

void InlineNumbers::Set(const NumberWriter& numbers) {
  const std::string_view bytes = numbers.bytes();
  delete[] Outside();
  outside_ = bytes.size() > bytes_.size();
  char* const to = outside_ ? new char[bytes.size()] : bytes_.data();
  std::ranges::copy(bytes, to);
  if (outside_) std::memcpy(bytes_.data(), static_cast<const void*>(&to), sizeof to);
}

}  // namespace picket::cs
