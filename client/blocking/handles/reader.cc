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

}  // namespace

// A sequential read that may outlive the Poll that began it, and the reader too.
struct BlockingReader::PendingRead {
  explicit PendingRead(Env& env) : done(env) {}

  static Task<> Complete(std::shared_ptr<PendingRead> self, FileReader* file) {
    self->result.emplace(co_await file->Read());
    self->done.NotifyAll();
  }

  Signal done;
  std::optional<picket::Result<Buffer>> result;
  std::unique_ptr<FileReader> kept_alive;
};

BlockingReader::BlockingReader(std::shared_ptr<LoopThread> loop, std::unique_ptr<FileReader> file, std::string path)
    : loop_(std::move(loop)), file_(std::move(file)), status_(Public(file_->status(), std::move(path))) {}

BlockingReader::~BlockingReader() {
  if (pending_) {
    pending_->kept_alive = std::move(file_);
    loop_->Dispose(std::make_unique<std::shared_ptr<PendingRead>>(std::move(pending_)));
  } else {
    loop_->Dispose(std::move(file_));
  }
}

Task<bool> BlockingReader::PollOnLoop(Env* env, Nanos timeout) {
  if (!pending_) {
    pending_ = std::make_shared<PendingRead>(*env);
    env->Spawn(PendingRead::Complete(pending_, file_.get()));
  }
  if (!pending_->result) co_await pending_->done.WaitFor(timeout);
  if (!pending_->result) co_return false;
  polled_ = std::move(pending_->result);
  pending_.reset();
  co_return true;
}

bool BlockingReader::Poll(uint32_t timeout_ms) {
  if (!piece_.empty() || polled_) return true;
  return loop_->RunPiece<bool>(
      &fetched_at_, [&](FileSystem& files) { return PollOnLoop(&files.env(), std::chrono::milliseconds(timeout_ms)); });
}

std::optional<picket::Result<Buffer>> BlockingReader::TakePolled() {
  while (pending_) Poll(UINT32_MAX);
  return std::exchange(polled_, std::nullopt);
}

Result<size_t> BlockingReader::ReadAt(uint64_t offset, void* into, size_t size) {
  size_t done = 0;
  while (done < size) {
    const size_t part = std::min(size - done, kReadAtPart);
    const auto pieces = loop_->Run<picket::Result<std::vector<Buffer>>>(
        [file = file_.get(), offset, done, part](FileSystem&) { return file->ReadPieces(offset + done, part); });
    if (!pieces) return PublicFailure(WithPathOfCodedFile(pieces.error(), status_.path));
    const size_t end = done + part;
    for (const Buffer& piece : *pieces) {
      std::memcpy(static_cast<std::byte*>(into) + done, piece.data(), piece.size());
      done += piece.size();
    }
    if (done < end) break;
  }
  return done;
}

Result<> BlockingReader::Fetch() {
  if (!piece_.empty()) return {};
  auto polled = TakePolled();
  const auto read = [this](FileSystem&) { return file_->Read(); };
  auto bytes = polled ? std::move(*polled) : loop_->RunPiece<picket::Result<Buffer>>(&fetched_at_, read);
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
  auto piece = loop_->RunPiece<picket::Result<PlacedBuffer>>(
      &fetched_at_, [this, chunks](FileSystem&) { return file_->ReadStriped(chunks); });
  if (!piece) return PublicFailure(WithPathOfCodedFile(piece.error(), status_.path));
  return std::move(*piece);
}

Result<> BlockingReader::Seek(uint64_t offset) {
  TakePolled();
  piece_ = Buffer();
  struct SeekTask {
    static Task<Status> Run(FileReader* file, uint64_t to) {
      file->Seek(to);
      co_return Status();
    }
  };
  auto status =
      loop_->Run<Status>([file = file_.get(), offset](FileSystem&) { return SeekTask::Run(file, offset); });
  if (!status) return PublicFailure(status.error());
  return {};
}

Result<uint64_t> BlockingReader::Length() {
  auto length =
      loop_->Run<picket::Result<uint64_t>>([file = file_.get()](FileSystem&) { return file->Length(); });
  if (!length) return PublicFailure(length.error());
  return *length;
}

}  // namespace picket::client
