// What the put log (put_log.h) keeps in memory of its files and of the records in them.
#pragma once

#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <boost/smart_ptr/intrusive_ref_counter.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "chunkserver/disk/compact_numbers.h"
#include "chunkserver/replica/put_record.h"
#include "common/env/env.h"
#include "common/env/sync.h"

namespace picket::cs {

struct PutSegment;

// Where a record's data is now. Compaction updates it, so a reader copies it for each read.
struct DataPlace {
  std::shared_ptr<File> file;
  uint64_t at = 0;
  std::weak_ptr<const void> readers;  // the file is not truncated while somebody has locked this
};

struct OpenPlace;

// One record. It keeps its identity when compaction moves it. A server may have tens of millions.
class Packed : public boost::intrusive_ref_counter<Packed, boost::thread_unsafe_counter> {
 public:
  // Its slot lacks the cluster ID.
  PutRecord record() const;
  void SetRecord(const PutRecord& record);
  // The bytes that a copy of it would take.
  uint64_t needed() const;
  uint64_t data_at() const { return uint64_t{at} + head + PutTableSize(record().size); }

  uint32_t at = 0;
  PutSegment* segment = nullptr;  // null once compaction has dropped it
  OpenPlace* place = nullptr;     // while somebody has it open
  uint32_t entry = 0;             // its position in the segment's index
  uint16_t head = kPutHeadSize;
  bool confirmed = true;  // false: `record` comes from the index, and the record itself has not been read
  bool whole = true;      // false: a start has read its data, which does not match the checksum

 private:
  InlineNumbers record_;
};
static_assert(sizeof(Packed) == 112);
using PackedPtr = boost::intrusive_ptr<Packed>;
inline PackedPtr NewPacked() { return {new Packed}; }

// The DataPlace that the readers of one record share.
struct OpenPlace : DataPlace, std::enable_shared_from_this<OpenPlace> {
  OpenPlace(PackedPtr of, DataPlace where) : DataPlace(std::move(where)), packed(std::move(of)) {
    packed->place = this;
  }
  ~OpenPlace() { packed->place = nullptr; }
  OpenPlace(const OpenPlace&) = delete;
  OpenPlace& operator=(const OpenPlace&) = delete;

  const PackedPtr packed;
};

struct PutSegment : std::enable_shared_from_this<PutSegment> {
  enum class Index : uint8_t { kNone, kValid, kUnusable };  // kUnusable: the file may exist, and must be removed

  uint64_t number = 0;
  std::string path;
  std::vector<PackedPtr> records;  // by offset
  uint64_t end = 0;
  uint64_t needed = 0;  // the sum over its records; the rest up to `end` is garbage
  uint64_t filled = 0;  // zeros are written up to here
  uint64_t durable = 0;

  std::shared_ptr<File> writing;    // until its end mark is durable
  std::weak_ptr<File> file;         // open while somebody uses it
  std::optional<FifoLock> opening;  // so that concurrent users share one descriptor
  const std::shared_ptr<const void> readers = std::make_shared<char>();

  Index index = Index::kNone;
  uint32_t entries = 0;

  bool sync_failed = false;  // what is beyond `durable` must be written again
  bool draining = false;     // it is compacted whatever its garbage, and gets no index
  bool stale = false;        // a record on the disk still claims marks that it has lost
  bool kept = false;         // not all of it is understood, so it stays as it is
  Mono changed{};
  Mono retry_at{};

  uint64_t garbage() const { return end > needed ? end - needed : 0; }
  std::string index_path() const { return path + ".index"; }
};

}  // namespace picket::cs
