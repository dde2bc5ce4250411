#include "common/env/posix/net/socket_io.h"

#include <sys/sendfile.h>
#include <sys/socket.h>

#include <system_error>

#include "common/env/posix/disk/posix_file.h"
#include "common/env/posix/tls/tls_frames.h"

namespace picket::posix {
namespace {

// As send(2), or 0 when there is nothing to send yet. ENODATA: a file has ended early. Consumes what was sent.
ssize_t SendNextBatch(int socket, SendQueue& queue, Splicer& splicer) {
  std::array<iovec, SendQueue::kPiecesMax> pieces;
  const SendQueue::Batch batch = queue.Next(pieces);
  ssize_t sent = 0;
  if (batch.file != nullptr) {
    const auto* file = static_cast<const PosixFile*>(batch.file->file.get());
    auto offset = static_cast<off_t>(batch.file->offset + batch.file_sent);
    sent = ::sendfile(socket, file->fd(), &offset, batch.file->size - batch.file_sent);
    if (sent == 0) {
      errno = ENODATA;
      return -1;
    }
  } else if (!batch.lent.empty()) {
    sent = splicer.Send(socket, batch.lent);
  } else if (batch.pieces > 0) {
    msghdr message{};
    message.msg_iov = pieces.data();
    message.msg_iovlen = batch.pieces;
    sent = ::sendmsg(socket, &message, MSG_NOSIGNAL | (batch.payload_follows ? MSG_MORE : 0));
  }
  if (sent > 0) queue.Consume(static_cast<size_t>(sent));
  return sent;
}

// Likewise, for records and for the payloads that go outside TLS.
ssize_t SendNextRecords(int socket, SendQueue& queue, TlsStream& tls, Splicer& splicer) {
  const std::span<const std::byte> records = tls.output();
  const bool clear_follows = queue.AtClearPayload();
  if (records.empty()) {
    if (clear_follows) return SendNextBatch(socket, queue, splicer);
    queue.Consume(0);  // empty frames of a byte stream
    return 0;
  }
  const ssize_t sent = ::send(socket, records.data(), records.size(), MSG_NOSIGNAL | (clear_follows ? MSG_MORE : 0));
  if (sent > 0) tls.Sent(static_cast<size_t>(sent));
  return sent;
}

}  // namespace

Result<SendEnd> SendQueued(int socket, SendQueue& queue, TlsStream* tls, Splicer& splicer, size_t limit) {
  for (size_t total = 0; !queue.empty() || (tls != nullptr && !tls->output().empty());) {
    if (total >= limit) return SendEnd::kLimitReached;
    if (tls != nullptr && tls->output().empty()) PICKET_TRY(EncryptQueued(queue, *tls));
    const ssize_t sent =
        tls != nullptr ? SendNextRecords(socket, queue, *tls, splicer) : SendNextBatch(socket, queue, splicer);
    if (sent == 0) break;
    if (sent > 0) {
      total += static_cast<size_t>(sent);
    } else if (errno == EAGAIN) {
      return SendEnd::kSocketFull;
    } else if (errno == ENODATA) {
      return Fail(Code::kConnectionLost, "a file to send is shorter than its slice");
    } else if (errno != EINTR) {
      return Fail(Code::kConnectionLost, std::generic_category().message(errno));
    }
  }
  return SendEnd::kNothingLeft;
}

std::array<FrameDecoder::Space, 2> FrameReader::Spaces() const {
  return tls_ != nullptr ? TlsSpaces(*tls_, *decoder_) : decoder_->Spaces();
}

void FrameReader::Filled(size_t size) const {
  tls_ != nullptr ? TlsFilled(*tls_, *decoder_, size) : decoder_->Filled(size);
}

size_t FrameReader::PayloadLeft() const {
  return tls_ != nullptr ? TlsPayloadLeft(*decoder_) : decoder_->PayloadLeft();
}

Result<std::optional<Frame>> FrameReader::Next() const {
  if (tls_ == nullptr) return decoder_->Next();
  return framed_ ? NextTlsFrame(*tls_, *decoder_) : NextTlsBytes(*tls_);
}

FrameReader::Batch FrameReader::ReadFrames(int socket, size_t limit) const {
  Batch batch;
  while (batch.frames.empty() && batch.bytes < limit) {
    const auto [first, second] = Spaces();
    const std::array<iovec, 2> pieces = {{{first.data(), first.size()}, {second.data(), second.size()}}};
    const ssize_t size = RetryOnEintr([&] { return ::readv(socket, pieces.data(), 2); });
    if (size <= 0) {
      if (size == 0) batch.lost = "closed by the peer";
      if (size < 0 && errno != EAGAIN) batch.lost = std::generic_category().message(errno);
      break;
    }
    Filled(static_cast<size_t>(size));
    batch.bytes += static_cast<size_t>(size);
    auto next = Next();
    for (; next && next->has_value(); next = Next()) batch.frames.emplace_back(std::move(**next));
    if (!next) batch.frames.emplace_back(Fail(std::move(next).error()));
  }
  return batch;
}

}  // namespace picket::posix
