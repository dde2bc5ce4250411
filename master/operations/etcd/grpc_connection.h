// One HTTP/2 connection to etcd, with a stream for each call. nghttp2 encodes and decodes; the bytes travel through
// Env's network. A task of its own connects and then reads, and keeps the object alive until the connection ends.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "master/operations/etcd/grpc_call.h"

struct nghttp2_session;

namespace picket {

class GrpcConnection {
 public:
  // A peer that has vanished looks like a slow one. After so many time-outs in a row the connection takes no more
  // calls.
  static constexpr int kMaxTimeouts = 3;

  static std::shared_ptr<GrpcConnection> Open(Env& env, const Endpoint& peer, std::shared_ptr<const TlsCredentials> tls,
                                              Nanos connect_timeout);
  GrpcConnection(Env& env, Endpoint peer, std::shared_ptr<const TlsCredentials> tls);
  ~GrpcConnection();
  GrpcConnection(const GrpcConnection&) = delete;
  GrpcConnection& operator=(const GrpcConnection&) = delete;

  // False after a failure, a GOAWAY or kMaxTimeouts. The connection then closes when its last call has ended.
  bool TakesCalls() const;
  // REQUIRES: TakesCalls().
  void Start(std::shared_ptr<GrpcCall> call);
  // Ends the call with kDeadlineExceeded and resets its stream.
  void TimeOut(GrpcCall& call);
  // Ends all calls with `error`.
  void Close(const Error& error);

 private:
  struct Callbacks;

  static Task<> Run(std::shared_ptr<GrpcConnection> self, Nanos connect_timeout);
  void OnConnected(std::unique_ptr<FrameConn> conn);
  void Submit(std::shared_ptr<GrpcCall> call);
  void Receive(std::string_view bytes);
  // Sends what nghttp2 has queued, and closes the connection if it is of no more use. Not from nghttp2's callbacks.
  void Flush();
  GrpcCall* Find(int32_t stream);
  void Finish(int32_t stream, Result<GrpcResponse> result);
  void Cancel(int32_t stream, Result<GrpcResponse> result);

  Env& env_;
  const Endpoint peer_;
  const std::shared_ptr<const TlsCredentials> tls_;     // null: without TLS
  std::unique_ptr<FrameConn> conn_;                     // null while connecting
  nghttp2_session* session_ = nullptr;                  // likewise
  std::vector<std::shared_ptr<GrpcCall>> unsent_;       // started while connecting
  std::map<int32_t, std::shared_ptr<GrpcCall>> calls_;  // by stream
  std::string greeting_;                                // the peer's first bytes
  int timeouts_ = 0;
  bool closed_ = false;
};

}  // namespace picket
