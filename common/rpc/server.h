// Serves calls on one port, and perhaps a local socket. Handlers are registered by method before Start.
//
// A request whose caller has given up before the work began is dropped unanswered. A frame that is not
// a request closes its connection. Handlers run as tasks of the environment: they may use the objects
// that registered them, which must live until its teardown (env.h).
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "common/base/release.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "common/rpc/deadline.h"
#include "common/rpc/methods.h"
#include "common/rpc/stats.h"
#include "proto/rpc.pb.h"

namespace picket {

class FairScheduler;

struct RpcRequest {
  proto::Method method = proto::METHOD_UNKNOWN;
  uint32_t release = kRelease;  // of the caller
  std::string body;
  std::unique_ptr<google::protobuf::Message> message;  // `body`, parsed; null before the gate and for a raw handler
  Payload payload;       // always a buffer or empty
  Deadline deadline;
  std::string peer;      // for messages only
  std::shared_ptr<const PeerIdentity> identity;  // of the connection; null without TLS
  bool local_socket = false;                     // FrameConn::OnLocalSocket
  RpcRequest() = default;
  // REQUIRES: it is the request type of the method.
  template <class Request>
  Request& As() const {
    auto* const typed = dynamic_cast<Request*>(message.get());
    PICKET_CHECK(typed != nullptr);
    return *typed;
  }
};

// Decides whether a response may leave, at the moment at which it would.
class ReplyGuard {
 public:
  virtual ~ReplyGuard() = default;
  // An error replaces the response.
  virtual Status CheckReply(proto::Method method) = 0;
  // Whether such a response must first be passed to Hold.
  virtual bool Holds(proto::Method method) = 0;
  // Calls `release` when the response may be checked.
  virtual void Hold(Fn release) = 0;
  // By how much the guard's own last request, over the same link, took longer than usual (listing_pacer.h).
  struct LinkDelay {
    Mono sent;
    Nanos delay{};
  };
  virtual LinkDelay LastLinkDelay() const = 0;
};

// Is told the outcome of one request, even if its caller has gone.
class RequestRecord {
 public:
  virtual ~RequestRecord() = default;
  virtual void Finish(const Result<RpcReply>& reply) = 0;
};

// Answers one request, once, from anywhere on the executor; dropping it unanswered answers
// kInternal. Harmless when the connection has gone.
class Responder {
 public:
  Responder() = default;
  Responder(Responder&&) noexcept = default;
  Responder& operator=(Responder&& other) noexcept;
  ~Responder();
  void Reply(Result<RpcReply> reply);
  // The statistics count the request under that method instead of its own.
  void CountAs(proto::Method method);
  template <class Response>
  void Reply(const Result<Response>& response) {
    if (!response) return Reply(Result<RpcReply>(Fail(response.error())));
    Reply(Result<RpcReply>(RpcReply(response->SerializeAsString(), Payload())));
  }

 private:
  friend class RpcServer;
  struct Conn;
  void ReplyInTurn(Result<RpcReply>&& reply);
  void ReplyNow(Result<RpcReply>&& reply);
  void Drop();  // ends the request without an answer: its caller has given up
  std::weak_ptr<Conn> conn_;  // empty: answered, moved from, or never armed
  std::unique_ptr<RequestRecord> record_;
  std::shared_ptr<WorkOwner> work_;
  uint64_t id_ = 0;
  size_t bytes_ = 0;  // of the request
  size_t payload_bytes_ = 0;
  size_t memory_bytes_ = 0;  // taken from the server's budget
  Mono begun_;
  bool paced_ = false;  // a listing whose caller accepts progress notices
  proto::Method method_ = proto::METHOD_UNKNOWN;
  RpcMethodStats* stats_ = nullptr;  // lives as long as the connection
};

class RpcServer {
 public:
  // Runs as a task of its own, in parallel with other requests of the same connection.
  using Handler = std::function<Task<Result<RpcReply>>(RpcRequest)>;
  // Called in the order of arrival on each connection, must not block; answers through the responder.
  using OrderedHandler = std::function<void(RpcRequest, Responder)>;

  explicit RpcServer(Env& env);
  ~RpcServer();

  // The request is parsed as `type` first (kInvalidArgument when it does not parse). Without one the handler is raw.
  void Handle(proto::Method method, Handler handler, const google::protobuf::Message* type = nullptr);
  void HandleOrdered(proto::Method method, OrderedHandler handler, const google::protobuf::Message* type = nullptr);
  // With the messages of the method's row. `fn` takes the request and its Deadline, and returns a task for the
  // response. One that takes a Mono instead gets Deadline::answer_by:
  //   server.Handle<proto::STAT>([this](auto request, Mono deadline) {...});
  template <proto::Method M, ServerKind At = ServerKind::kMaster, class Function>
  void Handle(Function fn) {
    using Types = proto::Messages<M, At>;
    Handle(M, [fn = std::move(fn)](RpcRequest r) { return Serialized<typename Types::Response>(Invoke<Types>(fn, r)); },
           &Types::Request::default_instance());
  }
  // For a handler that needs the whole RpcRequest or sends a payload.
  template <proto::Method... M>
  void HandleWhole(const Handler& handler) {
    (Handle(M, handler, &proto::Messages<M>::Request::default_instance()), ...);
  }
  template <proto::Method... M>
  void HandleOrdered(const OrderedHandler& handler) {
    (HandleOrdered(M, handler, &proto::Messages<M>::Request::default_instance()), ...);
  }
  // For a handler that never waits: `fn` takes the request and returns the response.
  template <proto::Method M, class Function>
  void HandleAtOnce(Function fn) {
    HandleOrdered<M>([fn = std::move(fn)](const RpcRequest& r, Responder responder) {
      using Types = proto::Messages<M>;
      responder.Reply(Result<typename Types::Response>(fn(r.As<typename Types::Request>())));
    });
  }

  // Judges every request before its handler sees it, on the executor, without a wait; a refusal is the answer.
  // `gate` runs before the request is parsed. `parsed_gate` runs afterwards, and may change the message.
  using Gate = std::function<Status(RpcRequest&)>;
  void SetGate(Gate gate, Gate parsed_gate = {});
  // Sees every request after the gates, with their refusal if there is one. Returns null if it wants no outcome.
  using Recorder = std::function<std::unique_ptr<RequestRecord>(const RpcRequest&, const Error* refusal)>;
  void SetRecorder(Recorder recorder);
  // The guard must outlive this server.
  void SetReplyGuard(ReplyGuard* guard);
  // Called after the gates. If it returns a task, the handler runs when that has ended, and other requests go ahead
  // meanwhile.
  using Preloader = std::function<std::optional<Task<>>(const RpcRequest&)>;
  void SetPreloader(Preloader preloader);

  // Whose request it is; called between the gates. An empty name is unknown. Nothing: it must never wait for others.
  using UserOf = std::function<std::optional<std::string_view>(const RpcRequest&)>;
  // Keeps the requests and unsent responses of all connections within a budget (request_memory.h).
  void ShareMemory(uint64_t budget_bytes, UserOf user_of);
  // Lets users' requests take turns. One that has waited passes both gates afterwards. REQUIRES: ShareMemory. The
  // scheduler must outlive this server.
  void ShareLoop(FairScheduler* scheduler);
  // How much of the budget is in use.
  uint64_t MemoryBytes() const;

  // Listens and begins to serve.
  Status Start(Endpoint at);
  // Serves on the local socket too. Errors as of Net::ListenLocally. REQUIRES: Start has succeeded.
  Status StartLocal(const Endpoint& advertised);
  bool serves_locally() const;
  uint16_t port() const;
  // Stops accepting, closes every connection; handlers still running answer into the void.
  void Stop();
  // Closes every connection, and goes on accepting.
  void CloseConnections();
  // Closes those that have sent a request and whose peer is `refused`.
  void CloseConnectionsOf(const std::function<bool(const PeerIdentity&)>& refused);
  const RpcStats& stats() const;
  // Of a request that came inside another one. REQUIRES: its method has a handler.
  void CountRefusal(proto::Method method, Code code);

  // Bounds, per connection: requests in flight, their bytes, and queued response bytes. Beyond them
  // nothing more is read from the connection, so that the peer's sending stalls.
  static constexpr size_t kMaxInFlight = 1024;
  static constexpr size_t kMaxInFlightBytes = 64 << 20;
  static constexpr size_t kMaxQueuedBytes = 16 << 20;
  // Requests that wait for their turn are counted apart, because a gateway sends those of all users on one connection.
  static constexpr size_t kMaxWaiting = 8192;
  // Connections beyond it are closed at once.
  static constexpr size_t kMaxConnections = 16384;

 private:
  template <class Types, class Function>
  static auto Invoke(const Function& fn, RpcRequest& r) {
    using Request = typename Types::Request;
    if constexpr (std::is_invocable_v<const Function&, Request, Deadline>) {
      return fn(std::move(r.As<Request>()), std::move(r.deadline));
    } else {
      return fn(std::move(r.As<Request>()), r.deadline.answer_by());
    }
  }
  template <class Response>
  static Task<Result<RpcReply>> Serialized(Task<Result<Response>> handling) {
    auto response = co_await std::move(handling);
    if (!response) co_return Fail(response.error());
    std::string body = response->SerializeAsString();
    co_return RpcReply(std::move(body), Payload());
  }
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace picket
