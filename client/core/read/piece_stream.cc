#include "client/core/read/piece_stream.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "common/rpc/peer_policy.h"

namespace picket {
namespace {

uint64_t NextMultipleOf(uint64_t unit, uint64_t offset) { return offset - (offset % unit) + unit; }

Task<> ReceivePiece(Env* env, std::shared_ptr<PieceStream::Piece> piece, Task<Result<ChunkBytes>> fetch) {
  const Mono begun = env->Now();
  auto bytes = co_await std::move(fetch);
  if (bytes) bytes->data = PadHole(*env, std::move(bytes->data), piece->range.end - piece->range.begin);
  piece->latency = env->Now() - begun;
  piece->bytes = std::move(bytes);
  piece->arrived.NotifyAll();
}

}  // namespace

Buffer PadHole(Env& env, Buffer bytes, uint64_t size) {
  if (bytes.size() >= size) return bytes;
  Buffer padded = env.Allocate(size);
  if (!bytes.empty()) std::memcpy(padded.data(), bytes.data(), bytes.size());
  std::memset(padded.data() + bytes.size(), 0, size - bytes.size());
  return padded;
}

PieceStream::Piece::Piece(Env& env, Range of, uint64_t* budget_used) : range(of), arrived(env), used(budget_used) {
  if (used != nullptr) *used += range.end - range.begin;
}

PieceStream::Piece::~Piece() {
  if (used != nullptr) *used -= range.end - range.begin;
}

uint64_t PieceStream::PieceEnd(uint64_t offset, uint64_t end, uint64_t chunk_size) {
  return std::min({end, NextMultipleOf(kPieceSize, offset), NextMultipleOf(chunk_size, offset)});
}

uint64_t PieceStream::position() const { return ahead_.empty() ? NextToRequest() : ahead_.front()->range.begin; }

void PieceStream::OpenChunks() {
  while (chunks_.size() < width_ && rest_.begin < rest_.end) {
    chunks_.push_back({rest_.begin, std::min(rest_.end, NextMultipleOf(chunk_size_, rest_.begin))});
    rest_.begin = chunks_.back().end;
  }
}

std::shared_ptr<PieceStream::Piece> PieceStream::Request(Range* from) {
  const Range range{from->begin, PieceEnd(from->begin, from->end, chunk_size_)};
  from->begin = range.end;
  auto piece = std::make_shared<Piece>(env_, range, budget_.used);
  env_.Spawn(ReceivePiece(&env_, piece, fetch_(range.begin, range.end - range.begin)));
  return piece;
}

void PieceStream::RequestPiece() {
  OpenChunks();
  Range chunk = chunks_.front();
  chunks_.erase(chunks_.begin());
  ahead_.push_back(Request(&chunk));
  if (chunk.begin < chunk.end) chunks_.push_back(chunk);
  if (chunks_.empty()) std::ranges::move(std::exchange(later_, {}), std::back_inserter(ahead_));
}

void PieceStream::PopPiece() {
  const Nanos latency = ahead_.front()->latency;
  const auto& bytes = ahead_.front()->bytes;
  // With a small window, the buffers stay in the processor's cache.
  if (bytes && *bytes && (*bytes)->by_descriptor) window_ = 1;
  ahead_.pop_front();
  if (++taken_ <= kTrialPieces) trial_latency_ += latency / kTrialPieces;
  slow_path_ = latency >= peer_policy::kWorthChanging;
  if (latency < kLongLatency / 2) window_ *= 2;
  if (latency > kLongLatency) --window_;
  window_ = std::clamp<size_t>(window_, 2, kMaxWindow);
}

bool PieceStream::WantsMoreServers() const {
  return taken_ >= kTrialPieces && trial_latency_ > peer_policy::kLatencyNoise && trial_latency_ < kLongLatency / 2;
}

void PieceStream::FetchNextChunk() {
  constexpr int kRequests = 3;  // one for each replica, as a rule
  if (width_ > 1 || window_ < kMaxWindow || !WantsMoreServers()) return;
  OpenChunks();
  // A reader that stops wastes at most half of what it has read.
  const uint64_t limit = std::min(std::min(budget_.bytes, kMaxBytes) / kPieceSize, taken_ / 2);
  while (rest_.begin < rest_.end && std::max(ahead_.size(), kMaxWindow) + later_.size() < limit) {
    // The windows of the other streams come first.
    if (budget_.used != nullptr && *budget_.used > budget_.bytes / 2) return;
    if (std::ranges::count_if(later_, [](const auto& piece) { return !piece->bytes; }) >= kRequests) return;
    if (const size_t held = ahead_.size() + later_.size(); budget_.reserve && budget_.reserve(held + 1) <= held) return;
    later_.push_back(Request(&rest_));
  }
}

void PieceStream::Fill() {
  // Of several chunks, each gets half a window.
  const size_t wanted = std::max(window_, window_ * width_ / 2);
  uint64_t limit = std::clamp<uint64_t>(budget_.bytes / kPieceSize, 1, wanted);
  if (budget_.reserve) {
    const size_t granted = budget_.reserve(std::max<size_t>(limit, ahead_.size()) + later_.size());
    limit = std::clamp<uint64_t>(granted - std::min(granted, later_.size()), 1, limit);
  }
  // Several at once: they leave together, and wake the server once. Over a slow path, a full window matters more.
  if (!slow_path_ && ahead_.size() > limit / 2) return;
  while (ahead_.size() < limit && NextToRequest() < rest_.end) RequestPiece();
}

Task<Result<ChunkBytes>> PieceStream::Next() {
  if (budget_.follows_reader && env_.Now() > slow_reader_at_) window_ = 1;
  Fill();
  const std::shared_ptr<Piece> piece = ahead_.front();
  if (piece->bytes) {
    // Lets the requests of Fill leave before the reader is busy with this piece.
    OneShot<> turn(env_);
    turn.Set();
    co_await turn.Wait();
  } else {
    FetchNextChunk();
  }
  while (!piece->bytes) co_await piece->arrived.Wait();
  Result<ChunkBytes> bytes = std::move(*piece->bytes);
  if (!bytes) {
    Rewind();
    co_return bytes;
  }
  PopPiece();
  if (budget_.follows_reader) slow_reader_at_ = env_.Now() + std::max<Nanos>(20 * piece->latency, 250ms);
  co_return bytes;
}

void PieceStream::Seek(uint64_t offset) {
  ahead_.clear();
  chunks_.clear();
  later_.clear();
  rest_.begin = offset;
}

void PieceStream::Rewind() {
  uint64_t first = later_.empty() ? rest_.begin : later_.front()->range.begin;
  for (const auto& piece : ahead_) first = std::min(first, piece->range.begin);
  for (const Range& chunk : chunks_) first = std::min(first, chunk.begin);
  Seek(first);
}

bool PieceStream::FetchTo(uint64_t offset) {
  while (NextToRequest() < std::min(offset, rest_.end)) {
    const uint64_t used = budget_.used != nullptr ? *budget_.used : ahead_.size() * kPieceSize;
    if (used + kPieceSize > budget_.bytes) return false;
    RequestPiece();
  }
  return true;
}

std::shared_ptr<PieceStream::Piece> PieceStream::Find(uint64_t offset) const {
  for (const auto& piece : ahead_) {
    if (piece->range.begin <= offset && offset < piece->range.end) return piece;
  }
  return nullptr;
}

void PieceStream::DropBefore(uint64_t offset) {
  while (!ahead_.empty() && ahead_.front()->range.end <= offset) PopPiece();
}

}  // namespace picket
