#include "common/env/posix/net/socket_relay.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <system_error>

#include "common/base/coding.h"
#include "common/env/one_shot.h"
#include "common/env/posix/net/frame_codec.h"
#include "common/env/posix/net/splicer.h"

namespace picket::posix {
namespace {

// Of a call that returned 0 or -1.
std::unexpected<Error> RelayFailure(ssize_t result) {
  return Fail(Code::kConnectionLost, result == 0 ? "closed by the peer" : std::generic_category().message(errno));
}

bool MayRepeat(ssize_t result) { return result < 0 && (errno == EAGAIN || errno == EINTR); }

}  // namespace

Task<Status> SocketReady(Env& env, asio::ip::tcp::socket& socket, asio::socket_base::wait_type what, Nanos timeout) {
  const auto ready = std::make_shared<OneShot<Code>>(env);
  socket.async_wait(
      what, [ready](const boost::system::error_code& ec) { ready->Set(ec ? Code::kConnectionLost : Code::kOk); });
  const ScopedTimer timer(env, timeout, [ready] { ready->Set(Code::kDeadlineExceeded); });
  const Code outcome = co_await ready->Wait();
  if (outcome == Code::kOk) co_return Status();
  co_return Fail(outcome, outcome == Code::kConnectionLost ? "closed on this side" : "the peer is silent");
}

Task<Status> SocketRelay::ReadExactly(std::span<std::byte> into, Nanos timeout) {
  while (!into.empty()) {
    const ssize_t read = ::recv(from_.native_handle(), into.data(), into.size(), 0);
    if (read > 0) {
      into = into.subspan(static_cast<size_t>(read));
      continue;
    }
    if (!MayRepeat(read)) co_return RelayFailure(read);
    PICKET_CO_TRY(co_await SocketReady(env_, from_, asio::socket_base::wait_read, timeout));
  }
  co_return Status();
}

Task<Result<PayloadRelay::Head>> SocketRelay::RecvHead(Nanos timeout) {
  if (!pipe_in_) {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) co_return RelayFailure(-1);
    pipe_out_ = UniqueFd(ends[0]);
    pipe_in_ = UniqueFd(ends[1]);
    (void)::fcntl(pipe_in_.get(), F_SETPIPE_SZ, static_cast<int>(kMaxFramePayload));  // a smaller one costs more calls
  }
  std::array<std::byte, kFrameHeadSize> prefix{};
  PICKET_CO_TRY(co_await ReadExactly(prefix, timeout));
  const size_t header_size = LoadFixed<uint32_t>(&prefix[4]);
  payload_size_ = LoadFixed<uint32_t>(&prefix[8]);
  if (header_size > kMaxFrameHeader || payload_size_ > kMaxFramePayload) co_return Fail(Code::kCorrupt, "not a frame");
  std::string header(header_size, '\0');
  PICKET_CO_TRY(co_await ReadExactly(std::as_writable_bytes(std::span(header)), timeout));
  if (EncodeFrameHead(header, payload_size_) != prefix) co_return Fail(Code::kCorrupt, "not a frame");
  co_return PayloadRelay::Head{std::move(header), payload_size_};
}

Task<Status> SocketRelay::RelayPayload(asio::ip::tcp::socket& to, Nanos timeout) {
  constexpr Nanos kNoLimit = 24h;  // the owner of `to` closes it when its reader is too slow
  // The pipe is emptied before it is filled again, so EAGAIN is always the socket's.
  for (size_t piped = 0; payload_size_ > 0 || piped > 0;) {
    const bool fills = piped == 0;
    const ssize_t moved =
        fills ? ::splice(from_.native_handle(), nullptr, pipe_in_.get(), nullptr, payload_size_, SPLICE_F_NONBLOCK)
              : SpliceQuietly(pipe_out_.get(), to.native_handle(), piped);
    if (moved > 0) {
      const auto size = static_cast<size_t>(moved);
      payload_size_ -= fills ? size : 0;
      piped = fills ? size : piped - size;
      continue;
    }
    if (!MayRepeat(moved)) co_return RelayFailure(moved);
    if (fills) {
      PICKET_CO_TRY(co_await SocketReady(env_, from_, asio::socket_base::wait_read, timeout));
    } else {
      PICKET_CO_TRY(co_await SocketReady(env_, to, asio::socket_base::wait_write, kNoLimit));
    }
  }
  co_return Status();
}

}  // namespace picket::posix
