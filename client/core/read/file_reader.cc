#include "client/core/read/file_reader.h"

#include <algorithm>

#include "common/env/compute.h"

namespace picket {

FileReader::FileReader(Env& env, std::shared_ptr<ChunkReader> chunks, proto::FileStatus status)
    : env_(env),
      chunks_(std::move(chunks)),
      status_(std::move(status)),
      growing_(status_.open()),
      length_(status_.length()),
      slots_(std::make_shared<Slots>(env)) {}

Task<Status> FileReader::LookAgain() {
  const uint64_t chunk_size = status_.chunk_size();
  const FileView view(status_);
  uint64_t first = length_ / chunk_size;
  while (true) {
    auto file = co_await chunks_->Locate(view, first);
    if (!file) co_return Fail(std::move(file).error());
    for (const auto& chunk : file->chunks()) {
      uint64_t readable = chunk.length();
      if (!chunk.sealed()) {
        auto probe = co_await ChunkReader::Read(chunks_, view, chunk.index(), 0, 0);
        if (!probe) co_return Fail(std::move(probe).error());
        readable = probe->readable;
        open_end_ = std::max(open_end_, chunk.index() * chunk_size + readable);
      }
      length_ = std::max(length_, chunk.index() * chunk_size + readable);
      first = chunk.index() + 1;
    }
    length_ = std::max<uint64_t>(length_, file->status().length());
    if (!file->more() || file->chunks().empty()) {
      growing_ = file->status().open();
      co_return Status();
    }
  }
}

Task<Result<uint64_t>> FileReader::Length() {
  if (growing_) PICKET_CO_TRY(co_await LookAgain());
  co_return length_;
}

Task<Result<ChunkBytes>> FileReader::InSlot(std::shared_ptr<Slots> slots, Task<Result<ChunkBytes>> read) {
  while (slots->in_flight >= kMaxPieces) co_await slots->freed.Wait();
  ++slots->in_flight;
  auto bytes = co_await std::move(read);
  --slots->in_flight;
  slots->freed.NotifyAll();
  co_return bytes;
}

Task<Result<ChunkBytes>> FileReader::ReadPiece(uint64_t offset, uint64_t size, uint64_t lane) const {
  const uint64_t chunk_size = status_.chunk_size();
  const bool in_open = open_end_ > offset && open_end_ / chunk_size == offset / chunk_size;
  const uint64_t least = in_open ? std::min(size, open_end_ - offset) : 0;
  return InSlot(slots_, ChunkReader::Read(chunks_, FileView(status_), offset / chunk_size, offset % chunk_size, size,
                                          least, lane));
}

Task<Result<std::vector<Buffer>>> FileReader::ReadPieces(uint64_t offset, size_t size) {
  // Overflow of offset + size is a read to the end.
  const uint64_t wanted = offset + size < offset ? UINT64_MAX : offset + size;
  if (wanted > length_ && growing_) PICKET_CO_TRY(co_await LookAgain());
  const uint64_t end = std::min(wanted, length_);
  std::vector<Buffer> bytes;
  if (offset >= end) co_return bytes;
  const uint64_t chunk_size = status_.chunk_size();
  if (PieceStream::PieceEnd(offset, end, chunk_size) == end) {
    auto only = co_await ReadPiece(offset, end - offset);
    if (!only) co_return Fail(std::move(only).error());
    bytes.push_back(PadHole(env_, std::move(only->data), end - offset));
    co_return bytes;
  }

  std::vector<Task<Result<ChunkBytes>>> pieces;
  for (uint64_t at = offset; at < end;) {
    const uint64_t piece_end = PieceStream::PieceEnd(at, end, chunk_size);
    pieces.push_back(ReadPiece(at, piece_end - at));
    at = piece_end;
  }
  auto results = co_await WhenAll(&env_, std::move(pieces));
  for (auto& result : results) {
    if (!result) co_return Fail(std::move(result).error());
    const uint64_t piece_size = PieceStream::PieceEnd(offset, end, chunk_size) - offset;
    bytes.push_back(PadHole(env_, std::move(result->data), piece_size));
    offset += piece_size;
  }
  co_return bytes;
}

Task<Result<Buffer>> FileReader::ReadAt(uint64_t offset, size_t size) {
  auto pieces = co_await ReadPieces(offset, size);
  if (!pieces) co_return Fail(std::move(pieces).error());
  if (pieces->size() <= 1) co_return pieces->empty() ? Buffer() : std::move(pieces->front());
  size_t total = 0;
  for (const Buffer& piece : *pieces) total += piece.size();
  auto join = [pieces = std::move(*pieces), whole = env_.Allocate(total)] {
    std::byte* to = whole.data();
    for (const Buffer& piece : pieces) to = std::ranges::copy(piece.span(), to).out;
    return whole;
  };
  co_return co_await Computed(&env_, total, std::move(join));
}

// ---- sequential ------------------------------------------------------------------------------------

void FileReader::Seek(uint64_t offset) {
  if (stream_ && stream_->width() == 1 && offset == stream_->position()) return;
  run_begin_ = offset;
  stream_.reset();
}

PieceStream& FileReader::Stream() {
  if (stream_) return *stream_;
  const uint64_t chunk_size = status_.chunk_size();
  // In one chunk at a time, a change of servers gains nothing, and loses a connection that is up to speed.
  const uint64_t lane = status_.inode() + run_begin_ / chunk_size;
  auto fetch = [this, lane](uint64_t offset, uint64_t size) {
    return ReadPiece(offset, size, stream_->width() == 1 ? lane : 0);
  };
  return stream_.emplace(env_, PieceStream::Range{run_begin_, length_}, chunk_size,
                         PieceStream::Budget{PieceStream::kMaxBytes}, std::move(fetch));
}

Task<Result<Buffer>> FileReader::Read() {
  if (growing_ && Stream().position() >= length_) PICKET_CO_TRY(co_await LookAgain());
  PieceStream& stream = Stream();
  stream.set_end(length_);
  if (stream.done()) co_return Buffer();
  auto bytes = co_await stream.Next();
  if (!bytes) co_return Fail(std::move(bytes).error());
  stream.set_end(length_);
  stream.Fill();
  co_return std::move(bytes->data);
}

Task<Result<PlacedBuffer>> FileReader::ReadStriped(size_t chunks) {
  constexpr size_t kChunksAtOnce = 6;
  if (chunks <= 1) chunks = Stream().WantsMoreServers() ? kChunksAtOnce : 1;
  if (!status_.open() && length_ > status_.chunk_size()) Stream().set_width(chunks);
  const uint64_t offset = Stream().position();
  auto bytes = co_await Read();
  if (!bytes) co_return Fail(std::move(bytes).error());
  co_return PlacedBuffer{offset, std::move(*bytes)};
}

}  // namespace picket
