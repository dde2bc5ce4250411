#include "chunkserver/disk/replica_format.h"

#include <bit>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/env/zeros.h"

namespace picket::cs {
namespace {

constexpr uint64_t kSlotMagic = 0x31544c53544b4350;      // "PCKTSLT1"
constexpr uint64_t kProgressMagic = 0x31475250544b4350;  // "PCKTPRG1"
constexpr size_t kSlotCrcOffset = kSlotSize - 4;

// Reads fixed-width fields one after the other.
class Cursor {
 public:
  explicit Cursor(std::string_view bytes) : at_(bytes.data()) {}
  template <class T>
  T Take() {
    const T v = LoadFixed<T>(at_);
    at_ += sizeof(T);
    return v;
  }
  std::string_view Bytes(size_t n) {
    std::string_view v(at_, n);
    at_ += n;
    return v;
  }

 private:
  const char* at_;
};

// The one bit of a slot whose flip explains its wrong checksum, if there is one. A CRC is linear, so the difference
// between the stored and the computed value depends only on the bit's distance from the end.
std::optional<size_t> FlippedBit(std::string_view slot) {
  constexpr uint32_t kReflectedPolynomial = 0x82f63b78;
  const uint32_t difference =
      Crc32c(slot.substr(0, kSlotCrcOffset)) ^ LoadFixed<uint32_t>(slot.data() + kSlotCrcOffset);
  if (std::has_single_bit(difference)) return kSlotCrcOffset * 8 + static_cast<size_t>(std::countr_zero(difference));
  uint32_t of_bit = 1;
  for (size_t bit = kSlotCrcOffset * 8; bit-- > 0;) {
    of_bit = (of_bit >> 1) ^ ((of_bit & 1) != 0 ? kReflectedPolynomial : 0);
    if (of_bit == difference) return bit;
  }
  return std::nullopt;
}

// The slot that counts when `valid` decodes and the `other` one does not.
Slot BesideInvalidSlot(Slot valid, std::string_view other, std::string* damage) {
  if (other.size() < kSlotSize) {
    *damage = "the file is cut short";
    return valid;
  }
  if (IsAllZeros(other)) return valid;
  *damage = "one slot does not match its checksum (a torn write, or corruption); the other is used";
  const auto bit = FlippedBit(other);
  if (!bit || PICKET_MUTANT(slot_bit_flip)) return valid;
  std::string bytes(other);
  bytes[*bit / 8] = static_cast<char>(bytes[*bit / 8] ^ (1 << (*bit % 8)));
  auto corrected = DecodeSlot(bytes);
  if (!corrected) return valid;
  const bool newest = corrected->sequence > valid.sequence;
  *damage = std::string("a bit of the ") + (newest ? "newest" : "older") + " slot is flipped";
  if (!newest) return valid;
  // About one torn write in two million looks like a flipped bit in a field, so such a slot serves no data.
  if (*bit / 8 < kSlotFieldBytes && corrected->state != ReplicaState::kTombstone) {
    corrected->state = ReplicaState::kCorrupt;
  }
  return *std::move(corrected);
}

}  // namespace

std::string_view StateName(ReplicaState state) {
  switch (state) {
    case ReplicaState::kNone:
      return "none";
    case ReplicaState::kCreating:
      return "creating";
    case ReplicaState::kOpen:
      return "open";
    case ReplicaState::kRecovering:
      return "recovering";
    case ReplicaState::kSealed:
      return "sealed";
    case ReplicaState::kCorrupt:
      return "corrupt";
    case ReplicaState::kTombstone:
      return "tombstone";
  }
  return "unknown";
}

std::string EncodeSlotFields(const Slot& s) {
  PICKET_CHECK(s.cluster.size() <= kMaxClusterName);
  std::string out;
  out.reserve(kSlotFieldBytes);
  PutFixed(&out, kSlotMagic);
  PutFixed(&out, kReplicaFormat);
  PutFixed(&out, static_cast<uint32_t>(s.state));
  PutFixed(&out, s.sequence);
  out += s.cluster;
  out.append(kMaxClusterName - s.cluster.size(), '\0');
  for (uint64_t v : {s.chunk.value, s.inode.value, s.version.value, s.generation.value, s.length, s.durable_length}) {
    PutFixed(&out, v);
  }
  PutFixed(&out, s.tail_crc);
  PutFixed(&out, s.digest);
  for (uint64_t v :
       {s.raised_in.value, s.instance.value, s.attempt.value, s.chunk_size, s.sealed_generation.value, s.lineage,
        uint64_t{s.epoch.number}, s.epoch.nonce, s.revision, static_cast<uint64_t>(s.deleted_ns),
        uint64_t{s.overwritten}, s.retired_key, static_cast<uint64_t>(s.retired), uint64_t{s.tentative}}) {
    PutFixed(&out, v);
  }
  return out;
}

std::string EncodeSlot(const Slot& s) {
  std::string out = EncodeSlotFields(s);
  out.reserve(kSlotSize);
  out.resize(kSlotCrcOffset);
  PutFixed(&out, Crc32c(out));
  return out;
}

Result<Slot> DecodeSlot(std::string_view bytes) {
  if (bytes.size() < kSlotSize) return Fail(Code::kCorrupt, "the slot is cut short");
  bytes = bytes.substr(0, kSlotSize);
  if (LoadFixed<uint64_t>(bytes.data()) != kSlotMagic) return Fail(Code::kCorrupt, "not a replica slot");
  if (Crc32c(bytes.substr(0, kSlotCrcOffset)) != LoadFixed<uint32_t>(bytes.data() + kSlotCrcOffset)) {
    return Fail(Code::kCorrupt, "the slot does not match its checksum");
  }
  return DecodeSlotFields(bytes);
}

Result<Slot> DecodeSlotFields(std::string_view bytes) {
  Cursor in(bytes);
  if (in.Take<uint64_t>() != kSlotMagic) return Fail(Code::kCorrupt, "not a replica slot");
  const auto format = in.Take<uint32_t>();
  if (format > kReplicaFormat) {
    return Fail(Code::kUnsupported, "replica format " + std::to_string(format) + " is newer than this software");
  }
  Slot s;
  const auto state = in.Take<uint32_t>();
  if (state == 0 || state > static_cast<uint32_t>(ReplicaState::kTombstone)) {
    return Fail(Code::kCorrupt, "the slot has an unknown state");
  }
  s.state = static_cast<ReplicaState>(state);
  s.sequence = in.Take<uint64_t>();
  const std::string_view cluster = in.Bytes(kMaxClusterName);
  s.cluster = cluster.substr(0, cluster.find_last_not_of('\0') + 1);
  s.chunk.value = in.Take<uint64_t>();
  s.inode.value = in.Take<uint64_t>();
  s.version.value = in.Take<uint64_t>();
  s.generation.value = in.Take<uint64_t>();
  s.length = in.Take<uint64_t>();
  s.durable_length = in.Take<uint64_t>();
  s.tail_crc = in.Take<uint32_t>();
  s.digest = in.Take<uint32_t>();
  s.raised_in.value = in.Take<uint64_t>();
  s.instance.value = in.Take<uint64_t>();
  s.attempt.value = in.Take<uint64_t>();
  s.chunk_size = in.Take<uint64_t>();
  s.sealed_generation.value = in.Take<uint64_t>();
  s.lineage = in.Take<uint64_t>();
  s.epoch.number = static_cast<uint32_t>(in.Take<uint64_t>());
  s.epoch.nonce = in.Take<uint64_t>();
  s.revision = in.Take<uint64_t>();
  s.deleted_ns = in.Take<int64_t>();
  s.overwritten = in.Take<uint64_t>() != 0;
  s.retired_key = in.Take<uint64_t>();
  s.retired = static_cast<Retired>(std::min<uint64_t>(in.Take<uint64_t>(), static_cast<uint64_t>(Retired::kUnfinished)));
  s.tentative = in.Take<uint64_t>() != 0;
  if (!ValidChunkSize(s.chunk_size) || s.length > s.chunk_size || s.durable_length > s.length) {
    return Fail(Code::kCorrupt, "the slot's lengths contradict each other");
  }
  return s;
}

Result<std::optional<Slot>> NewestSlot(std::string_view both, std::string* damage) {
  if (IsAllZeros(both)) return std::optional<Slot>();
  const std::string_view first = both.substr(0, kSlotSize);
  const std::string_view second = both.substr(first.size(), kSlotSize);
  auto a = DecodeSlot(first);
  auto b = DecodeSlot(second);
  std::string ignored;
  if (damage == nullptr) damage = &ignored;
  if (a && b) return std::optional<Slot>(a->sequence > b->sequence ? *std::move(a) : *std::move(b));
  if (a) return std::optional<Slot>(BesideInvalidSlot(*std::move(a), second, damage));
  if (b) return std::optional<Slot>(BesideInvalidSlot(*std::move(b), first, damage));
  return Fail(b.error().code == Code::kUnsupported ? std::move(b).error() : std::move(a).error());
}

std::string EncodeProgress(const Progress& p) {
  std::string out;
  PutFixed(&out, kProgressMagic);
  PutFixed(&out, p.lineage);
  PutFixed(&out, p.length);
  PutFixed(&out, p.tail_crc);
  PutFixed(&out, Crc32c(out));
  return out;
}

std::optional<Progress> DecodeProgress(std::string_view bytes) {
  if (bytes.size() < kProgressSize) return std::nullopt;
  bytes = bytes.substr(0, kProgressSize);
  Cursor in(bytes);
  if (in.Take<uint64_t>() != kProgressMagic) return std::nullopt;
  if (Crc32c(bytes.substr(0, kProgressSize - 4)) != LoadFixed<uint32_t>(bytes.data() + kProgressSize - 4)) {
    return std::nullopt;
  }
  Progress p;
  p.lineage = in.Take<uint64_t>();
  p.length = in.Take<uint64_t>();
  p.tail_crc = in.Take<uint32_t>();
  return p;
}

}  // namespace picket::cs
