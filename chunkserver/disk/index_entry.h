// One entry of an index: a copy of a replica's slot, so that a start need not read the slot itself.
// docs/formats/chunkserver.md has the table. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "chunkserver/disk/replica_format.h"

namespace picket::cs {

// Two entries fill a sector, so a power cut leaves each one old or new.
inline constexpr size_t kIndexEntrySize = kSlotFieldBytes;

struct IndexEntry {
  Slot slot;  // without its cluster, which the checksum covers
  // Only in the index of a segment: the record's place and fields, and the number of entries in the file.
  uint32_t at = 0;
  uint32_t size = 0;
  uint32_t crc = 0;
  uint32_t count = 0;
  uint16_t flags = 0;
  bool outdated = false;  // the record may have changed; only `at` and `count` are valid
};

// What ties the entries of a file to that file. `segment` is 0 for the index of replicas with their own files.
uint32_t IndexSeed(std::string_view cluster, uint64_t segment);

std::string EncodeIndexEntry(const IndexEntry& entry, uint32_t seed, uint32_t position);
// Nothing if the bytes are not an entry for that position of that file.
std::optional<IndexEntry> DecodeIndexEntry(std::string_view bytes, uint32_t seed, uint32_t position);

}  // namespace picket::cs
