#include "client/gateway/hdfs/rpc_port.h"

#include <fmt/format.h>

#include "client/gateway/base/java_exception.h"
#include "client/gateway/hdfs/calls.h"
#include "client/gateway/hdfs/mapping.h"
#include "client/gateway/hdfs/wire.h"
#include "common/base/printable.h"
#include "common/obs/log.h"

namespace picket::gateway {
namespace {

constexpr uint32_t kRpcVersion = 9;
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
    AddAclCalls(&calls);
    AddNamespaceCalls(&calls);
    AddReadCalls(&calls);
    AddWriteCalls(&calls);
    AddClusterCalls(&calls);
    AddSnapshotCalls(&calls);
    AddInotifyCalls(&calls);
    return calls;
  }();
  return kCalls;
}

struct RpcConnection {
  RpcConnection(Context& shared, std::shared_ptr<ByteStream> bytes)
      : context(shared), stream(std::move(bytes)), call_ended(shared.env) {}

  static hadoop::ResponseHeader HeaderFor(const hadoop::RequestHeader& request, uint32_t status) {
    hadoop::ResponseHeader header;
    header.set_call_id(static_cast<uint32_t>(request.has_call_id() ? request.call_id() : -1));
    header.set_status(status);
    header.set_version(kRpcVersion);
    header.set_client_id(request.client_id());
    header.set_retry_count(request.retry_count());
    return header;
  }
  void Answer(const hadoop::RequestHeader& request, const Message& response) const {
    stream->Send(RpcResponseFrame(HeaderFor(request, 0), &response));
  }
  void Throw(const hadoop::RequestHeader& request, Detail detail, const JavaException& exception) const {
    hadoop::ResponseHeader header = HeaderFor(request, detail >= kBadHeader ? 2 : 1);
    header.set_detail(detail);
    header.set_exception(std::string(exception.class_name));
    header.set_message(exception.message);
    stream->Send(RpcResponseFrame(header, nullptr));
  }

  Context& context;
  const std::shared_ptr<ByteStream> stream;
  std::optional<std::string> user;  // from the connection context
  size_t request_bytes = 0;         // of the calls in progress
  Signal call_ended;
};

Task<Status> Execute(RpcConnection& connection, const Call& call, const RpcFrame& frame, RequestInfo* info) {
  const std::unique_ptr<Message> request(call.request->New());
  PICKET_CO_TRY(ParseMessage("the request", frame.body, request.get()));
  PICKET_CO_TRY(connection.context.roster.CheckMasterAround());
  // A client asks a DataNode under the name of a block, which must not displace real users from the cache.
  const bool to_datanode = frame.method.protocol() == kDatanodeProtocol;
  Context& context = connection.context;
  auto caller = co_await (to_datanode ? context.users.Get("nobody") : context.HadoopUser(*connection.user));
  if (!caller) co_return Fail(std::move(caller).error());
  if (call.mutates && !frame.header.client_id().empty())
    caller->mutation = MutationOf(frame.header, caller->user, frame.body);
  caller->client_address = connection.stream->peer_host();
  Actor actor(context, std::move(*caller));
  actor.request.operation = info->operation;
  const std::unique_ptr<Message> response(call.response->New());
  Status done = co_await call.run(actor, *request, response.get());
  if (done) connection.Answer(frame.header, *response);
  *info = std::move(actor.request);
  co_return done;
}

// `bytes` holds what `frame` points into.
Task<> RunCall(std::shared_ptr<RpcConnection> connection, Calls::const_iterator call, RpcFrame frame, Buffer bytes) {
  Context& context = connection->context;
  RequestInfo info{.operation = call->first};
  const Status done = co_await Execute(*connection, call->second, frame, &info);
  if (!done) {
    PICKET_LOG(context.env, kDebug, "{} by {}: {}", call->first, *connection->user, done.error().ToString());
    connection->Throw(frame.header, kApplication, ToJava(done.error(), info));
  }
  context.counters.Count("rpc", call->first, done.has_value());
  connection->request_bytes -= bytes.size();
  --connection->stream->busy;
  connection->call_ended.NotifyAll();
}

void RefuseCall(const RpcConnection& connection, const RpcFrame& frame) {
  const std::string method = Printable(Abbreviated(frame.method.method()));
  const std::string& protocol = frame.method.protocol();
  connection.context.counters.Count("rpc", "unsupported", false);
  if (protocol != kClientProtocol && protocol != kDatanodeProtocol) {
    return connection.Throw(frame.header, kNoSuchProtocol,
                            {"org.apache.hadoop.ipc.RpcNoSuchProtocolException",
                             fmt::format("Picket's gateway does not speak {}", Printable(Abbreviated(protocol)))});
  }
  if (const std::string_view feature = RefusedFeature(method); !feature.empty()) {
    const Error error(Code::kUnsupported, fmt::format("{}: Picket does not support {}", method, feature));
    return connection.Throw(frame.header, kApplication, ToJava(error));
  }
  connection.Throw(frame.header, kNoSuchMethod,
                   {"org.apache.hadoop.ipc.RpcNoSuchMethodException",
                    fmt::format("Unknown method {} called on {} protocol.", method, protocol)});
}

Status HandleFrame(const std::shared_ptr<RpcConnection>& connection, RpcFrame* frame, const Buffer& bytes) {
  PICKET_TRY(ParseRpcFrame(bytes.view(), frame));
  const int32_t id = frame->header.call_id();
  if (id == kPingCallId) return {};
  if (id == kSaslCallId) {
    // Java also negotiates without Kerberos. Immediate success tells it to go on in plain.
    hadoop::Sasl success;
    success.set_state(0);
    connection->Answer(frame->header, success);
    return {};
  }
  if (connection->user.has_value() == (id == kContextCallId)) {
    return Fail(Code::kInvalidArgument, "the connection context must be sent once, before the first call");
  }
  if (id == kContextCallId) {
    hadoop::ConnectionContext context;
    PICKET_TRY(ParseMessage("the connection context", frame->body, &context));
    connection->user = context.user().effective();
    return {};
  }
  const auto call = AllCalls().find(frame->method.method());
  const bool of_datanode = call != AllCalls().end() && call->first == "getReplicaVisibleLength";
  if (call == AllCalls().end() || frame->method.protocol() != (of_datanode ? kDatanodeProtocol : kClientProtocol)) {
    RefuseCall(*connection, *frame);
    return {};
  }
  ++connection->stream->busy;
  connection->request_bytes += bytes.size();
  connection->context.env.Spawn(RunCall(connection, call, std::move(*frame), bytes));
  return {};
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
    PICKET_CO_TRY(co_await stream.AwaitRequest(idle_timeout));
    const auto prefix = co_await stream.Read(4);
    if (!prefix) co_return Fail(prefix.error());
    const uint32_t size = LoadBigEndian32(prefix->data());
    if (size > kMaxRpcFrameBytes) {
      co_return Fail(Code::kInvalidArgument,
                     fmt::format("a request of {} bytes; the limit is {}", size, kMaxRpcFrameBytes));
    }
    const auto bytes = co_await stream.Read(size);
    if (!bytes) co_return Fail(bytes.error());
    RpcFrame frame;
    // A copy, so that a waiting call does not hold a whole receive buffer.
    if (Status handled = HandleFrame(connection, &frame, Buffer::Copy(bytes->view())); !handled) {
      *failed = frame.header;
      co_return handled;
    }
  }
}

}  // namespace

Task<> ServeRpc(Context* context, std::shared_ptr<ByteStream> stream) {
  const auto connection = std::make_shared<RpcConnection>(*context, stream);
  if (!co_await stream->AwaitRequest(kRequestTimeout)) co_return;
  const auto preamble = co_await stream->Read(kRpcPreambleBytes);
  if (!preamble) co_return;
  const std::string_view start = preamble->view();
  const Status admitted = context->admission.CheckHadoopClient(stream->peer_host());
  if (!admitted) {
    connection->Throw({}, kUnauthorized, ToJava(admitted.error()));
  } else if (start.starts_with("GET ")) {
    const std::string text = fmt::format("This is the Hadoop RPC port of a Picket gateway. Its HTTP port is {}.\n",
                                         context->roster.self().http_port());
    stream->Send(
        fmt::format("HTTP/1.1 404 Not Found\r\nContent-Type: text/plain\r\nContent-Length: {}\r\n"
                    "Connection: close\r\n\r\n{}",
                    text.size(), text));
  } else if (!start.starts_with("hrpc") || start[4] != kRpcVersion) {
    connection->Throw({}, kBadVersion,
                      {"org.apache.hadoop.ipc.RPC$VersionMismatch", "this port speaks version 9 of Hadoop RPC"});
  } else {
    hadoop::RequestHeader failed;
    const Status ended = co_await ReadFrames(connection, &failed);
    if (ended.error().code != Code::kInvalidArgument) co_return;
    connection->Throw(failed, kBadHeader, {"org.apache.hadoop.ipc.RpcServerException", ended.error().message});
  }
  context->counters.Count("rpc", admitted ? "malformed" : "refused", false);
  co_await stream->Linger();
}

}  // namespace picket::gateway
