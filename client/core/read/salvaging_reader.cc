#include "client/core/read/salvaging_reader.h"

#include <algorithm>

#include "client/core/read/piece_stream.h"

namespace picket {

Task<Result<SalvagedPiece>> SalvagingReader::Next() {
  if (!length_) {
    const auto length = co_await file_->Length();
    end_is_unknown_ = !length;
    if (!length && length.error().code != Code::kCorrupt && length.error().code != Code::kUnavailable) {
      co_return Fail(length.error());
    }
    length_ = length.value_or(file_->status().length());
  }
  SalvagedPiece piece;
  const uint64_t size = std::min(PieceStream::kPieceSize, *length_ - position_);
  if (size == 0) co_return piece;
  const uint64_t chunk_size = file_->status().chunk_size();
  const uint64_t index = position_ / chunk_size;
  if (damaged_chunk_ != index) {
    auto bytes = co_await file_->ReadAt(position_, size);
    if (bytes) {
      piece.data = std::move(*bytes);
      position_ += size;
      co_return piece;
    }
    const Code code = bytes.error().code;
    if (code != Code::kCorrupt && code != Code::kUnavailable) co_return Fail(std::move(bytes).error());
    damaged_chunk_ = index;
  }
  PICKET_CO_ASSIGN(left, co_await ChunkReader::ReadWhatIsLeft(chunks_, FileView(file_->status()), index,
                                                              position_ % chunk_size, size));
  piece.data = Buffer::Zeros(size);
  std::ranges::copy(left.bytes.data.span(), piece.data.data());
  for (const uint64_t at : left.lost) piece.lost.push_back((index * chunk_size) + at);
  piece.final = left.final;
  position_ += size;
  co_return piece;
}

}  // namespace picket
