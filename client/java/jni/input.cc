#include "client/java/jni/input.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "client/java/jni/statuses.h"

namespace picket::java {
namespace {

template <class T>
Task<T> KeepingAlive([[maybe_unused]] std::shared_ptr<void> owner, Task<T> task) {
  co_return co_await std::move(task);
}

}  // namespace

Task<Status> Input::OpenFile(std::shared_ptr<File> file, gateway::Actor& actor, Decoder& /*arguments*/,
                             Encoder& reply) {
  auto opened = co_await actor.fs.Open(actor.path);
  if (!opened) co_return gateway::AsFileRequest(Fail(opened.error()), actor.path);
  file->reader = std::move(*opened);
  file->stream.emplace(actor.fs.env());
  const auto length = co_await file->reader->Length();
  if (!length) co_return Fail(length.error());
  PutStatus(file->reader->status(), reply);
  reply.Put(*length, file->reader->status().open());
  co_return Status();
}

Task<Result<Buffer>> Input::NextPiece(std::shared_ptr<File> file, uint64_t position) {
  const auto turn = co_await file->stream->Lock();
  file->reader->Seek(position);
  co_return co_await file->reader->Read();
}

Task<Status> Input::DropStream(std::shared_ptr<File> file) {
  const auto turn = co_await file->stream->Lock();
  file->reader->Seek(UINT64_MAX);  // where no stream can be, so the present one goes
  co_return Status();
}

Result<std::string> Input::Open(const Request& request, const KeepWaiting& keep_waiting) {
  path_ = request.path;
  return session_->Run(std::bind_front(OpenFile, file_.get()), request, keep_waiting);
}

Result<std::vector<Buffer>> Input::ReadAt(uint64_t position, size_t size, const KeepWaiting& keep_waiting) const {
  return RunInterruptibly<std::vector<Buffer>>(session_->loop(), keep_waiting, [&](FileSystem&) {
    return KeepingAlive(file_.get(), file_.get()->reader->ReadPieces(position, std::min(size, kMaxReadBytes)));
  });
}

Result<Buffer> Input::Read(uint64_t position, size_t size, const KeepWaiting& keep_waiting) {
  const uint64_t piece_end = piece_begin_ + piece_.size();
  if (position < piece_begin_ || position >= piece_end) {
    piece_ = Buffer();  // its memory can take the next one
    piece_begin_ = position;
    // After a seek, a megabyte would be wasted on a reader of footers and indexes.
    const auto fetch = [&](FileSystem&) {
      if (position == piece_end) return NextPiece(file_.get(), position);
      const size_t exact = std::min<size_t>(size, PieceStream::kPieceSize);
      return KeepingAlive(file_.get(), file_.get()->reader->ReadAt(position, exact));
    };
    auto piece = RunInterruptibly<Buffer>(session_->loop(), keep_waiting, fetch, &fetched_at_);
    if (!piece) return piece;
    piece_ = std::move(*piece);
  }
  const size_t skipped = position - piece_begin_;
  return piece_.Slice(skipped, std::min(size, piece_.size() - skipped));
}

Result<uint64_t> Input::Length(const KeepWaiting& keep_waiting) const {
  return RunInterruptibly<uint64_t>(session_->loop(), keep_waiting, [&](FileSystem&) {
    return KeepingAlive(file_.get(), file_.get()->reader->Length());
  });
}

Status Input::Unbuffer(const KeepWaiting& keep_waiting) {
  piece_ = Buffer();
  return RunInterruptibly<void>(session_->loop(), keep_waiting, [&](FileSystem&) { return DropStream(file_.get()); });
}

}  // namespace picket::java
