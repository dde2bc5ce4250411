#include "client/blocking/handles/reader.h"

#include <algorithm>
#include <cstring>

#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/core/read/coded_chunk.h"
#include "common/env/sync.h"

namespace picket::client {
namespace {

// The chunkserver that wrote the message knows only the chunk.
picket::Error WithPathOfCodedFile(picket::Error error, const std::string& path) {
  if (IsAboutOtherFragments(error)) error.message = path + ": " + error.message;
  return error;
}

Task<picket::Result<std::vector<Buffer>>> ReadOnLoop(FileReader* file, std::shared_ptr<DirectReads> direct,
                                                     uint64_t offset, size_t size) {
  auto pieces = co_await file->ReadPieces(offset, size);
  const uint64_t index = direct->IndexOf(offset);
  direct->Set(index, file->LocalReplicaOf(index));
  co_return pieces;
}

}  // namespace

BlockingReader::BlockingReader(std::shared_ptr<ClientLoop> loop, std::unique_ptr<FileReader> file, std::string path)
    : loop_(std::move(loop)), file_(std::move(file)), status_(Public(file_->status(), std::move(path))) {}

BlockingReader::~BlockingReader() {
  if (pending_) ReleaseOnLoop(*loop_->thread(), std::move(pending_));
  ReleaseOnLoop(*loop_->thread(), std::move(file_));
}

Task<bool> BlockingReader::PollOnLoop(Env* env, uint32_t timeout_ms) {
  if (!pending_) pending_ = PendingRead::Start(*env, KeepingAlive(file_, file_->Read()));
  if (!co_await pending_->WaitFor(timeout_ms)) co_return false;
  polled_ = std::move(pending_->result);
  pending_.reset();
  co_return true;
}

bool BlockingReader::Poll(uint32_t timeout_ms) {
  if (!piece_.empty() || polled_) return true;
  const std::optional<bool> ready = loop_->thread()->RunPiece<bool>(
      &fetched_at_, [&](FileSystem& files) { return PollOnLoop(&files.env(), timeout_ms); });
  if (!ready) polled_.emplace(Fail(loop_->thread()->Refusal()));
  return ready.value_or(true);
}

Result<> BlockingReader::AwaitPoll() {
  const Waiting waiting = loop_->waiting();
  for (bool goes_on = ThreadScopes::KeepWaiting(); goes_on; goes_on = waiting.GoesOn()) {
    if (Poll(waiting.interruptible() ? kKeepWaitingPeriodMs : UINT32_MAX)) return {};
  }
  return PublicFailure(Interrupted());
}

template <class T, class Start>
picket::Result<T> BlockingReader::Run(Start start, std::optional<Mono>* last_piece) {
  const auto owning = [&](FileSystem&) { return KeepingAlive(file_, start()); };
  return RunInterruptibly<picket::Result<T>>(*loop_->thread(), owning, loop_->waiting(last_piece));
}

Result<size_t> BlockingReader::ReadAt(uint64_t offset, void* into, size_t size) {
  return ReadPiecesAt(offset, size, [to = static_cast<char*>(into)](std::string_view piece) mutable {
    to += piece.copy(to, piece.size());
  });
}

Result<size_t> BlockingReader::ReadPiecesAt(uint64_t offset, size_t size,
                                            const std::function<void(std::string_view)>& take) {
  size_t done = 0;
  while (done < size) {
    if (const Buffer bytes = direct_->Read(*loop_->thread(), offset + done, size - done); !bytes.empty()) {
      take(bytes.view());
      done += bytes.size();
      continue;
    }
    const size_t part = std::min(size - done, kReadAtPart);
    const auto pieces = Run<std::vector<Buffer>>([&] { return ReadOnLoop(file_.get(), direct_, offset + done, part); });
    if (!pieces) return PublicFailure(WithPathOfCodedFile(pieces.error(), status_.path));
    const size_t end = done + part;
    for (const Buffer& piece : *pieces) {
      take(piece.view());
      done += piece.size();
    }
    if (done < end) break;
  }
  return done;
}

Result<> BlockingReader::Fetch() {
  if (!piece_.empty()) return {};
  if (pending_ || loop_->waiting().interruptible()) {
    if (auto ready = AwaitPoll(); !ready) return ready;
  }
  auto polled = std::exchange(polled_, std::nullopt);
  auto bytes = polled ? std::move(*polled) : Run<Buffer>([this] { return file_->Read(); }, &fetched_at_);
  if (!bytes) return PublicFailure(WithPathOfCodedFile(bytes.error(), status_.path));
  piece_ = std::move(*bytes);
  return {};
}

Result<size_t> BlockingReader::Read(void* into, size_t size) {
  if (size == 0) return 0;
  if (auto fetched = Fetch(); !fetched) return std::unexpected(fetched.error());
  const size_t part = std::min(size, piece_.size());
  if (part > 0) std::memcpy(into, piece_.data(), part);
  piece_ = part == piece_.size() ? Buffer() : piece_.Slice(part, piece_.size() - part);
  return part;
}

Result<std::string_view> BlockingReader::Next() {
  given_ = Buffer();  // its memory goes round
  if (auto fetched = Fetch(); !fetched) return std::unexpected(fetched.error());
  given_ = std::exchange(piece_, Buffer());
  return given_.empty() ? std::string_view() : given_.view();
}

Result<PlacedBuffer> BlockingReader::NextStriped(size_t chunks) {
  auto piece = Run<PlacedBuffer>([&] { return file_->ReadStriped(chunks); }, &fetched_at_);
  if (!piece) return PublicFailure(WithPathOfCodedFile(piece.error(), status_.path));
  return std::move(*piece);
}

Result<> BlockingReader::Seek(uint64_t offset) {
  if (pending_) {
    if (auto ready = AwaitPoll(); !ready) return ready;
  }
  polled_.reset();
  given_ = Buffer();
  piece_ = Buffer();
  struct SeekTask {
    static Task<Status> Run(FileReader* file, uint64_t to) {
      file->Seek(to);
      co_return Status();
    }
  };
  return Published(
      loop_->thread()->Run<Status>([file = file_.get(), offset](FileSystem&) { return SeekTask::Run(file, offset); }));
}

Result<uint64_t> BlockingReader::Length() {
  return Published(Run<uint64_t>([this] { return file_->Length(); }));
}

}  // namespace picket::client
