#include "client/java/jni/input.h"

#include <atomic>
#include <utility>

namespace picket::java {
namespace {

// Each holds megabytes outside the heap, which the JVM neither limits nor collects in time.
constexpr int kMaxStreamsReadingAhead = 64;
constexpr size_t kBlockBytes = 64 << 10;  // what each of the others holds
std::atomic<int> streams_reading_ahead = 0;

}  // namespace

hadoop::Outcome<std::string> Input::Open(const Request& request) {
  auto file = session_.Open(request.path);
  if (!file) return std::unexpected(file.error());
  reader_ = std::move(file->reader);
  return Encoder::Encode(file->info, file->readable_bytes, reader_->status().open);
}

bool Input::StartReadingAhead() {
  if (!std::exchange(reads_ahead_, true) && ++streams_reading_ahead > kMaxStreamsReadingAhead) StopReadingAhead();
  return reads_ahead_;
}

void Input::StopReadingAhead() {
  if (std::exchange(reads_ahead_, false)) --streams_reading_ahead;
}

client::Result<> Input::Unbuffer() {
  piece_ = {};
  std::string().swap(block_);
  if (auto moved = reader_->Seek(UINT64_MAX); !moved) return moved;
  piece_end_ = reader_at_ = UINT64_MAX;
  StopReadingAhead();
  return {};
}

client::Result<> Input::FetchPiece(uint64_t position) {
  piece_ = {};
  if (position != reader_at_) {
    if (auto moved = reader_->Seek(position); !moved) return moved;
    reader_at_ = position;
  }
  const auto next = reader_->Next();
  if (!next) return std::unexpected(next.error());
  piece_ = *next;
  piece_end_ = reader_at_ = position + piece_.size();
  if (piece_.empty()) StopReadingAhead();
  return {};
}

client::Result<> Input::FetchBlock(uint64_t position) {
  piece_ = {};
  block_.resize(kBlockBytes - (position % kBlockBytes));
  const auto count = reader_->ReadAt(position, block_.data(), block_.size());
  if (!count) return std::unexpected(count.error());
  piece_ = std::string_view(block_).substr(0, *count);
  piece_end_ = position + *count;
  return {};
}

client::Result<size_t> Input::Read(uint64_t position, size_t size, const Sink& sink) {
  if (position >= piece_end_ || piece_end_ - position > piece_.size()) {
    // After a seek, a megabyte would be wasted on a reader of footers and indexes.
    const bool continues = position == piece_end_ || position == exact_end_;
    if (!continues || (!StartReadingAhead() && size >= kBlockBytes)) {
      auto count = reader_->ReadPiecesAt(position, size, sink);
      if (count) exact_end_ = position + *count;
      return count;
    }
    const auto fetched = reads_ahead_ ? FetchPiece(position) : FetchBlock(position);
    if (!fetched) return std::unexpected(fetched.error());
  }
  const std::string_view part = piece_.substr(piece_.size() - (piece_end_ - position), size);
  if (!part.empty()) sink(part);
  return part.size();
}

}  // namespace picket::java
