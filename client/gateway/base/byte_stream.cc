#include "client/gateway/base/byte_stream.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

namespace picket::gateway {

ByteStream::ByteStream(Env& env, std::unique_ptr<FrameConn> conn)
    : env_(env), conn_(std::move(conn)), deadline_(env.Now() + kRequestTimeout) {
  if (const auto peer = ParseEndpoint(conn_->Peer())) peer_host_ = peer->host;
  constexpr std::string_view kMapped = "::ffff:";  // an IPv4 client of an IPv6 socket
  if (peer_host_.starts_with(kMapped)) peer_host_.erase(0, kMapped.size());
}

Task<Status> ByteStream::Fill() {
  while (input_.empty()) {
    const bool prompt = env_.Now() - waiting_since_ < patience;
    PICKET_CO_ASSIGN(frame, co_await conn_->Recv());
    arrived_ = env_.Now();
    arrived_ -= conn_->InputAge();
    if (prompt) waiting_since_ = arrived_;
    input_ = frame.payload.buffer();
    if (!frame.header.empty()) input_ = Buffer::Copy(frame.header + std::string(input_.view()));
    if (incoming_) incoming_->Apply(input_.view(), input_.data());
  }
  co_return Status();
}

Task<Status> ByteStream::AwaitRequest(Nanos idle_timeout) {
  if (input_.empty()) {
    idle_since_ = env_.Now();
    deadline_ = idle_since_ + idle_timeout;
    PICKET_CO_TRY(co_await Fill());
    idle_since_ = Mono::max();
  }
  waiting_since_ = arrived_;
  ExpireAfter(kRequestTimeout);
  co_return Status();
}

Task<Result<Buffer>> ByteStream::ReadSome(size_t max_size) {
  if (input_.empty()) PICKET_CO_TRY(co_await Fill());
  Buffer piece = input_.Slice(0, std::min(max_size, input_.size()));
  Skip(piece.size());
  co_return piece;
}

Task<Result<Buffer>> ByteStream::Read(size_t size) {
  if (size == 0) co_return Buffer();
  if (input_.empty()) PICKET_CO_TRY(co_await Fill());
  if (input_.size() >= size) {
    Buffer piece = input_.Slice(0, size);
    Skip(size);
    co_return piece;
  }
  Buffer whole = env_.Allocate(size);
  for (size_t filled = 0; filled < size;) {
    PICKET_CO_TRY(co_await Fill());
    const size_t taken = std::min(size - filled, input_.size());
    std::memcpy(whole.data() + filled, input_.data(), taken);
    Skip(taken);
    filled += taken;
  }
  co_return whole;
}

Task<Result<Buffer>> ByteStream::ReadDelimited(size_t max_size) {
  uint64_t size = 0;
  for (int shift = 0; shift < 35; shift += 7) {
    if (input_.empty()) PICKET_CO_TRY(co_await Fill());
    const auto byte = static_cast<uint8_t>(buffered().front());
    Skip(1);
    size |= uint64_t{byte & 0x7fu} << shift;
    if (size > max_size) break;
    if (byte < 0x80) co_return co_await Read(size);
  }
  co_return Fail(Code::kInvalidArgument, fmt::format("a message is longer than the limit of {} bytes", max_size));
}

void ByteStream::Encrypt(std::unique_ptr<StreamCipher> incoming, std::unique_ptr<StreamCipher> outgoing) {
  incoming_ = std::move(incoming);
  outgoing_ = std::move(outgoing);
  incoming_->Apply(input_.view(), input_.data());
}

bool ByteStream::Send(std::string head, Buffer body) {
  if (outgoing_) outgoing_->Apply(head, head.data());
  if (outgoing_ && !body.empty()) {
    const Buffer clear = std::exchange(body, env_.Allocate(body.size()));  // others may share it
    outgoing_->Apply(clear.view(), body.data());
  }
  while (body.size() > kMaxFramePayload) {
    conn_->Send(Frame(std::exchange(head, {}), body.Slice(0, kMaxFramePayload)));
    body = body.Slice(kMaxFramePayload, body.size() - kMaxFramePayload);
  }
  std::string_view rest = head;
  for (; rest.size() > kMaxFrameHeader; rest.remove_prefix(kMaxFrameHeader)) {
    conn_->Send(Frame(std::string(rest.substr(0, kMaxFrameHeader)), Payload()));
  }
  head.erase(0, head.size() - rest.size());
  return conn_->Send(Frame(std::move(head), std::move(body)));
}

Task<> ByteStream::Linger() {
  ExpireAfter(kRequestTimeout);
  co_await Drained(0);
  idle_since_ = env_.Now();
  do {
    input_ = Buffer();
  } while (co_await Fill());
}

}  // namespace picket::gateway
