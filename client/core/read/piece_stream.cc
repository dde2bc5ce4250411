#include "client/core/read/piece_stream.h"

#include <algorithm>
#include <cstring>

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

void PieceStream::RequestPiece() {
  while (chunks_.size() < width_ && rest_.begin < rest_.end) {
    chunks_.push_back({rest_.begin, std::min(rest_.end, NextMultipleOf(chunk_size_, rest_.begin))});
    rest_.begin = chunks_.back().end;
  }
  const auto [begin, chunk_end] = chunks_.front();
  const uint64_t end = PieceEnd(begin, chunk_end, chunk_size_);
  chunks_.erase(chunks_.begin());
  if (end < chunk_end) chunks_.push_back({end, chunk_end});
  ahead_.push_back(std::make_shared<Piece>(env_, Range{begin, end}, budget_.used));
  env_.Spawn(ReceivePiece(&env_, ahead_.back(), fetch_(begin, end - begin)));
}

void PieceStream::Fill() {
  // Of several chunks, each gets half a window.
  const size_t wanted = std::max(window_, window_ * width_ / 2);
  const uint64_t limit = std::clamp<uint64_t>(budget_.bytes / kPieceSize, 1, wanted);
  // Several at once: they leave together, and wake the server once. Over a slow path, a full window matters more.
  if (!slow_path_ && ahead_.size() > limit / 2) return;
  while (ahead_.size() < limit && NextToRequest() < rest_.end) RequestPiece();
}

Task<Result<ChunkBytes>> PieceStream::Next() {
  Fill();
  const std::shared_ptr<Piece> piece = ahead_.front();
  if (piece->bytes) {
    // Lets the requests of Fill leave before the reader is busy with this piece.
    OneShot<> turn(env_);
    turn.Set();
    co_await turn.Wait();
  }
  while (!piece->bytes) co_await piece->arrived.Wait();
  Result<ChunkBytes> bytes = std::move(*piece->bytes);
  if (!bytes) {
    Rewind();
    co_return bytes;
  }
  ahead_.pop_front();
  slow_path_ = piece->latency >= peer_policy::kWorthChanging;
  if (piece->latency < kLongLatency / 2) window_ *= 2;
  if (piece->latency > kLongLatency) --window_;
  window_ = std::clamp<size_t>(window_, 2, kMaxWindow);
  co_return bytes;
}

void PieceStream::Seek(uint64_t offset) {
  ahead_.clear();
  chunks_.clear();
  rest_.begin = offset;
}

void PieceStream::Rewind() {
  uint64_t first = rest_.begin;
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
  while (!ahead_.empty() && ahead_.front()->range.end <= offset) ahead_.pop_front();
}

}  // namespace picket
