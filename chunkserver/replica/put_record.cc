#include "chunkserver/replica/put_record.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <optional>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket::cs {
namespace {

constexpr uint64_t kPutMagic = 0x31545550544b4350;  // "PCKTPUT1"
constexpr size_t kHeadSize = 48;
constexpr size_t kHeadCrc = kHeadSize - 4;
constexpr size_t kSlotFields = 256;  // bytes of a slot that say something
static_assert(kHeadSize + kSlotFields < kPutAlign);

struct Head {
  PutRecord record;
  size_t size = 0;  // up to the data
};

std::optional<Head> DecodeHead(std::string_view bytes, uint64_t log, uint64_t at) {
  if (bytes.size() < kHeadSize || LoadFixed<uint64_t>(bytes.data()) != kPutMagic) return std::nullopt;
  if (LoadFixed<uint64_t>(bytes.data() + 8) != log || LoadFixed<uint64_t>(bytes.data() + 16) != at) return std::nullopt;
  Head head;
  head.record.durable = LoadFixed<uint64_t>(bytes.data() + 24);
  const auto slot_size = LoadFixed<uint32_t>(bytes.data() + 32);
  head.record.size = LoadFixed<uint32_t>(bytes.data() + 36);
  head.record.crc = LoadFixed<uint32_t>(bytes.data() + 40);
  if (slot_size > kSlotSize - 4 || slot_size > bytes.size() - kHeadSize) return std::nullopt;
  if (head.record.size == 0 || head.record.size > kMaxPutData || head.record.durable > at) return std::nullopt;
  const std::string_view slot = bytes.substr(kHeadSize, slot_size);
  if (Crc32c(slot, Crc32c(bytes.substr(0, kHeadCrc))) != LoadFixed<uint32_t>(bytes.data() + kHeadCrc)) {
    return std::nullopt;
  }
  std::string whole(slot);
  whole.resize(kSlotSize - 4);
  PutFixed(&whole, Crc32c(whole));
  auto decoded = DecodeSlot(whole);
  if (!decoded || !MayBeLogged(decoded->state) || decoded->length != head.record.size) return std::nullopt;
  head.record.slot = *std::move(decoded);
  head.size = kHeadSize + slot_size;
  return head;
}

}  // namespace

std::string EncodePut(const PutRecord& record, uint64_t log, uint64_t at) {
  PICKET_CHECK(record.size > 0 && record.size <= kMaxPutData && at % kPutAlign == 0);
  // Without its checksum and the zeros before it, which are most of it.
  std::string slot = EncodeSlot(record.slot);
  static constexpr std::array<char, kSlotSize - 4 - kSlotFields> kZeros{};
  PICKET_CHECK(std::memcmp(slot.data() + kSlotFields, kZeros.data(), kZeros.size()) == 0);
  slot.resize(kSlotFields);
  std::string out;
  out.reserve(kHeadSize + slot.size());
  PutFixed(&out, kPutMagic);
  PutFixed(&out, log);
  PutFixed(&out, at);
  PutFixed(&out, record.durable);
  PutFixed(&out, static_cast<uint32_t>(slot.size()));
  PutFixed(&out, record.size);
  PutFixed(&out, record.crc);
  PutFixed(&out, Crc32c(slot, Crc32c(out)));
  out += slot;
  return out;
}

std::optional<std::string> WithSlot(std::string_view bytes, const Slot& slot) {
  if (bytes.size() < kHeadSize) return std::nullopt;
  const auto log = LoadFixed<uint64_t>(bytes.data() + 8);
  const auto at = LoadFixed<uint64_t>(bytes.data() + 16);
  auto head = DecodeHead(bytes, log, at);
  if (!head) return std::nullopt;
  head->record.slot = slot;
  std::string out = EncodePut(head->record, log, at);
  if (out.size() != head->size) return std::nullopt;
  return out;
}

PutScan ScanPuts(std::string_view bytes, uint64_t log) {
  PutScan scan;
  uint64_t durable = 0;
  std::vector<uint64_t> broken;
  for (uint64_t at = 0; at < bytes.size();) {
    auto head = DecodeHead(bytes.substr(at), log, at);
    if (!head) {
      broken.push_back(at);
      at += kPutAlign;
      continue;
    }
    const std::string_view data = bytes.substr(std::min(at + head->size, bytes.size()), head->record.size);
    const bool deleted = head->record.slot.state == ReplicaState::kTombstone;  // whatever has become of its data
    const bool whole = data.size() == head->record.size && (deleted || Crc32c(data) == head->record.crc);
    durable = std::max(durable, head->record.durable);
    scan.found.push_back({std::move(head->record), at + head->size, whole || PICKET_MUTANT(put_torn)});
    at += PutExtent(head->size, scan.found.back().record.size);
  }
  // A power cut tears what was being written, and nobody was told of that.
  const auto torn = std::erase_if(scan.found, [&](const PutScan::Found& f) { return !f.whole && f.data_at >= durable; });
  scan.damaged_end = torn > 0 || std::ranges::any_of(broken, [&](uint64_t at) {
    return at >= durable && bytes.substr(at, kPutAlign).find_first_not_of('\0') != std::string_view::npos;
  });
  scan.lost = kPutAlign * static_cast<uint64_t>(std::ranges::count_if(broken, [&](uint64_t at) { return at < durable; }));
  return scan;
}

}  // namespace picket::cs
