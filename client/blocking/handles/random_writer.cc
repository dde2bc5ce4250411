#include "client/blocking/handles/random_writer.h"

#include <algorithm>

#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/core/session/packet.h"

namespace picket::client {
namespace {

constexpr uint64_t kSmallPart = 64 << 10;

Task<Status> SyncAndPublish(picket::RandomWriter* file, std::shared_ptr<LengthPublisher> publisher, uint64_t length) {
  PICKET_CO_TRY(co_await file->Sync());
  co_await publisher->Publish(length);
  co_return Status();
}

}  // namespace

template <class T, class Start>
picket::Result<T> BlockingRandomWriter::Run(Start start, bool ahead) {
  if (interrupted_) return Fail(*interrupted_);
  auto result = AwaitTask<picket::Result<T>>(
      *loop_, [&](FileSystem& files) { return KeepingAlive(file_, start(files)); }, {.ahead = ahead});
  if (!result) return Fail(interrupted_.emplace(result.error()));
  return std::move(*result);
}

Result<> BlockingRandomWriter::WriteAt(uint64_t offset, const void* data, size_t size) {
  const auto* bytes = static_cast<const char*>(data);
  while (size > 0) {
    // Parts end where packets do.
    const size_t part = std::min<uint64_t>(size, kMaxPacketSize - offset % kMaxPacketSize);
    Buffer copy = loop_->Copy({bytes, part});
    auto write = [file = file_.get(), offset, copy](FileSystem&) { return file->WriteAt(offset, copy); };
    // The kernel has taken a small part when the call returns.
    auto done = Run<void>(write, /*ahead=*/part > kSmallPart);
    if (!done) return PublicFailure(done.error());
    offset += part;
    bytes += part;
    size -= part;
    written_ += part;
    end_ = std::max(end_, offset);
  }
  return {};
}

Result<> BlockingRandomWriter::Flush() {
  return Published(Run<void>([file = file_.get()](FileSystem&) { return file->Flush(); }));
}

Result<> BlockingRandomWriter::Sync() {
  return Published(Run<void>([this](FileSystem& files) {
    if (!publisher_) publisher_ = std::make_shared<LengthPublisher>(files, file_->status());
    return SyncAndPublish(file_.get(), publisher_, end_);
  }));
}

Result<FileStatus> BlockingRandomWriter::Close() {
  auto status = Run<proto::FileStatus>([this](FileSystem&) {
    publisher_.reset();
    return file_->Close();
  });
  if (!status) return PublicFailure(status.error());
  return Public(*status, path_);
}

}  // namespace picket::client
