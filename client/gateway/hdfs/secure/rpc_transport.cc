#include "client/gateway/hdfs/secure/rpc_transport.h"

#include <fmt/format.h>

#include "common/base/mutation.h"

namespace picket::gateway {
namespace {

constexpr size_t kFrameLengthBytes = 4;
constexpr size_t kMaxWrappingBytes = 1024;  // that a token and its own frame add

Result<size_t> RpcFrameSize(const void* prefix, size_t max_size) {
  const size_t size = LoadBigEndian32(prefix);
  if (size <= max_size) return size;
  return Fail(Code::kInvalidArgument, fmt::format("a request of {} bytes; the limit is {}", size, max_size));
}

Error NotWrapped() {
  return Error(Code::kPermissionDenied, "a request lacks the protection that its connection has agreed")
      .WithNextStep("use a client that implements hadoop.rpc.protection, and check the network for interference");
}

}  // namespace

void RpcTransport::Protect(std::unique_ptr<SaslMechanism> layer, bool clear_requests) {
  layer_ = std::move(layer);
  clear_requests_ = clear_requests;
}

Task<Result<Buffer>> RpcTransport::ReadPlain(size_t max_size) {
  PICKET_CO_ASSIGN(prefix, co_await stream_.Read(kFrameLengthBytes));
  PICKET_CO_ASSIGN(size, RpcFrameSize(prefix.data(), max_size));
  PICKET_CO_ASSIGN(bytes, co_await stream_.Read(size));
  co_return Buffer::Copy(bytes.view());  // so that a waiting call does not hold a whole receive buffer
}

Task<Status> RpcTransport::Unwrap(std::string_view sasl_message) {
  hadoop::Sasl message;
  PICKET_CO_TRY(ParseMessage("the SASL message", sasl_message, &message));
  if (message.state() != kSaslWrap) co_return Fail(NotWrapped());
  const auto turn = co_await layer_lock_.Lock();
  PICKET_CO_ASSIGN(bytes, co_await layer_->Unwrap(std::move(*message.mutable_token())));
  if (has_input()) {
    unwrapped_.erase(0, taken_).append(bytes);
  } else {
    unwrapped_.swap(bytes);
  }
  taken_ = 0;
  co_return Status();
}

Task<Result<Buffer>> RpcTransport::ReadProtected(size_t max_size) {
  for (;;) {
    if (const auto rest = std::string_view(unwrapped_).substr(taken_); rest.size() >= kFrameLengthBytes) {
      PICKET_CO_ASSIGN(size, RpcFrameSize(rest.data(), max_size));
      if (rest.size() >= kFrameLengthBytes + size) {
        taken_ += kFrameLengthBytes + size;
        co_return Buffer::Copy(rest.substr(kFrameLengthBytes, size));
      }
    }
    auto bytes = co_await ReadPlain(max_size + kMaxWrappingBytes);
    if (!bytes) co_return bytes;
    RpcFrame outer;
    PICKET_CO_TRY(ParseRpcFrame(bytes->view(), &outer));
    if (outer.header.call_id() != kSaslCallId) {
      if (clear_requests_ || PICKET_MUTANT(gateway_requires_wrapping)) co_return bytes;
      co_return Fail(NotWrapped());
    }
    PICKET_CO_TRY(co_await Unwrap(outer.body));
  }
}

Task<> RpcTransport::Send(std::string frame) {
  if (!layer_) {
    stream_.Send(std::move(frame));
    co_return;
  }
  const auto turn = co_await layer_lock_.Lock();
  auto token = co_await layer_->Wrap(std::move(frame));
  if (!token) {
    stream_.Close();  // no error can be sent either
    co_return;
  }
  hadoop::Sasl message;
  message.set_token(std::move(*token));
  stream_.Send(SaslResponseFrame(kSaslWrap, std::move(message)));
}

}  // namespace picket::gateway
