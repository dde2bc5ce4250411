#include "client/gateway/hdfs/block_forwarder.h"

#include <fmt/format.h>

#include "client/gateway/base/loops/connections.h"
#include "client/gateway/base/loops/loop_pipe.h"
#include "client/gateway/hdfs/block_receiver.h"
#include "client/gateway/hdfs/block_writer.h"
#include "client/gateway/hdfs/secure/data_handshake.h"
#include "client/gateway/hdfs/wire.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/rpc/congestion.h"

namespace picket::gateway {
namespace {

constexpr size_t kMaxForwardBacklogBytes = 1 << 20;
constexpr Nanos kForwardConnectTimeout = 10s;

Task<Result<std::unique_ptr<FrameConn>>> ConnectToGateway(Context& context, std::string uuid) {
  // One that has just started is in the next list.
  const Mono end = context.env.Now() + 3 * Roster::kAnnounceEvery;
  while (context.roster.Find(uuid) == nullptr && context.env.Now() < end) co_await context.env.Sleep(100ms);
  const proto::GatewayInfo* gateway = context.roster.Find(uuid);
  if (gateway == nullptr) co_return Fail(Code::kUnavailable, "the master does not list it");
  const Endpoint to(gateway->ip(), static_cast<uint16_t>(gateway->data_port()));
  const Nanos allowance = Congestion::Of(context.env).Allowance(to, context.env.Now());
  co_return co_await context.env.net().ConnectForBytes(to, kForwardConnectTimeout + allowance);
}

class Tunnel {
 public:
  Tunnel(Context& context, ByteStream& client, ByteStream& writer)
      : context_(context), client_(client), writer_(writer) {}

  Task<> Run() {
    client_.ExpireAfter(context_.options.idle_timeout);
    context_.env.Spawn(Copy(client_, writer_));
    context_.env.Spawn(Copy(writer_, client_));
    // Both directions may be waiting for a paused gateway, and then neither notices that the client has expired.
    while (copying_ == 2 && context_.env.Now() < client_.deadline()) co_await ended_.WaitFor(kRequestTimeout);
    writer_.Close();
    co_await client_.Drained(0);
    client_.Close();
    while (copying_ > 0) co_await ended_.Wait();
  }

 private:
  Task<> Copy(ByteStream& from, ByteStream& to) {
    while (auto bytes = co_await from.ReadSome(kMaxForwardBacklogBytes)) {
      if (!to.Send("", std::move(*bytes))) break;
      client_.ExpireAfter(context_.options.idle_timeout);
      co_await to.Drained(kMaxForwardBacklogBytes);
    }
    --copying_;
    ended_.NotifyAll();
  }

  Context& context_;
  ByteStream& client_;
  ByteStream& writer_;
  int copying_ = 2;
  Signal ended_{context_.env};
};

bool NamesAnotherGateway(const Context& context, const hadoop::WriteBlock& request) {
  const std::string& uuid = request.header().base().token().service();
  return !uuid.empty() && uuid != DataNode{&context.roster.self()}.Uuid() && !PICKET_MUTANT(gateway_forwards);
}

HdfsContext& WritingLoop(const HdfsContext& hdfs, const hadoop::WriteBlock& request) {
  const hadoop::Block& block = request.header().base().block();
  const size_t hash = std::hash<std::string>()(fmt::format("{}.{}", block.id(), block.pool()));
  return *hdfs.loops[hash % hdfs.loops.size()];
}

// `pipe` is the connection of `stream`.
Task<> ReceivePipedBlock(HdfsContext* hdfs, std::shared_ptr<ByteStream> stream, LoopPipe* pipe,
                         hadoop::WriteBlock request) {
  stream->NeverExpire();
  const Status received = co_await ReceiveBlock(*hdfs, *stream, request);
  if (!received) pipe->CloseWith(received.error());
}

Task<Status> ForwardToLoop(HdfsContext& hdfs, ByteStream& client, hadoop::WriteBlock request) {
  Context& context = hdfs.context;
  HdfsContext* const other = &WritingLoop(hdfs, request);
  LoopPipe::Pair ends = LoopPipe::Make(context.env, other->context.env, client.conn().Peer());
  other->context.env.Post(
      [other, end = std::move(ends.second), encrypted = client.encrypted(), request = std::move(request)]() mutable {
        LoopPipe* const pipe = end.get();
        other->context.connections->Serve(std::move(end), [&](std::shared_ptr<ByteStream> stream) {
          if (encrypted) stream->SetEncryptedElsewhere();
          return ReceivePipedBlock(other, std::move(stream), pipe, std::move(request));
        });
      });
  ByteStream writer(context.env, std::move(ends.first));
  PICKET_CO_TRY(co_await writer.Fill());  // the response, or the reason for a refusal
  Tunnel tunnel(context, client, writer);
  co_await tunnel.Run();
  co_return Status();
}

}  // namespace

void SetWritingGateway(const proto::GatewayInfo& gateway, hadoop::LocatedBlock* block) {
  block->mutable_token()->set_service(DataNode{&gateway}.Uuid());
}

bool IsWrittenElsewhere(const HdfsContext& hdfs, const hadoop::WriteBlock& request) {
  return IsFanOut(request) && (NamesAnotherGateway(hdfs.context, request) || &WritingLoop(hdfs, request) != &hdfs);
}

Task<Status> ForwardBlock(HdfsContext& hdfs, ByteStream& client, hadoop::WriteBlock request) {
  Context& context = hdfs.context;
  if (!NamesAnotherGateway(context, request)) co_return co_await ForwardToLoop(hdfs, client, std::move(request));
  // Without the name, the request cannot be forwarded a second time.
  const std::string uuid =
      std::exchange(*request.mutable_header()->mutable_base()->mutable_token()->mutable_service(), {});
  const auto unreachable = [&uuid](const Error& cause) {
    return Fail(Error(Code::kUnavailable, fmt::format("gateway {}, which writes this block, cannot be reached: {}",
                                                      Printable(Abbreviated(uuid)), cause.message))
                    .WithNextStep("check that the gateways can reach each other's data ports: picket gateway ls"));
  };
  auto conn = co_await ConnectToGateway(context, uuid);
  if (!conn) co_return unreachable(conn.error());
  ByteStream writer(context.env, std::move(*conn));
  if (client.encrypted()) {
    const ScopedTimer deadline(context.env, kRequestTimeout, [&writer] { writer.Close(); });
    const Status secured = co_await StartDataHandshake(context.env, writer, request.header().base().token());
    if (!secured) co_return unreachable(secured.error());
  }
  writer.Send(std::string{0, kDataTransferVersion, static_cast<char>(kWriteBlock)} + Delimited(request));
  Tunnel tunnel(context, client, writer);
  co_await tunnel.Run();
  co_return Status();
}

}  // namespace picket::gateway
