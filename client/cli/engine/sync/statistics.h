// --stats: the counts that rsync prints, under its names.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <string>

#include "client/cli/engine/copy/plan.h"

namespace picket::cli {

struct TypeCounts {
  std::array<uint64_t, 5> counts = {};  // regular files, directories, symbolic links, devices, other special files

  void Add(const PlannedItem& item);
  void Add(const TypeCounts& other);
};

struct SyncStatistics {
  TypeCounts files;  // of the source, unless they are excluded
  TypeCounts created;
  TypeCounts deleted;
  uint64_t files_transferred = 0;
  uint64_t total_bytes = 0;
  uint64_t transferred_bytes = 0;           // the lengths of the files that were copied
  std::atomic<uint64_t> literal_bytes = 0;  // without holes and shared chunks

  void AddSource(const PlannedItem& item);
  void AddCopy(const PlannedItem& item);
  std::string Text() const;
  Json Facts() const;
};

}  // namespace picket::cli
