#include "master/operations/etcd/grpc_connection.h"

#include <fmt/format.h>
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>

namespace picket {
namespace {

// No response has to wait for a window update: nghttp2 sends one when half of a window is used.
constexpr auto kHttp2Window = static_cast<int32_t>(2 * kMaxGrpcResponse);
// Enough to recognise HTTP/2, HTTP/1 and TLS.
constexpr size_t kGreetingSize = 5;
// grpc-timeout has at most eight digits.
constexpr int64_t kMaxGrpcTimeoutMs = 99'999'999;

std::string_view AsText(const uint8_t* bytes, size_t size) { return {reinterpret_cast<const char*>(bytes), size}; }

// nghttp2 copies the name and the value.
nghttp2_nv Http2Header(std::string_view name, std::string_view value, uint8_t flags = NGHTTP2_NV_FLAG_NONE) {
  auto bytes = [](std::string_view text) { return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data())); };
  return {bytes(name), bytes(value), name.size(), value.size(), flags};
}

// The network's messages have the form "what, with the address: cause". Those of a Kv do not name the address.
std::string NetworkCause(const Error& error) {
  const size_t colon = error.message.rfind(": ");
  return colon == std::string::npos ? error.message : error.message.substr(colon + 2);
}

Error TlsFailure(const std::string& cause) {
  return Error(Code::kUnavailable, "TLS failed: " + cause)
      .WithNextStep("check `etcd_ca` and `etcd_identity`, and that etcd serves TLS at this address");
}

Error ConnectFailure(Error error) {
  if (error.detail == ErrorDetail::kTlsHandshake && error.code != Code::kDeadlineExceeded) {
    // An address has no space, so the cause begins after the first colon that one follows.
    return TlsFailure(error.message.substr(error.message.find(": ") + 2));
  }
  if (error.code == Code::kInvalidArgument) return TlsFailure(error.message);
  error.message = "cannot connect: " + (error.code == Code::kDeadlineExceeded ? "no answer" : NetworkCause(error));
  return error;
}

Error ReadFailure(const Error& error, bool greeted, bool tls) {
  if (greeted) return {Code::kConnectionLost, "connection lost: " + NetworkCause(error)};
  // In TLS 1.3, a client learns only after its handshake that its certificate is refused.
  if (tls) return TlsFailure(NetworkCause(error));
  return Error(Code::kUnavailable,
               "the peer closed the connection without speaking HTTP/2: it is not etcd, is stopping, or requires TLS "
               "(see `etcd_ca`)")
      .WithNextStep(kCheckEtcdAddress);
}

// An HTTP/2 server begins with a short SETTINGS frame (RFC 9113, section 3.4).
Status CheckGreeting(std::string_view bytes) {
  if (bytes[0] == 0 && bytes[3] == NGHTTP2_SETTINGS) return {};
  const char* cause = "the peer does not speak HTTP/2, so it is not etcd";
  if (bytes.starts_with("HTTP/")) cause = "the peer answered in HTTP/1, so this is not etcd's gRPC port";
  if (bytes.starts_with("\x15\x03")) cause = "the peer requires TLS (see `etcd_ca`)";
  return Fail(Error(Code::kUnavailable, cause).WithNextStep(kCheckEtcdAddress));
}

Error Http2Failure(ssize_t code) {
  return {Code::kConnectionLost, fmt::format("HTTP/2 error: {}", nghttp2_strerror(static_cast<int>(code)))};
}

}  // namespace

// They find calls by stream, because a call that has timed out is gone before nghttp2 forgets its stream.
struct GrpcConnection::Callbacks {
  static GrpcConnection& Of(void* self) { return *static_cast<GrpcConnection*>(self); }

  static ssize_t ReadRequest(nghttp2_session*, int32_t stream, uint8_t* out, size_t size, uint32_t* flags,
                             nghttp2_data_source*, void* self) {
    GrpcCall* const call = Of(self).Find(stream);
    if (call == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;  // resets the stream
    const size_t copied = call->ReadRequest({out, size});
    if (call->request_sent()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(copied);
  }

  static int OnHeader(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_size,
                      const uint8_t* value, size_t value_size, uint8_t, void* self) {
    GrpcCall* const call = Of(self).Find(frame->hd.stream_id);
    if (call != nullptr) call->OnHeader(AsText(name, name_size), AsText(value, value_size));
    return 0;
  }

  static int OnData(nghttp2_session*, uint8_t, int32_t stream, const uint8_t* bytes, size_t size, void* self) {
    GrpcCall* const call = Of(self).Find(stream);
    if (call == nullptr) return 0;
    if (const Status taken = call->OnData(AsText(bytes, size)); !taken) Of(self).Cancel(stream, Fail(taken.error()));
    return 0;
  }

  static int OnFrame(nghttp2_session*, const nghttp2_frame* frame, void* self) {
    const bool of_response = frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA;
    if (!of_response || (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) return 0;
    GrpcConnection& connection = Of(self);
    GrpcCall* const call = connection.Find(frame->hd.stream_id);
    if (call == nullptr) return 0;
    connection.timeouts_ = 0;
    if (call->request_sent()) {
      connection.Finish(frame->hd.stream_id, call->TakeResponse());
    } else {
      connection.Cancel(frame->hd.stream_id, call->TakeResponse());
    }
    return 0;
  }

  // Also for the streams that a GOAWAY has excluded.
  static int OnStreamClosed(nghttp2_session*, int32_t stream, uint32_t code, void* self) {
    if (Of(self).Find(stream) == nullptr) return 0;
    Of(self).Finish(stream, Fail(Code::kUnavailable,
                                 fmt::format("the call ended without a response ({})", nghttp2_http2_strerror(code))));
    return 0;
  }
};

std::shared_ptr<GrpcConnection> GrpcConnection::Open(Env& env, const Endpoint& peer,
                                                     std::shared_ptr<const TlsCredentials> tls, Nanos connect_timeout) {
  auto connection = std::make_shared<GrpcConnection>(env, peer, std::move(tls));
  env.SpawnVital(Run(connection, connect_timeout));
  return connection;
}

GrpcConnection::GrpcConnection(Env& env, Endpoint peer, std::shared_ptr<const TlsCredentials> tls)
    : env_(env), peer_(std::move(peer)), tls_(std::move(tls)) {}

GrpcConnection::~GrpcConnection() { nghttp2_session_del(session_); }

bool GrpcConnection::TakesCalls() const {
  return !closed_ && timeouts_ < kMaxTimeouts &&
         (session_ == nullptr || nghttp2_session_check_request_allowed(session_) != 0);
}

void GrpcConnection::Start(std::shared_ptr<GrpcCall> call) {
  if (session_ == nullptr) return unsent_.push_back(std::move(call));
  Submit(std::move(call));
  Flush();
}

void GrpcConnection::TimeOut(GrpcCall& call) {
  if (std::erase_if(unsent_, [&](const auto& unsent) { return unsent.get() == &call; }) > 0) {
    return call.Finish(Fail(Code::kDeadlineExceeded, "cannot connect: no answer"));
  }
  const auto it = std::ranges::find_if(calls_, [&](const auto& entry) { return entry.second.get() == &call; });
  if (it == calls_.end()) return;
  ++timeouts_;
  Cancel(it->first, Fail(Code::kDeadlineExceeded, "no response in time"));
  Flush();
}

void GrpcConnection::Close(const Error& error) {
  closed_ = true;
  for (const auto& call : std::exchange(unsent_, {})) call->Finish(Fail(error));
  for (const auto& [stream, call] : std::exchange(calls_, {})) call->Finish(Fail(error));
  if (conn_) conn_->Close();
}

Task<> GrpcConnection::Run(std::shared_ptr<GrpcConnection> self, Nanos connect_timeout) {
  Net& net = self->env_.net();
  Result<std::unique_ptr<FrameConn>> conn;
  if (self->tls_) {
    conn = co_await net.ConnectForTls(self->peer_, connect_timeout, *self->tls_, "h2");
  } else {
    conn = co_await net.ConnectForBytes(self->peer_, connect_timeout);
  }
  if (!conn) self->Close(ConnectFailure(conn.error()));
  if (self->closed_) co_return;
  self->OnConnected(std::move(*conn));
  while (!self->closed_) {
    const auto frame = co_await self->conn_->Recv();
    if (frame) {
      self->Receive(frame->header);
      self->Receive(frame->payload.buffer().view());
    } else {
      self->Close(ReadFailure(frame.error(), !self->greeting_.empty(), self->tls_ != nullptr));
    }
  }
}

void GrpcConnection::OnConnected(std::unique_ptr<FrameConn> conn) {
  conn_ = std::move(conn);
  nghttp2_session_callbacks* callbacks = nullptr;
  PICKET_CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);  // these calls fail only without memory
  nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::OnHeader);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::OnData);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::OnFrame);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::OnStreamClosed);
  PICKET_CHECK(nghttp2_session_client_new(&session_, callbacks, this) == 0);
  nghttp2_session_callbacks_del(callbacks);
  const std::array<nghttp2_settings_entry, 2> settings{
      {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0}, {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kHttp2Window}}};
  PICKET_CHECK(nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings.data(), settings.size()) == 0);
  PICKET_CHECK(nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kHttp2Window) == 0);
  for (auto& call : std::exchange(unsent_, {})) Submit(std::move(call));
  Flush();
}

void GrpcConnection::Submit(std::shared_ptr<GrpcCall> call) {
  const int64_t left_ms = std::chrono::ceil<std::chrono::milliseconds>(call->deadline() - env_.Now()).count();
  const std::string timeout = fmt::format("{}m", std::clamp<int64_t>(left_ms, 1, kMaxGrpcTimeoutMs));
  const std::string authority = peer_.ToString();
  const std::array headers{
      Http2Header(":method", "POST"),
      Http2Header(":scheme", tls_ ? "https" : "http"),
      Http2Header(":path", call->path()),
      Http2Header(":authority", authority),
      Http2Header("te", "trailers"),
      Http2Header("grpc-timeout", timeout, NGHTTP2_NV_FLAG_NO_INDEX),
      Http2Header("content-type", "application/grpc"),
      Http2Header("hasleader", "true"),  // a member without a leader refuses the call instead of holding it
  };
  const nghttp2_data_provider body{.source = {}, .read_callback = Callbacks::ReadRequest};
  const int32_t stream = nghttp2_submit_request(session_, nullptr, headers.data(), headers.size(), &body, nullptr);
  if (stream < 0) return call->Finish(Fail(Http2Failure(stream)));
  calls_.emplace(stream, std::move(call));
}

void GrpcConnection::Receive(std::string_view bytes) {
  if (closed_ || bytes.empty()) return;
  if (greeting_.size() < kGreetingSize) {
    const std::string_view more = bytes.substr(0, kGreetingSize - greeting_.size());
    greeting_ += more;
    if (greeting_.size() == kGreetingSize) {
      if (const Status http2 = CheckGreeting(greeting_); !http2) return Close(http2.error());
    }
  }
  const ssize_t used = nghttp2_session_mem_recv(session_, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  if (used < 0) return Close(Http2Failure(used));
  Flush();
}

void GrpcConnection::Flush() {
  for (bool more = true; more;) {
    std::string out;
    while (more && out.size() < kMaxFramePayload) {
      const uint8_t* bytes = nullptr;
      const ssize_t size = nghttp2_session_mem_send(session_, &bytes);
      if (size < 0) return Close(Http2Failure(size));
      more = size > 0;
      if (more) out += AsText(bytes, static_cast<size_t>(size));
    }
    // If the connection is broken, Run learns the cause.
    if (!out.empty()) conn_->Send(Frame(std::move(out), Payload()));
  }
  // nghttp2 stops reading after a protocol error.
  if (nghttp2_session_want_read(session_) == 0 || (calls_.empty() && !TakesCalls())) {
    Close(Error(Code::kConnectionLost, "connection lost: the peer violated HTTP/2"));
  }
}

GrpcCall* GrpcConnection::Find(int32_t stream) {
  const auto it = calls_.find(stream);
  return it == calls_.end() ? nullptr : it->second.get();
}

void GrpcConnection::Finish(int32_t stream, Result<GrpcResponse> result) {
  calls_.extract(stream).mapped()->Finish(std::move(result));
}

void GrpcConnection::Cancel(int32_t stream, Result<GrpcResponse> result) {
  nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream, NGHTTP2_CANCEL);
  Finish(stream, std::move(result));
}

}  // namespace picket
