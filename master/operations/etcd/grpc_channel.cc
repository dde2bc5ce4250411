#include "master/operations/etcd/grpc_channel.h"

#include <algorithm>
#include <vector>

#include "master/operations/etcd/grpc_connection.h"

namespace picket {
namespace {

// Later calls share the attempt to connect, so it may outlast a short first call, and ends before a long one.
constexpr Nanos kMinConnectTimeout = 2s;
constexpr Nanos kMaxConnectTimeout = 5s;

Error ChannelClosed() { return {Code::kConnectionLost, "the etcd client was closed"}; }

}  // namespace

struct GrpcChannel::State {
  std::shared_ptr<GrpcConnection> Connection(Nanos timeout) {
    auto newest = connections.empty() ? nullptr : connections.back().lock();
    if (newest && newest->TakesCalls()) return newest;
    std::erase_if(connections, [](const auto& connection) { return connection.expired(); });
    newest = GrpcConnection::Open(env, peer, tls, std::clamp(timeout, kMinConnectTimeout, kMaxConnectTimeout));
    connections.push_back(newest);
    return newest;
  }

  static Task<Result<GrpcResponse>> Call(std::shared_ptr<State> self, const char* path, std::string request,
                                         Nanos timeout) {
    if (self->closed) co_return Fail(ChannelClosed());
    struct Registration {
      GrpcCall& call;
      ~Registration() { call.set_waiter(nullptr); }
    };
    const auto call = std::make_shared<GrpcCall>(path, request, self->env.Now() + timeout);
    OneShot<Result<GrpcResponse>> result(self->env);
    const Registration registration{*call};
    call->set_waiter(&result);
    const auto connection = self->Connection(timeout);
    const ScopedTimer timer(self->env, timeout, [connection, call] { connection->TimeOut(*call); });
    connection->Start(call);
    co_return co_await result.Wait();
  }

  Env& env;
  const Endpoint peer;
  const std::shared_ptr<const TlsCredentials> tls;
  std::vector<std::weak_ptr<GrpcConnection>> connections = {};  // all but the last only finish their calls
  bool closed = false;
};

GrpcChannel::GrpcChannel(Env& env, const Endpoint& peer, std::shared_ptr<const TlsCredentials> tls)
    : state_(std::make_shared<State>(env, peer, std::move(tls))) {}

GrpcChannel::~GrpcChannel() {
  state_->closed = true;
  for (const auto& weak : state_->connections) {
    if (const auto connection = weak.lock()) connection->Close(ChannelClosed());
  }
}

Task<Result<GrpcResponse>> GrpcChannel::Call(const char* path, std::string request, Nanos timeout) {
  return State::Call(state_, path, std::move(request), timeout);
}

}  // namespace picket
