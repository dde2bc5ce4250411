// Reads and checks the chunks of files over many steps, for a change that must then use all of them in one (I462).
//
// What is kept is current: it is all dropped when a batch changes a record, reference count, sync mark or place that it
// was read from, or any snapshot. The change itself then reads what is missing. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "common/env/step_pacer.h"
#include "master/chunks/state/chunk_table.h"

namespace picket {

struct CheckedChunk {
  ChunkRow row;
  uint64_t references = 0;  // ChunkTable::References
  bool passed = false;      // the reading's check
};

class ChunkReading {
 public:
  // It may depend only on the rows named above.
  using Check = std::function<Result<bool>(const ChunkRow&)>;

  ChunkReading(const ChunkTable& chunks, Check check) : chunks_(chunks), check_(std::move(check)) {}

  // The file's first chunks, at most `limit`. Valid until the next call, batch or suspension.
  Result<std::span<const CheckedChunk>> Of(InodeId file, size_t limit);
  // Reads them in steps, and returns how many it has. Errors are left to Of.
  Task<size_t> Prepare(StepPacer* pacer, InodeId file, size_t limit);
  // How often it has been dropped.
  uint64_t drops() const { return drops_; }

 private:
  friend class ChunkWatch;
  struct File {
    std::vector<CheckedChunk> chunks;
    bool complete = false;
  };
  Status ReadMore(InodeId id, size_t count, File* file);
  Status Add(ChunkRow row, File* file);
  bool DependsOn(const Batch::Row& row) const;
  void Drop();

  const ChunkTable& chunks_;
  const Check check_;
  std::map<InodeId, File> files_;
  std::set<ChunkId> ids_;  // of all chunks in `files_`
  uint64_t drops_ = 0;
};

// Shows each batch to the readings. It must live as long as the store is used.
class ChunkWatch {
 public:
  explicit ChunkWatch(const ChunkTable& chunks);
  ChunkWatch(const ChunkWatch&) = delete;

  std::shared_ptr<ChunkReading> Begin(ChunkReading::Check check);

 private:
  // Null: the staged batches were undone.
  void DropOutdated(const Batch* batch);

  const ChunkTable& chunks_;
  std::vector<std::weak_ptr<ChunkReading>> readings_;
};

}  // namespace picket
