#include "common/env/posix/tls/tls_frames.h"

#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <system_error>

#include "common/env/posix/disk/posix_file.h"

namespace picket::posix {
namespace {

// Of plaintext, for one send(2). Its records fit 256 KiB, which stay in the processor's cache.
constexpr size_t kEncryptedPerSend = 15 * TlsStream::kRecordBytes;
constexpr size_t kFileBytesPerRead = 4 * TlsStream::kRecordBytes;

// Cuts a sequence of pieces into full records. Only what is smaller than a record is copied.
class RecordPacker {
 public:
  explicit RecordPacker(TlsStream& stream) : stream_(stream) {}

  Status Add(std::span<const std::byte> bytes) {
    while (!bytes.empty()) {
      size_t size = bytes.size() - bytes.size() % record_.size();
      if (filled_ == 0 && size > 0) {
        PICKET_TRY(stream_.Write(bytes.first(size)));
      } else {
        size = std::min(bytes.size(), room());
        std::memcpy(record_.data() + filled_, bytes.data(), size);
        filled_ += size;
        if (room() == 0) PICKET_TRY(EndRecord());
      }
      bytes = bytes.subspan(size);
    }
    return {};
  }

  // Returns how much of `size` it has added, at least one byte.
  Result<size_t> AddFrom(const FileSlice& slice, size_t skip, size_t size) {
    std::array<std::byte, kFileBytesPerRead> bytes;
    const int fd = static_cast<const PosixFile*>(slice.file.get())->fd();
    size = std::min({size, slice.size - skip, bytes.size() - filled_});
    const auto offset = static_cast<off_t>(slice.offset + skip);
    const ssize_t read = RetryOnEintr([&] { return ::pread(fd, bytes.data(), size, offset); });
    if (read < 0) return Fail(Code::kConnectionLost, std::generic_category().message(errno));
    if (read == 0) return Fail(Code::kConnectionLost, "a file to send is shorter than its slice");
    PICKET_TRY(Add(std::span(bytes).first(static_cast<size_t>(read))));
    return static_cast<size_t>(read);
  }

  Status EndRecord() {
    return filled_ == 0 ? Status() : stream_.Write(std::span(record_).first(std::exchange(filled_, 0)));
  }

 private:
  size_t room() const { return record_.size() - filled_; }

  TlsStream& stream_;
  std::array<std::byte, TlsStream::kRecordBytes> record_;
  size_t filled_ = 0;
};

}  // namespace

Status EncryptQueued(SendQueue& queue, TlsStream& stream) {
  if (queue.AtClearPayload()) return {};
  RecordPacker packer(stream);
  std::array<iovec, SendQueue::kPiecesMax> pieces;
  size_t left = std::min(queue.bytes(), kEncryptedPerSend);
  stream.Reserve(left);
  while (left > 0 && !queue.AtClearPayload()) {
    SendQueue::Batch batch = queue.Next(pieces);
    if (!batch.lent.empty()) pieces[batch.pieces++] = {const_cast<std::byte*>(batch.lent.data()), batch.lent.size()};
    size_t taken = 0;
    if (batch.file != nullptr) {
      PICKET_ASSIGN(read, packer.AddFrom(*batch.file, batch.file_sent, left));
      taken = read;
    }
    for (const iovec& piece : std::span(pieces).first(batch.pieces)) {
      const size_t size = std::min(piece.iov_len, left - taken);
      PICKET_TRY(packer.Add({static_cast<const std::byte*>(piece.iov_base), size}));
      taken += size;
    }
    if (taken == 0) break;
    queue.Consume(taken);
    left -= taken;
  }
  return packer.EndRecord();
}

std::array<FrameDecoder::Space, 2> TlsSpaces(TlsStream& stream, FrameDecoder& decoder) {
  // What comes with the next header may be the next clear payload, which has to be copied from there.
  if (decoder.AtClearPayload()) return {decoder.Spaces()[0], stream.Space(/*large=*/false)};
  return {stream.Space(stream.space_was_filled() || decoder.PayloadLeft() > TlsStream::kRecordBytes), {}};
}

void TlsFilled(TlsStream& stream, FrameDecoder& decoder, size_t size) {
  const size_t clear = decoder.AtClearPayload() ? std::min(size, decoder.PayloadLeft()) : 0;
  decoder.Filled(clear);
  stream.Filled(size - clear);
}

size_t TlsPayloadLeft(const FrameDecoder& decoder) {
  const size_t left = decoder.PayloadLeft();
  // OpenSSL may hold most of a record already.
  return decoder.AtClearPayload() ? left : left - std::min(left, TlsStream::kRecordBytes);
}

Result<std::optional<Frame>> NextTlsFrame(TlsStream& stream, FrameDecoder& decoder) {
  for (;;) {
    auto next = decoder.Next();
    if (!next || next->has_value()) return next;
    const bool clear = decoder.AtClearPayload();
    if (clear && stream.InRecord()) return Fail(Code::kCorrupt, kClearPayloadInRecord);
    if (!stream.has_input() && !stream.InRecord()) return std::nullopt;
    const FrameDecoder::Space space = decoder.Spaces()[0];
    PICKET_ASSIGN(size, clear ? stream.TakeInput(space) : stream.Read(space));
    decoder.Filled(size);
  }
}

Result<std::optional<Frame>> NextTlsBytes(TlsStream& stream) {
  PICKET_ASSIGN(bytes, stream.ReadAll());
  if (bytes.empty()) return std::nullopt;
  return Frame("", std::move(bytes));
}

}  // namespace picket::posix
