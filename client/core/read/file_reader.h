// A file open for reading: the content it had at Open and, while it is being written, what becomes
// readable later. Every byte returned was verified against its block's CRC32C.
//
// Chunk bytes come from readable replicas; a bad, slow, stale or dead one costs a try at another, never
// an error while one can serve. Bounded: Read is at most PieceStream::kMaxBytes ahead.
// ReadAt and Length may run at once; Read and Seek are for one caller. The reader must outlive their tasks.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "client/core/read/piece_stream.h"

namespace picket {

struct PlacedBuffer {
  uint64_t offset = 0;
  Buffer bytes;
};

class FileReader {
 public:
  FileReader(Env& env, std::shared_ptr<ChunkReader> chunks, proto::FileStatus status);
  FileReader(const FileReader&) = delete;

  // `size` bytes at `offset`, fewer only where the file ends.
  Task<Result<Buffer>> ReadAt(uint64_t offset, size_t size);
  // The same bytes, in the pieces in which they arrived and so without a copy. None is empty.
  Task<Result<std::vector<Buffer>>> ReadPieces(uint64_t offset, size_t size);
  // The next piece, at most 1 MiB, with read-ahead behind it; empty at the end of the file (of a file
  // that is being written: at what is readable now).
  Task<Result<Buffer>> Read();
  // Read, from so many chunks in turn (1: as many as help), and so not in file order. Seek before the next Read.
  Task<Result<PlacedBuffer>> ReadStriped(size_t chunks);
  void Seek(uint64_t offset);
  // Readable bytes now; asks the master and a replica while the file is being written.
  Task<Result<uint64_t>> Length();
  // See ChunkReader::LocalReplicaOf.
  std::shared_ptr<const LocalReplica> LocalReplicaOf(uint64_t index) const {
    return chunks_->LocalReplicaOf(FileView(status_), index);
  }
  // As at Open.
  const proto::FileStatus& status() const { return status_; }

  static constexpr size_t kMaxPieces = 32;  // in flight, with those of concurrent ReadAt calls

 private:
  // Shared with the pieces in flight, which may outlive the reader.
  struct Slots {
    explicit Slots(Env& env) : freed(env) {}
    Signal freed;
    size_t in_flight = 0;
  };

  // Learns how much is readable by now, while the file is being written.
  Task<Status> LookAgain();
  static Task<Result<ChunkBytes>> InSlot(std::shared_ptr<Slots> slots, Task<Result<ChunkBytes>> read);
  // Fewer bytes before a hole.
  Task<Result<ChunkBytes>> ReadPiece(uint64_t offset, uint64_t size, uint64_t lane = 0) const;
  PieceStream& Stream();

  Env& env_;
  const std::shared_ptr<ChunkReader> chunks_;
  const proto::FileStatus status_;
  const std::shared_ptr<ReadReports::Reader> reading_ = chunks_->BeginReading(FileView(status_));
  bool growing_;
  uint64_t length_;        // readable, as far as known; never falls
  uint64_t open_end_ = 0;  // how far the newest open chunk was seen to be readable
  const std::shared_ptr<Slots> slots_;
  uint64_t run_begin_ = 0;             // reading has been sequential from there on
  std::optional<PieceStream> stream_;  // of that run, once it has been read from
};

}  // namespace picket
