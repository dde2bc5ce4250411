#include "client/java/jni/input.h"

#include <utility>

namespace picket::java {

hadoop::Outcome<std::string> Input::Open(const Request& request) {
  auto file = session_.Open(request.path);
  if (!file) return std::unexpected(file.error());
  reader_ = std::move(file->reader);
  return Encoder::Encode(file->info, file->readable_bytes, reader_->status().open);
}

client::Result<> Input::Seek(uint64_t position) {
  piece_ = {};
  auto moved = reader_->Seek(position);
  if (moved) piece_end_ = position;
  return moved;
}

client::Result<> Input::FetchPiece(uint64_t position) {
  if (position != piece_end_) {
    if (auto moved = Seek(position); !moved) return moved;
  }
  piece_ = {};
  const auto next = reader_->Next();
  if (!next) return std::unexpected(next.error());
  piece_ = *next;
  piece_end_ += piece_.size();
  return {};
}

client::Result<size_t> Input::Read(uint64_t position, size_t size, const Sink& sink) {
  if (position >= piece_end_ || piece_end_ - position > piece_.size()) {
    // After a seek, a megabyte would be wasted on a reader of footers and indexes.
    if (position != piece_end_ && position != exact_end_) {
      auto count = reader_->ReadPiecesAt(position, size, sink);
      if (count) exact_end_ = position + *count;
      return count;
    }
    if (const auto fetched = FetchPiece(position); !fetched) return std::unexpected(fetched.error());
  }
  const std::string_view part = piece_.substr(piece_.size() - (piece_end_ - position), size);
  if (!part.empty()) sink(part);
  return part.size();
}

}  // namespace picket::java
