// The bytes of a log of replicas that came whole (put_log.h); docs/formats/chunkserver.md has the table. Pure: values in, bytes out.
//
// 1. A record begins at a multiple of kPutAlign: no sector has bytes of two, so none is torn by the next one's write.
// 2. Each says how much of the log was durable when it was written. What is broken below that was whole once, and is
//    said to be lost; what is broken beyond was promised to nobody.
// 3. The log's own random number is in each record: no bytes that a client wrote pass for one, and none of another log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "chunkserver/disk/replica_format.h"
#include "common/base/block.h"

namespace picket::cs {

inline constexpr size_t kPutAlign = 512;
inline constexpr uint64_t kMaxPutData = kBlockSize;  // one checksum

constexpr bool MayBeLogged(ReplicaState state) {
  return state == ReplicaState::kSealed || state == ReplicaState::kTombstone;
}

struct PutRecord {
  Slot slot;
  uint32_t size = 0;     // of the data, at least 1
  uint32_t crc = 0;      // of the data
  uint64_t durable = 0;  // of the log, when this was written

  bool operator==(const PutRecord&) const = default;
};

// The record up to its data, for offset `at` of log `log`.
std::string EncodePut(const PutRecord& record, uint64_t log, uint64_t at);
// The same bytes with another slot: as many, and within one sector, so that a power cut leaves the old or the new ones.
// Nothing if they are not what EncodePut makes.
std::optional<std::string> WithSlot(std::string_view head, const Slot& slot);
// From the beginning of a record to that of the next one.
constexpr size_t PutExtent(size_t head, size_t data) { return (head + data + kPutAlign - 1) / kPutAlign * kPutAlign; }

struct PutScan {
  struct Found {
    PutRecord record;
    uint64_t data_at = 0;
    bool whole = true;  // else the data is not what was durable here
  };
  std::vector<Found> found;  // in the order of the log
  uint64_t lost = 0;         // bytes of what was durable where no record can be made out
  // Beyond what is known to be durable there are bytes that are no whole record: a torn write, or corruption.
  bool damaged_end = false;
};
// Every record that counts.
PutScan ScanPuts(std::string_view bytes, uint64_t log);

}  // namespace picket::cs
