#include "client/core/read/open_file.h"

#include <algorithm>

#include "common/env/compute.h"

namespace picket {

OpenFile::OpenFile(Env& env, std::shared_ptr<ChunkReader> chunks, proto::FileStatus status)
    : env_(env),
      chunks_(std::move(chunks)),
      status_(std::move(status)),
      growing_(status_.open()),
      length_(status_.length()),
      slot_free_(env) {}

Task<Status> OpenFile::LookAgain(std::shared_ptr<OpenFile> self) {
  const uint64_t chunk_size = self->status_.chunk_size();
  const FileView view(self->status_);
  uint64_t first = self->length_ / chunk_size;
  while (true) {
    auto file = co_await self->chunks_->Locate(view, first);
    if (!file) co_return Fail(std::move(file).error());
    for (const auto& chunk : file->chunks()) {
      uint64_t readable = chunk.length();
      if (!chunk.sealed()) {
        auto probe = co_await ChunkReader::Read(self->chunks_, view, chunk.index(), 0, 0);
        if (!probe) co_return Fail(std::move(probe).error());
        readable = probe->readable;
        self->open_end_ = std::max(self->open_end_, chunk.index() * chunk_size + readable);
      }
      self->length_ = std::max(self->length_, chunk.index() * chunk_size + readable);
      first = chunk.index() + 1;
    }
    self->length_ = std::max<uint64_t>(self->length_, file->status().length());
    if (!file->more() || file->chunks().empty()) {
      self->growing_ = file->status().open();
      co_return Status();
    }
  }
}

Task<Result<uint64_t>> OpenFile::Length(std::shared_ptr<OpenFile> self) {
  if (self->growing_) PICKET_CO_TRY(co_await LookAgain(self));
  co_return self->length_;
}

Task<Result<ChunkBytes>> OpenFile::ReadPiece(std::shared_ptr<OpenFile> self, uint64_t offset, uint64_t size,
                                             uint64_t lane) {
  while (self->in_flight_ >= FileReader::kMaxPieces) co_await self->slot_free_.Wait();
  ++self->in_flight_;
  const uint64_t chunk_size = self->status_.chunk_size();
  const bool in_open = self->open_end_ > offset && self->open_end_ / chunk_size == offset / chunk_size;
  const uint64_t least = in_open ? std::min(size, self->open_end_ - offset) : 0;
  auto bytes = co_await ChunkReader::Read(self->chunks_, FileView(self->status_), offset / chunk_size,
                                          offset % chunk_size, size, least, lane);
  --self->in_flight_;
  self->slot_free_.NotifyAll();
  co_return bytes;
}

Task<Result<std::vector<Buffer>>> OpenFile::ReadPieces(std::shared_ptr<OpenFile> self, uint64_t offset, size_t size) {
  // Overflow of offset + size is a read to the end.
  const uint64_t wanted = offset + size < offset ? UINT64_MAX : offset + size;
  if (wanted > self->length_ && self->growing_) PICKET_CO_TRY(co_await LookAgain(self));
  const uint64_t end = std::min(wanted, self->length_);
  std::vector<Buffer> bytes;
  if (offset >= end) co_return bytes;
  const uint64_t chunk_size = self->status_.chunk_size();
  if (PieceStream::PieceEnd(offset, end, chunk_size) == end) {
    auto only = co_await ReadPiece(self, offset, end - offset);
    if (!only) co_return Fail(std::move(only).error());
    bytes.push_back(PadHole(self->env_, std::move(only->data), end - offset));
    co_return bytes;
  }

  std::vector<Task<Result<ChunkBytes>>> pieces;
  for (uint64_t at = offset; at < end;) {
    const uint64_t piece_end = PieceStream::PieceEnd(at, end, chunk_size);
    pieces.push_back(ReadPiece(self, at, piece_end - at));
    at = piece_end;
  }
  auto results = co_await WhenAll(&self->env_, std::move(pieces));
  for (auto& result : results) {
    if (!result) co_return Fail(std::move(result).error());
    const uint64_t piece_size = PieceStream::PieceEnd(offset, end, chunk_size) - offset;
    bytes.push_back(PadHole(self->env_, std::move(result->data), piece_size));
    offset += piece_size;
  }
  co_return bytes;
}

Task<Result<Buffer>> OpenFile::ReadAt(std::shared_ptr<OpenFile> self, uint64_t offset, size_t size) {
  auto pieces = co_await ReadPieces(self, offset, size);
  if (!pieces) co_return Fail(std::move(pieces).error());
  if (pieces->size() <= 1) co_return pieces->empty() ? Buffer() : std::move(pieces->front());
  size_t total = 0;
  for (const Buffer& piece : *pieces) total += piece.size();
  auto join = [pieces = std::move(*pieces), whole = self->env_.Allocate(total)] {
    std::byte* to = whole.data();
    for (const Buffer& piece : pieces) to = std::ranges::copy(piece.span(), to).out;
    return whole;
  };
  co_return co_await Computed(&self->env_, total, std::move(join));
}

// ---- sequential ------------------------------------------------------------------------------------

void OpenFile::Seek(uint64_t offset) {
  if (stream_ && stream_->width() == 1 && offset == stream_->position()) return;
  run_begin_ = offset;
  stream_.reset();
}

PieceStream& OpenFile::StreamOf(const std::shared_ptr<OpenFile>& self) {
  if (self->stream_) return *self->stream_;
  const uint64_t chunk_size = self->status_.chunk_size();
  // In one chunk at a time, a change of servers gains nothing, and loses a connection that is up to speed.
  const uint64_t lane = self->status_.inode() + self->run_begin_ / chunk_size;
  auto fetch = [owner = std::weak_ptr(self), lane](uint64_t offset, uint64_t size) {
    const auto file = owner.lock();
    return ReadPiece(file, offset, size, file->stream_->width() == 1 ? lane : 0);
  };
  return self->stream_.emplace(self->env_, PieceStream::Range{self->run_begin_, self->length_}, chunk_size,
                               PieceStream::Budget{FileReader::kMaxPieces * PieceStream::kPieceSize}, std::move(fetch));
}

Task<Result<Buffer>> OpenFile::ReadNext(std::shared_ptr<OpenFile> self) {
  if (self->growing_ && StreamOf(self).position() >= self->length_) PICKET_CO_TRY(co_await LookAgain(self));
  PieceStream& stream = StreamOf(self);
  stream.set_end(self->length_);
  if (stream.done()) co_return Buffer();
  auto bytes = co_await stream.Next();
  if (!bytes) co_return Fail(std::move(bytes).error());
  stream.set_end(self->length_);
  stream.Fill();
  co_return std::move(bytes->data);
}

Task<Result<PlacedBuffer>> OpenFile::ReadStriped(std::shared_ptr<OpenFile> self, size_t chunks) {
  StreamOf(self).set_width(std::max<size_t>(chunks, 1));
  const uint64_t offset = StreamOf(self).position();
  auto bytes = co_await ReadNext(self);
  if (!bytes) co_return Fail(std::move(bytes).error());
  co_return PlacedBuffer{offset, std::move(*bytes)};
}

}  // namespace picket
