#include "client/gateway/hdfs/rpc_port.h"

#include <fmt/format.h>

#include "client/gateway/base/client_locks.h"
#include "client/gateway/base/waiting_client.h"
#include "client/gateway/hadoop/rules.h"
#include "client/gateway/hdfs/calls.h"
#include "client/gateway/hdfs/mapping.h"
#include "client/gateway/hdfs/secure/rpc_login.h"
#include "client/gateway/hdfs/secure/simple_clients.h"
#include "client/gateway/hdfs/wire.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"

namespace picket::gateway {
namespace {

constexpr size_t kRpcPreambleBytes = 7;  // "hrpc", the version, a service class, the authentication protocol
constexpr std::string_view kClientProtocol = "org.apache.hadoop.hdfs.protocol.ClientProtocol";
constexpr std::string_view kDatanodeProtocol = "org.apache.hadoop.hdfs.protocol.ClientDatanodeProtocol";

// Hadoop's error details. From kBadHeader on they end the connection.
enum Detail : uint32_t {
  kApplication = 1,
  kNoSuchMethod = 2,
  kNoSuchProtocol = 3,
  kBadHeader = 12,
  kBadVersion = 14,
  kUnauthorized = 15,
};

const Calls& AllCalls() {
  static const Calls kCalls = [] {
    Calls calls;
    for (const auto add : {AddAclCalls, AddNamespaceCalls, AddReadCalls, AddWriteCalls, AddClusterCalls, AddCodingCalls,
                           AddSnapshotCalls, AddInotifyCalls, AddTokenCalls}) {
      add(&calls);
    }
    return calls;
  }();
  return kCalls;
}

struct RpcConnection {
  RpcConnection(HdfsContext& shared, std::shared_ptr<ByteStream> bytes)
      : hdfs(shared), stream(std::move(bytes)), call_ended(context.env) {}

  Task<> Throw(const hadoop::RequestHeader& request, Detail detail, const JavaException& exception) {
    hadoop::ResponseHeader header = ResponseHeaderFor(request);
    header.set_status(detail >= kBadHeader ? 2 : 1);
    header.set_detail(detail);
    header.set_exception(std::string(exception.class_name));
    header.set_message(exception.message);
    return transport.Send(RpcResponseFrame(header, nullptr));
  }

  void LogRefusal(std::string_view operation, const Error& error) {
    context.refusals.Add("rpc", {.operation = operation, .user = user.value_or(""), .host = stream->peer_host()},
                         error);
  }

  HdfsContext& hdfs;
  Context& context = hdfs.context;
  const std::shared_ptr<ByteStream> stream;
  RpcTransport transport{context.env, *stream};
  RpcLogin login{context, transport, stream->peer_host()};
  std::optional<std::string> user;  // from the connection context
  ClientLocks locks;                // that the context's names carry
  size_t request_bytes = 0;         // of the calls in progress
  Signal call_ended;
};

Task<Result<CallContext>> UnauthenticatedCaller(const RpcConnection& connection, const RpcFrame& frame) {
  // A client asks a DataNode under the name of a block, which must not displace real users from the cache.
  if (frame.method.protocol() == kDatanodeProtocol) return connection.context.users.Get("nobody");
  return HadoopUser(connection.context, *connection.user);
}

Task<Status> Execute(RpcConnection& connection, const Call& call, const RpcFrame& frame, RequestInfo* info) {
  const std::unique_ptr<Message> request(call.request->New());
  PICKET_CO_TRY(ParseMessage("the request", frame.body, request.get()));
  auto verified = connection.login.client();
  PICKET_CO_TRY(co_await connection.context.roster.CheckMasterAround());
  Result<CallContext> caller;
  if (verified) {
    caller = verified->caller;
  } else {
    caller = co_await UnauthenticatedCaller(connection, frame);
  }
  if (!caller) co_return Fail(std::move(caller).error());
  if (!connection.locks.sequencers().empty()) {
    PICKET_CO_TRY(co_await connection.locks.Apply(connection.context.client, &*caller));
  }
  if (call.mutates && !frame.header.client_id().empty())
    caller->mutation = MutationOf(frame.header, caller->user, frame.body);
  caller->client_address = connection.stream->peer_host();
  RpcActor actor(connection.hdfs, std::move(*caller));
  actor.verified = std::move(verified);
  // Java counts its retries, and Go's client does not. Nothing in a call tells hdfs-native from Java.
  actor.names.escapes_colons = frame.header.retry_count() >= 0;
  actor.request.operation = info->operation;
  const std::unique_ptr<Message> response(call.response->New());
  Status done = call.about(actor, *request);
  if (done) done = co_await call.run(actor, *request, response.get());
  if (done) co_await connection.transport.Send(RpcResponseFrame(ResponseHeaderFor(frame.header), response.get()));
  *info = std::move(actor.request);
  co_return done;
}

// `bytes` holds what `frame` points into.
Task<> RunCall(std::shared_ptr<RpcConnection> connection, Calls::const_iterator call, RpcFrame frame, Buffer bytes,
               Mono arrived) {
  Context& context = connection->context;
  RequestInfo info{.operation = call->first};
  Task<Status> handler = Execute(*connection, call->second, frame, &info);
  if (call->second.mutates) handler = WaitingClient::Serve(&context, connection->stream, arrived, std::move(handler));
  const bool of_writer =
      call->first == "create" || call->first == "append" || call->first == "addBlock" || call->first == "complete";
  if (of_writer) ++connection->hdfs.writer_calls;
  const Status done = co_await std::move(handler);
  if (of_writer) {
    --connection->hdfs.writer_calls;
    connection->hdfs.ExpectNextStep();
  }
  if (!done) {
    info.host = connection->stream->peer_host();
    context.refusals.Add("rpc", info, done.error());
    const Error advised = WithHadoopLockAdvice(done.error(), connection->login.authenticated());
    co_await connection->Throw(frame.header, kApplication, ToJava(advised, info));
  }
  context.counters.Count("rpc", call->first, done.has_value());
  connection->request_bytes -= bytes.size();
  --connection->stream->busy;
  connection->call_ended.NotifyAll();
}

Task<> RefuseCall(RpcConnection& connection, const RpcFrame& frame) {
  const std::string method = Printable(Abbreviated(frame.method.method()));
  const std::string& protocol = frame.method.protocol();
  connection.context.counters.Count("rpc", "unsupported", false);
  const auto refuse = [&](Detail detail, const JavaException& exception) {
    connection.LogRefusal("call", Error(Code::kUnsupported, exception.message));
    return connection.Throw(frame.header, detail, exception);
  };
  if (protocol != kClientProtocol && protocol != kDatanodeProtocol) {
    return refuse(kNoSuchProtocol,
                  {"org.apache.hadoop.ipc.RpcNoSuchProtocolException",
                   fmt::format("Picket's gateway does not speak {}", Printable(Abbreviated(protocol)))});
  }
  if (const std::string_view feature = RefusedFeature(method); !feature.empty()) {
    const Error error(Code::kUnsupported, fmt::format("{}: Picket does not support {}", method, feature));
    connection.LogRefusal("call", error);
    return connection.Throw(frame.header, kApplication, ToJava(error));
  }
  return refuse(kNoSuchMethod, {"org.apache.hadoop.ipc.RpcNoSuchMethodException",
                                fmt::format("Unknown method {} called on {} protocol.", method, protocol)});
}

Status CheckProtocolAllowed(const VerifiedClient* client, const RpcFrame& frame) {
  if (client == nullptr || client->caller.authentication != proto::Caller::BLOCK_TOKEN ||
      frame.method.protocol() == kDatanodeProtocol || PICKET_MUTANT(gateway_block_token_calls)) {
    return {};
  }
  return Fail(InvalidToken("a block token allows no call but getReplicaVisibleLength"));
}

Task<Status> HandleFrame(std::shared_ptr<RpcConnection> connection, RpcFrame* frame, Buffer bytes) {
  RpcLogin& login = connection->login;
  PICKET_CO_TRY(ParseRpcFrame(bytes.view(), frame));
  const int32_t id = frame->header.call_id();
  if (id == kSaslCallId) {
    if (login.authenticated()) co_return Fail(Code::kInvalidArgument, "the SASL negotiation has ended");
    // Java also negotiates without Kerberos. Immediate success tells it to go on in plain.
    co_await connection->transport.Send(SaslResponseFrame(kSaslSuccess, {}));
    co_return Status();
  }
  if (id == kPingCallId) co_return Status();
  if (connection->user.has_value() == (id == kContextCallId)) {
    co_return Fail(Code::kInvalidArgument, "the connection context must be sent once, before the first call");
  }
  if (id == kContextCallId) {
    hadoop::ConnectionContext context;
    PICKET_CO_TRY(ParseMessage("the connection context", frame->body, &context));
    connection->locks.TakeFromName(context.mutable_user()->mutable_real());
    connection->locks.TakeFromName(context.mutable_user()->mutable_effective());
    connection->user = context.user().effective();
    co_return Status();
  }
  if (login.NeedsCheck()) {
    connection->stream->NeverExpire();
    PICKET_CO_TRY(co_await login.Check(*connection->user));
  }
  PICKET_CO_TRY(CheckProtocolAllowed(login.client().get(), *frame));
  const auto call = AllCalls().find(frame->method.method());
  const bool of_datanode = call != AllCalls().end() && call->first == "getReplicaVisibleLength";
  if (call == AllCalls().end() || frame->method.protocol() != (of_datanode ? kDatanodeProtocol : kClientProtocol)) {
    co_await RefuseCall(*connection, *frame);
    co_return Status();
  }
  ++connection->stream->busy;
  connection->request_bytes += bytes.size();
  const bool followed = connection->transport.has_input() || !connection->stream->buffered().empty();
  const Mono arrived = WaitingClient::ArrivalOfCall(connection->context, *connection->stream, followed);
  connection->context.env.Spawn(RunCall(connection, call, std::move(*frame), std::move(bytes), arrived));
  co_return Status();
}

// Returns what ended the connection, and the header of the frame that did.
Task<Status> ReadFrames(std::shared_ptr<RpcConnection> connection, hadoop::RequestHeader* failed) {
  ByteStream& stream = *connection->stream;
  const Nanos idle_timeout = connection->context.options.idle_timeout;
  for (;;) {
    while (stream.busy >= kMaxCallsInProgress || connection->request_bytes >= kMaxRpcBacklogBytes) {
      co_await connection->call_ended.Wait();
    }
    if (stream.queued() > kMaxRpcBacklogBytes) {
      stream.ExpireAfter(idle_timeout);
      co_await stream.Drained(kMaxRpcBacklogBytes);
    }
    if (connection->transport.has_input()) {
      stream.ExpireAfter(kRequestTimeout);
    } else {
      PICKET_CO_TRY(co_await stream.AwaitRequest(idle_timeout));
    }
    PICKET_CO_ASSIGN(bytes, co_await connection->transport.Read(kMaxRpcFrameBytes));
    RpcFrame frame;
    if (Status handled = co_await HandleFrame(connection, &frame, std::move(bytes)); !handled) {
      *failed = frame.header;
      co_return handled;
    }
  }
}

Task<> RefuseClient(RpcConnection& connection, const hadoop::RequestHeader& request, const Error& error) {
  connection.context.counters.Count("rpc", "refused", false);
  connection.login.ReportFailure(error);
  return connection.Throw(request, kUnauthorized, ToJava(error));
}

Task<> RefuseProtocol(RpcConnection& connection, std::string_view preamble) {
  connection.context.counters.Count("rpc", "malformed", false);
  const Error error(Code::kInvalidArgument, "this port speaks version 9 of Hadoop RPC");
  connection.LogRefusal("connection", error);
  if (!preamble.starts_with("GET ")) {
    return connection.Throw({}, kBadVersion, {"org.apache.hadoop.ipc.RPC$VersionMismatch", error.message});
  }
  const std::string text = fmt::format("This is the Hadoop RPC port of a Picket gateway. Its HTTP port is {}.\n",
                                       connection.context.roster.self().http_port());
  return connection.transport.Send(fmt::format(
      "HTTP/1.1 404 Not Found\r\nContent-Type: text/plain\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{}",
      text.size(), text));
}

// Reads the preamble. On a secure cluster, the client must then authenticate or be in hadoop_networks.
Task<bool> AdmitRpcClient(RpcConnection& connection) {
  Context& context = connection.context;
  ByteStream& stream = *connection.stream;
  std::optional<PendingPeer> peer;
  if (context.options.secure()) {
    peer.emplace(*context.pending_peers, stream);
  } else if (!co_await stream.AwaitRequest(kRequestTimeout)) {
    co_return false;
  }
  const auto preamble = co_await stream.Read(kRpcPreambleBytes);
  if (!preamble) co_return false;
  const std::string_view start = preamble->view();
  if (!start.starts_with("hrpc") || start[4] != kRpcVersion) {
    co_await RefuseProtocol(connection, start);
  } else if (peer && start.back() == static_cast<char>(kSaslCallId)) {
    const Status negotiated = co_await connection.login.Negotiate(*peer);
    if (negotiated) co_return true;
    hadoop::RequestHeader request;
    request.set_call_id(kSaslCallId);
    co_await RefuseClient(connection, request, negotiated.error());
  } else {
    const Status admitted = CheckHadoopClient(context.options, stream.peer_host());
    if (admitted) co_return true;
    co_await RefuseClient(connection, {}, admitted.error());
  }
  if (peer) {
    co_await peer->Linger();
  } else {
    co_await stream.Linger();
  }
  co_return false;
}

}  // namespace

Task<> ServeRpc(HdfsContext* hdfs, std::shared_ptr<ByteStream> stream) {
  const auto connection = std::make_shared<RpcConnection>(*hdfs, stream);
  if (!co_await AdmitRpcClient(*connection)) co_return;
  hadoop::RequestHeader failed;
  const Error ended = (co_await ReadFrames(connection, &failed)).error();
  if (ended.code == Code::kInvalidArgument) {
    hdfs->context.counters.Count("rpc", "malformed", false);
    connection->LogRefusal("request", ended);
    co_await connection->Throw(failed, kBadHeader, {"org.apache.hadoop.ipc.RpcServerException", ended.message});
  } else if (ended.code != Code::kConnectionLost && connection->login.authenticated()) {
    // The client would take calls that are still running for failed.
    while (connection->request_bytes > 0) co_await connection->call_ended.Wait();
    co_await RefuseClient(*connection, failed, ended);
  } else {
    co_return;
  }
  co_await stream->Linger();
}

}  // namespace picket::gateway
