// Reads a file from start to end although parts of it are lost. It gives zeros for those, and says where they are.
// Every other byte has been verified. For one caller.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/core/read/chunk_reader.h"
#include "client/core/read/file_reader.h"

namespace picket {

struct SalvagedPiece {
  Buffer data;                 // empty at the end of the file
  std::vector<uint64_t> lost;  // the offsets in the file of the blocks that are zeros instead, ascending
  bool final = false;          // no server that is down is known to have a copy of them
};

class SalvagingReader {
 public:
  SalvagingReader(std::unique_ptr<FileReader> file, std::shared_ptr<ChunkReader> chunks)
      : file_(std::move(file)), chunks_(std::move(chunks)) {}

  // The next MiB of what was readable at the first call.
  Task<Result<SalvagedPiece>> Next();
  // The file goes on in an open chunk whose length no server could tell.
  bool end_is_unknown() const { return end_is_unknown_; }

 private:
  const std::unique_ptr<FileReader> file_;
  const std::shared_ptr<ChunkReader> chunks_;
  std::optional<uint64_t> length_;
  bool end_is_unknown_ = false;
  uint64_t position_ = 0;
  std::optional<uint64_t> damaged_chunk_;  // its index; an ordinary read of each piece would wait in vain
};

}  // namespace picket
