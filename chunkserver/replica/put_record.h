// The bytes of a log of replicas that came whole (put_log.h); docs/formats/chunkserver.md has the table.
// Pure: values in, bytes out.
//
// 1. A record begins at a multiple of kPutAlign: no sector has bytes of two, so none is torn by the next one's write.
// 2. Each says how much of the log was durable when it was written. What is broken below that was whole once, and is
//    said to be lost; what is broken beyond was promised to nobody.
// 3. The log's own random number is in each record: no bytes that a client wrote pass for one, and none of another log.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "chunkserver/disk/replica_format.h"
#include "common/base/block.h"

namespace picket::cs {

inline constexpr size_t kPutAlign = 512;
inline constexpr uint64_t kMaxPutData = 4 << 20;  // 1 MiB up to format 7

inline constexpr size_t kPutHeadSize = 48 + kSlotFieldBytes;  // within one sector: a power cut leaves it old or new

constexpr bool MayBeLogged(ReplicaState state) {
  return state == ReplicaState::kSealed || state == ReplicaState::kCorrupt || state == ReplicaState::kTombstone;
}

struct PutRecord {
  // Flags are only ever added.
  static constexpr uint16_t kReleased = 1;    // its slot no longer holds the chunk's marks
  static constexpr uint16_t kPurged = 2;      // its data has left the quarantine
  static constexpr uint16_t kWasCorrupt = 4;  // a tombstone of a corrupt replica
  static constexpr uint16_t kDiscarded = kReleased | kPurged;

  Slot slot;
  uint32_t size = 0;     // of the data: the slot's length, or 0 if it was purged and compacted
  uint32_t crc = 0;      // of the data's last block
  uint64_t durable = 0;  // of the log, when this was written
  uint16_t flags = 0;

  bool has_marks() const { return (flags & kReleased) == 0; }
  bool quarantined() const { return slot.state == ReplicaState::kTombstone && (flags & kPurged) == 0; }
  bool has_data() const { return slot.state == ReplicaState::kTombstone ? quarantined() : has_marks(); }
  bool needed() const { return slot.state != ReplicaState::kNone && (has_marks() || quarantined()); }
  // It may have been overwritten since it was added.
  bool changed() const { return slot.sequence > 0 || flags != 0; }
  bool valid() const {
    return MayBeLogged(slot.state) && slot.length <= kMaxPutData && (size > 0 ? size == slot.length : !has_data());
  }
  // The data is durable by now, whatever its writer asked for.
  void SetDurable() {
    slot.durable_length = slot.length;
    slot.tail_crc = slot.length % kBlockSize == 0 ? 0 : crc;
  }

  bool operator==(const PutRecord&) const = default;
};

// The record's head, for offset `at` of log `log`: kPutHeadSize bytes.
std::string EncodePut(const PutRecord& record, uint64_t log, uint64_t at);
// Nothing if the bytes do not begin with a head for that place.
std::optional<PutRecord> DecodePut(std::string_view bytes, uint64_t log, uint64_t at);
// Ends the log at `at`, whatever follows. It is shorter than a head, so it overwrites no data.
std::string EncodeEndMark(uint64_t log, uint64_t at, uint64_t durable);
// Between a record's head and its data lies its table: the checksums of all blocks but the last.
constexpr size_t PutTableSize(size_t data) { return data == 0 ? 0 : (BlocksIn(data) - 1) * sizeof(uint32_t); }
// `crcs`: of every block, and at least one.
std::string EncodePutTable(std::span<const uint32_t> crcs);
std::vector<uint32_t> DecodePutTable(std::string_view table, uint32_t last_crc);
// From the beginning of a record to that of the next one.
constexpr size_t PutExtent(size_t head, size_t data) {
  return (head + PutTableSize(data) + data + kPutAlign - 1) / kPutAlign * kPutAlign;
}

struct PutScan {
  struct Found {
    PutRecord record;
    uint64_t at = 0;
    uint64_t data_at = 0;
    bool whole = true;  // else the data is not what was durable here
  };
  std::vector<Found> found;  // in the order of the log
  uint64_t lost = 0;         // bytes of what was durable where no record can be made out
  // Beyond what is known to be durable there are bytes that are no whole record: a torn write, or corruption.
  bool damaged_end = false;
  uint64_t durable = 0;  // the most that a record or the end mark calls durable
  uint64_t end = 0;      // where the end mark is, or belongs
  bool marked = false;   // there is one
};

// Finds every record that counts, in steps. The bytes must outlive it.
class PutScanner {
 public:
  PutScanner(std::string_view bytes, uint64_t log) : bytes_(bytes), log_(log) {}

  // Reads about `size` more bytes. False at the end of the log.
  bool Advance(uint64_t size);
  // Reads the rest first.
  PutScan Finish();

 private:
  std::string_view bytes_;
  uint64_t log_;
  uint64_t at_ = 0;
  PutScan scan_;
  std::vector<uint64_t> broken_;  // offsets at which no record begins
};

}  // namespace picket::cs
