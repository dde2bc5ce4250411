// What a FileReader reads: the file's known length, pieces in flight, and the read-ahead of its
// sequential position. Its tasks keep it alive. Runs on one executor.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "client/core/read/chunk_reader.h"
#include "client/core/read/file_reader.h"
#include "client/core/read/piece_stream.h"
#include "common/env/env.h"
#include "common/env/sync.h"

namespace picket {

class OpenFile {
 public:
  OpenFile(Env& env, std::shared_ptr<ChunkReader> chunks, proto::FileStatus status);

  static Task<Result<Buffer>> ReadAt(std::shared_ptr<OpenFile> self, uint64_t offset, size_t size);
  static Task<Result<std::vector<Buffer>>> ReadPieces(std::shared_ptr<OpenFile> self, uint64_t offset, size_t size);
  static Task<Result<Buffer>> ReadNext(std::shared_ptr<OpenFile> self);
  static Task<Result<PlacedBuffer>> ReadStriped(std::shared_ptr<OpenFile> self, size_t chunks);
  static Task<Result<uint64_t>> Length(std::shared_ptr<OpenFile> self);
  void Seek(uint64_t offset);
  const proto::FileStatus& status() const { return status_; }

 private:
  // Learns how much is readable by now, while the file is being written.
  static Task<Status> LookAgain(std::shared_ptr<OpenFile> self);
  // Fewer bytes before a hole.
  static Task<Result<ChunkBytes>> ReadPiece(std::shared_ptr<OpenFile> self, uint64_t offset, uint64_t size,
                                            uint64_t lane = 0);
  static PieceStream& StreamOf(const std::shared_ptr<OpenFile>& self);

  Env& env_;
  const std::shared_ptr<ChunkReader> chunks_;
  const proto::FileStatus status_;
  bool growing_;
  uint64_t length_;             // readable, as far as known; never falls
  uint64_t open_end_ = 0;       // how far the newest open chunk was seen to be readable
  size_t in_flight_ = 0;
  Signal slot_free_;

  uint64_t run_begin_ = 0;      // reading has been sequential from there on
  std::optional<PieceStream> stream_;  // of that run, once it has been read from
};

}  // namespace picket
