// A range of a file's bytes, in verified pieces of at most 1 MiB, with read-ahead. Holes read as zeros.
// Runs on one executor.
#pragma once

#include <memory>

#include "client/core/read/piece_stream.h"

namespace picket::gateway {

struct FileRange {
  FileView file;
  uint64_t chunk_size = 0;
  uint64_t begin = 0;
  uint64_t end = 0;
};

class RangeReader {
 public:
  static constexpr uint64_t kMaxAheadBytes = 4 << 20;

  RangeReader(Env& env, std::shared_ptr<ChunkReader> chunks, const FileRange& range)
      : chunks_(std::move(chunks)),
        range_(range),
        pieces_(env, {range.begin, range.end}, range.chunk_size, {kMaxAheadBytes},
                [chunks = chunks_, range](uint64_t offset, uint64_t size) {
                  return ChunkReader::Read(chunks, range.file, offset / range.chunk_size, offset % range.chunk_size,
                                           size);
                }) {}

  // Goes on from there. It discards nothing if Next was called once.
  void SkipTo(uint64_t offset) { pieces_.Seek(offset); }
  // Where the chunk of the range's first byte was found.
  std::optional<ChunkPlace> FirstChunk() const {
    return chunks_->Cached(range_.file, range_.begin / range_.chunk_size);
  }
  bool done() const { return pieces_.done(); }
  // Pieces end at multiples of 1 MiB. REQUIRES: !done().
  Task<Result<ChunkBytes>> Next() { return pieces_.Next(); }

 private:
  const std::shared_ptr<ChunkReader> chunks_;
  const FileRange range_;
  PieceStream pieces_;
};

}  // namespace picket::gateway
