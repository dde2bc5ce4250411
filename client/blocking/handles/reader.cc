#include "client/blocking/handles/reader.h"

#include <algorithm>
#include <cstring>

#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/core/read/coded_chunk.h"

namespace picket::client {
namespace {

// The chunkserver that wrote the message knows only the chunk.
picket::Error WithPathOfCodedFile(picket::Error error, const std::string& path) {
  if (IsAboutOtherFragments(error)) error.message = path + ": " + error.message;
  return error;
}

}  // namespace

BlockingReader::BlockingReader(std::shared_ptr<LoopThread> loop, std::unique_ptr<FileReader> file, std::string path)
    : loop_(std::move(loop)), file_(std::move(file)), status_(Public(file_->status(), std::move(path))) {}

BlockingReader::~BlockingReader() { loop_->Dispose(std::move(file_)); }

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
  auto bytes = loop_->RunPiece<picket::Result<Buffer>>(&fetched_at_, [this](FileSystem&) { return file_->Read(); });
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
