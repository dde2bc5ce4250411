// The memory of the LocationMap: the replicas of up to hundreds of millions of chunks.
//
// Replicas of a chunk nearly always agree in version, length and digest. Three that do share one record of 64 bytes,
// whose place follows from the chunk's ID. Further records of a chunk are kept apart.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <vector>

#include "common/base/ids.h"
#include "common/base/sorted_blocks.h"
#include "master/chunks/state/sparse_array.h"

namespace picket {

// Whether an order to delete a replica may have left.
enum class Leaving : uint8_t {
  kNo,
  kOrdered,     // the order is under way: no report says what becomes of it
  kUnanswered,  // it failed, and may have been done
};

class ReplicaTable {
 public:
  struct Entry {
    Version version;
    Generation generation;
    InstanceId instance;
    uint32_t source = 0;  // who reported it; a chunk has at most one entry of each
    uint32_t length = 0;
    uint32_t digest = 0;
    uint8_t state = 0;
    Leaving leaving = Leaving::kNo;
    bool operator==(const Entry&) const = default;
  };

  // `visit` must not change the table.
  template <class Visit>
  void ForEach(ChunkId chunk, Visit visit) const {
    const Record* const first = FirstRecord(chunk);
    if (first == nullptr) return;
    for (size_t i = 0; i < first->count; ++i) visit(first->At(i));
    if (!first->has_more) return;
    for (const Further& further : further_.Of(chunk)) {
      for (size_t i = 0; i < further.record.count; ++i) visit(further.record.At(i));
    }
  }

  void Add(ChunkId chunk, const Entry& entry);
  // These two REQUIRE an entry of that source.
  void Replace(ChunkId chunk, uint32_t source, const Entry& entry);
  void Erase(ChunkId chunk, uint32_t source);

  // The chunks above `after`, in the order of their IDs, at most `limit`.
  std::vector<ChunkId> Next(ChunkId after, size_t limit) const;
  // Only those whose replicas differ, or are more than three.
  std::vector<ChunkId> NextIrregular(ChunkId after, size_t limit) const;

 private:
  struct Record {
    static constexpr size_t kReplicas = 3;

    Version version;
    Generation generation;
    std::array<InstanceId, kReplicas> instances;
    std::array<uint32_t, kReplicas> sources{};
    uint32_t length = 0;
    uint32_t digest = 0;
    uint8_t state = 0;
    Leaving leaving = Leaving::kNo;
    uint8_t count = 0;
    bool has_more = false;  // of a chunk's first record

    Entry At(size_t i) const { return {version, generation, instances[i], sources[i], length, digest, state, leaving}; }
    bool AgreesWith(const Entry& entry) const;
    // False if it is full, or has other replicas.
    bool TryAdd(const Entry& entry);
  };
  static_assert(sizeof(Record) == 64);
  struct Further {
    ChunkId chunk;
    Record record;
    friend ChunkId KeyOf(const Further& further) { return further.chunk; }
  };
  using Page = SparseArray<Record>;
  using Section = SparseArray<Page>;
  static constexpr unsigned kSectionBits = Page::kIndexBits + Section::kIndexBits;

  static uint64_t PlaceInPage(ChunkId chunk) { return chunk.value % Page::kPlaces; }
  static uint64_t PlaceInSection(ChunkId chunk) { return (chunk.value >> Page::kIndexBits) % Section::kPlaces; }
  const Record* FirstRecord(ChunkId chunk) const;
  Record& FirstRecordOrNew(ChunkId chunk);
  // Rebuilds the chunk's records without the entry of `source`, and with `added` unless that is null.
  void Regroup(ChunkId chunk, uint32_t source, const Entry* added);
  void EraseFirstRecord(ChunkId chunk);

  std::map<uint64_t, Section> sections_;
  // Reports and scans go through the chunks in order, so the last section is usually the next one too.
  mutable const std::pair<const uint64_t, Section>* recent_ = nullptr;
  SortedBlocks<Further> further_;
};

}  // namespace picket
