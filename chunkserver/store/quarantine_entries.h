// What a process knows of the entries in one quarantine, by name and by age. After a mass deletion they are millions.
#pragma once

#include <compare>
#include <cstdint>

#include "chunkserver/replica/put_segment.h"
#include "common/base/sorted_blocks.h"

namespace picket::cs {

// Ordered as the names <chunk>.<instance> are.
struct QuarantineId {
  ChunkId chunk;
  InstanceId instance;
  auto operator<=>(const QuarantineId&) const = default;
};

class QuarantineEntries {
 public:
  struct Entry {
    QuarantineId id;
    int64_t since_ns = 0;  // wall time of the deletion
    uint64_t bytes = 0;    // of both files
    PackedPtr packed;      // if it is in the put log
    friend QuarantineId KeyOf(const Entry& entry) { return entry.id; }
  };
  struct Age {
    int64_t since_ns = INT64_MIN;
    QuarantineId id;
    auto operator<=>(const Age&) const = default;
    friend Age KeyOf(const Age& age) { return age; }
  };

  // Valid until the next change.
  const Entry* Find(QuarantineId id) const {
    const auto found = by_id_.Of(id);
    return found.empty() ? nullptr : found.data();
  }

  // Replaces an entry with that ID.
  void Add(Entry entry) {
    Erase(entry.id);
    total_bytes_ += entry.bytes;
    packed_count_ += entry.packed ? 1 : 0;
    by_age_.Insert({entry.since_ns, entry.id});
    by_id_.Insert(std::move(entry));
  }

  void Erase(QuarantineId id) {
    const Entry* const entry = Find(id);
    if (entry == nullptr) return;
    total_bytes_ -= entry->bytes;
    packed_count_ -= entry->packed ? 1 : 0;
    const Age age{entry->since_ns, id};
    by_age_.Erase(age, by_age_.Of(age).front());
    by_id_.Erase(id, *entry);
  }

  const SortedBlocks<Entry>& by_id() const { return by_id_; }
  const SortedBlocks<Age>& by_age() const { return by_age_; }
  uint64_t total_bytes() const { return total_bytes_; }
  uint64_t packed_count() const { return packed_count_; }

 private:
  SortedBlocks<Entry> by_id_;
  SortedBlocks<Age> by_age_;
  uint64_t total_bytes_ = 0;
  uint64_t packed_count_ = 0;
};

}  // namespace picket::cs
