#include "chunkserver/replica/put_record.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <optional>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/base/piece_crcs.h"

namespace picket::cs {
namespace {

constexpr uint64_t kPutMagic = 0x31545550544b4350;  // "PCKTPUT1"
constexpr size_t kHeadSize = 48;
constexpr size_t kHeadCrc = kHeadSize - 4;
constexpr uint64_t kEndMagic = 0x31444e45544b4350;  // "PCKTEND1"
constexpr size_t kEndMarkSize = 36;
static_assert(kHeadSize + kSlotFieldBytes == kPutHeadSize && kPutHeadSize < kPutAlign && kEndMarkSize < kHeadSize);

// REQUIRES: at most kPutAlign bytes.
bool IsZeroBlock(std::string_view block) {
  static constexpr std::array<char, kPutAlign> kZeros{};
  return std::memcmp(block.data(), kZeros.data(), block.size()) == 0;
}

struct Head {
  PutRecord record;
  size_t size = 0;  // up to the data
};

std::optional<Head> DecodeHead(std::string_view bytes, uint64_t log, uint64_t at) {
  if (bytes.size() < kHeadSize || LoadFixed<uint64_t>(bytes.data()) != kPutMagic) return std::nullopt;
  if (LoadFixed<uint64_t>(bytes.data() + 8) != log || LoadFixed<uint64_t>(bytes.data() + 16) != at) return std::nullopt;
  Head head;
  head.record.durable = LoadFixed<uint64_t>(bytes.data() + 24);
  const size_t slot_size = LoadFixed<uint16_t>(bytes.data() + 32);
  head.record.flags = LoadFixed<uint16_t>(bytes.data() + 34);
  head.record.size = LoadFixed<uint32_t>(bytes.data() + 36);
  head.record.crc = LoadFixed<uint32_t>(bytes.data() + 40);
  if (slot_size > kSlotFieldBytes || slot_size > bytes.size() - kHeadSize) return std::nullopt;
  if (head.record.durable > at) return std::nullopt;
  const std::string_view slot = bytes.substr(kHeadSize, slot_size);
  if (Crc32c(slot, Crc32c(bytes.substr(0, kHeadCrc))) != LoadFixed<uint32_t>(bytes.data() + kHeadCrc)) {
    return std::nullopt;
  }
  std::array<char, kSlotFieldBytes> fields{};
  slot.copy(fields.data(), fields.size());
  auto decoded = DecodeSlotFields({fields.data(), fields.size()});
  if (!decoded) return std::nullopt;
  head.record.slot = *std::move(decoded);
  if (!head.record.valid()) return std::nullopt;
  head.size = kHeadSize + slot_size;
  return head;
}

// `body`: what follows the head.
bool IsWholeRecord(const PutRecord& record, std::string_view body) {
  const size_t table = PutTableSize(record.size);
  if (body.size() < table + record.size) return false;
  if (!record.has_data()) return true;
  return PieceCrcs(0, body.substr(table, record.size)) == DecodePutTable(body.substr(0, table), record.crc);
}

}  // namespace

std::string EncodePut(const PutRecord& record, uint64_t log, uint64_t at) {
  PICKET_CHECK(record.valid() && at % kPutAlign == 0);
  const std::string slot = EncodeSlotFields(record.slot);
  std::string out;
  out.reserve(kHeadSize + slot.size());
  PutFixed(&out, kPutMagic);
  PutFixed(&out, log);
  PutFixed(&out, at);
  PutFixed(&out, record.durable);
  PutFixed(&out, static_cast<uint16_t>(slot.size()));
  PutFixed(&out, record.flags);
  PutFixed(&out, record.size);
  PutFixed(&out, record.crc);
  PutFixed(&out, Crc32c(slot, Crc32c(out)));
  out += slot;
  return out;
}

std::optional<PutRecord> DecodePut(std::string_view bytes, uint64_t log, uint64_t at) {
  auto head = DecodeHead(bytes, log, at);
  if (!head) return std::nullopt;
  return std::move(head->record);
}

std::string EncodePutTable(std::span<const uint32_t> crcs) {
  std::string table;
  for (const uint32_t crc : crcs.first(crcs.size() - 1)) PutFixed(&table, crc);
  return table;
}

std::vector<uint32_t> DecodePutTable(std::string_view table, uint32_t last_crc) {
  std::vector<uint32_t> crcs(table.size() / sizeof(uint32_t) + 1, last_crc);
  for (size_t i = 0; i + 1 < crcs.size(); ++i) crcs[i] = LoadFixed<uint32_t>(&table[i * sizeof(uint32_t)]);
  return crcs;
}

std::string EncodeEndMark(uint64_t log, uint64_t at, uint64_t durable) {
  std::string out;
  for (const uint64_t field : {kEndMagic, log, at, durable}) PutFixed(&out, field);
  PutFixed(&out, Crc32c(out));
  return out;
}

bool PutScanner::Advance(uint64_t size) {
  for (const uint64_t stop = std::min<uint64_t>(at_ + size, bytes_.size()); at_ < stop;) {
    if (const std::string_view mark = bytes_.substr(at_, kEndMarkSize);
        mark.size() == kEndMarkSize && LoadFixed<uint64_t>(mark.data()) == kEndMagic) {
      const auto said = std::min(LoadFixed<uint64_t>(mark.data() + 24), at_);
      if (mark == EncodeEndMark(log_, at_, said)) {
        scan_.durable = std::max(scan_.durable, said);
        scan_.end = at_;
        scan_.marked = true;
        return false;
      }
    }
    auto head = DecodeHead(bytes_.substr(at_), log_, at_);
    if (!head) {
      broken_.push_back(at_);
      at_ += kPutAlign;
      continue;
    }
    const bool whole = IsWholeRecord(head->record, bytes_.substr(at_ + head->size));
    const uint64_t data_at = at_ + head->size + PutTableSize(head->record.size);
    scan_.durable = std::max(scan_.durable, head->record.durable);
    scan_.found.push_back({std::move(head->record), at_, data_at, whole || PICKET_MUTANT(put_torn)});
    scan_.end = at_ += PutExtent(head->size, scan_.found.back().record.size);
  }
  return at_ < bytes_.size();
}

PutScan PutScanner::Finish() {
  Advance(bytes_.size());
  // A power cut tears what was being written, and nobody was told of that. A changed head has marks that must stay.
  const auto torn = std::erase_if(scan_.found, [&](const PutScan::Found& f) {
    return !f.whole && f.data_at >= scan_.durable && !f.record.changed();
  });
  scan_.damaged_end = torn > 0 || std::ranges::any_of(broken_, [&](uint64_t at) {
                        return at >= scan_.durable && !IsZeroBlock(bytes_.substr(at, kPutAlign));
                      });
  scan_.lost = kPutAlign *
               static_cast<uint64_t>(std::ranges::count_if(broken_, [&](uint64_t at) { return at < scan_.durable; }));
  return std::move(scan_);
}

}  // namespace picket::cs
