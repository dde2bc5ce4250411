#include "tests/sim/workloads/hdfs_client.h"

#include <fmt/format.h>

#include "client/gateway/base/options.h"
#include "client/gateway/hdfs/wire.h"
#include "common/env/one_shot.h"

namespace picket::sim {
namespace {

using gateway::AppendDelimited;
using gateway::ByteStream;
using google::protobuf::MessageLite;

constexpr int kHdfsAttempts = 6;
constexpr size_t kHdfsMessageLimit = 16 << 20;

Task<Result<std::unique_ptr<ByteStream>>> Dial(Env* env, std::string host, uint16_t port) {
  auto conn = co_await env->net().Connect(Endpoint(std::move(host), port), 5s);
  if (!conn) co_return Fail(conn.error());
  co_return std::make_unique<ByteStream>(*env, std::move(*conn));
}

Task<Status> ReadInto(HdfsClient* client, ByteStream* stream, MessageLite* message) {
  const StreamTimeout timer(*stream, client->timeout);
  const auto bytes = co_await stream->ReadDelimited(kHdfsMessageLimit);
  if (!bytes) co_return Fail(bytes.error());
  co_return message == nullptr ? Status() : gateway::ParseMessage("the answer", bytes->view(), message);
}

std::string RpcFrameOf(std::initializer_list<const MessageLite*> messages) {
  std::string body, frame;
  for (const MessageLite* message : messages) AppendDelimited(*message, &body);
  gateway::AppendBigEndian32(static_cast<uint32_t>(body.size()), &frame);
  return frame + body;
}

Task<Result<std::unique_ptr<ByteStream>>> StartDataOp(HdfsClient* client, std::string host, char op,
                                                      const MessageLite& request, hadoop::BlockOpResponse* response) {
  auto stream = co_await Dial(&client->env, std::move(host), gateway::kDataPort);
  if (!stream) co_return stream;
  std::string bytes{'\0', 28, op};
  AppendDelimited(request, &bytes);
  (*stream)->Send(bytes);
  PICKET_CO_TRY(co_await ReadInto(client, stream->get(), response));
  if (response->status() != gateway::kOpSuccess) co_return Fail(Code::kIoError, response->message());
  co_return stream;
}

Code CodeOfException(std::string_view name) {
  if (name.ends_with(".LeaseExpiredException")) return Code::kStaleGeneration;
  if (name.ends_with(".FileNotFoundException")) return Code::kNotFound;
  if (name.ends_with(".FileAlreadyExistsException")) return Code::kAlreadyExists;
  if (name.ends_with(".AlreadyBeingCreatedException")) return Code::kLeaseConflict;
  return name.ends_with(".StandbyException") || name.ends_with(".RetriableException") ? Code::kUnavailable
                                                                                      : Code::kIoError;
}

Task<> ReportResponse(std::shared_ptr<ByteStream> stream, std::shared_ptr<OneShot<Status>> arrived) {
  arrived->Set(co_await stream->Fill());
}

}  // namespace

Task<Status> AwaitResponse(std::shared_ptr<ByteStream> stream, Nanos timeout, bool hides_disconnection) {
  Env& env = stream->env();
  if (!hides_disconnection) {
    const StreamTimeout timer(*stream, timeout);
    co_return co_await stream->Fill();
  }
  const auto arrived = std::make_shared<OneShot<Status>>(env);
  env.Spawn(ReportResponse(stream, arrived));
  const ScopedTimer timer(env, timeout, [arrived] { arrived->Set(Fail(Code::kDeadlineExceeded, "no response")); });
  co_return co_await arrived->Wait();
}

HdfsClient::HdfsClient(Env& environment, std::vector<std::string> gateway_hosts, std::string user_name)
    : env(environment),
      hosts(std::move(gateway_hosts)),
      user(std::move(user_name)),
      name("DFSClient_" + ToHex(env.Random())) {}

Task<Status> HdfsClient::CallAt(std::string host, std::string frames, MessageLite* response) {
  const Result<std::shared_ptr<ByteStream>> stream = co_await Dial(&env, std::move(host), gateway::kRpcPort);
  if (!stream) co_return Fail(stream.error());
  (*stream)->Send(std::move(frames));
  PICKET_CO_TRY(co_await AwaitResponse(*stream, timeout, hides_disconnection));
  {
    const StreamTimeout timer(**stream, timeout);
    PICKET_CO_TRY(co_await (*stream)->Read(4));
  }
  hadoop::ResponseHeader header;
  PICKET_CO_TRY(co_await ReadInto(this, stream->get(), &header));
  if (header.status() != 0)
    co_return Fail(CodeOfException(header.exception()), header.exception() + ": " + header.message());
  co_return co_await ReadInto(this, stream->get(), response);
}

Task<Status> HdfsClient::Call(std::string method, const MessageLite& request, MessageLite* response) {
  hadoop::RequestHeader header;
  header.set_client_id(name);
  header.set_call_id(gateway::kContextCallId);
  hadoop::ConnectionContext context;
  context.mutable_user()->set_effective(user);
  std::string frames = std::string("hrpc\x09\0\0", 7) + RpcFrameOf({&header, &context});
  header.set_call_id(next_call_id++);
  hadoop::MethodHeader named;
  named.set_protocol(fmt::format("org.apache.hadoop.hdfs.protocol.Client{}Protocol",
                                 method == "getReplicaVisibleLength" ? "Datanode" : ""));
  named.set_method(std::move(method));
  frames += RpcFrameOf({&header, &named, &request});
  for (int attempt = 1;; ++attempt, ++gateway) {
    const Status done = co_await CallAt(hosts[gateway % hosts.size()], frames, response);
    if (done || !IsRetryable(done.error().code) || attempt == kHdfsAttempts) co_return done;
    co_await env.Sleep(500ms);
  }
}

Task<Status> HdfsClient::ReadBlock(hadoop::LocatedBlock block, std::string host, std::string* bytes) {
  hadoop::ReadBlock request;
  request.mutable_header()->set_client(name);
  *request.mutable_header()->mutable_base()->mutable_block() = block.block();
  *request.mutable_header()->mutable_base()->mutable_token() = block.token();
  request.set_length(block.block().length());
  hadoop::BlockOpResponse response;
  const auto stream = co_await StartDataOp(this, std::move(host), 81, request, &response);
  if (!stream) co_return Fail(stream.error());
  for (hadoop::PacketHeader header; !header.last();) {
    const StreamTimeout timer(**stream, timeout);
    const auto prefix = co_await (*stream)->Read(gateway::kPacketPrefixBytes);
    if (!prefix) co_return Fail(prefix.error());
    const auto rest = co_await (*stream)->Read(gateway::PacketSize(prefix->view()).value());
    if (!rest) co_return Fail(rest.error());
    const auto length = gateway::ParsePacket(prefix->view(), rest->view(), gateway::CrcType::kCrc32c,
                                             response.read_info().checksum().unit(), &header);
    if (!length) co_return Fail(length.error());
    *bytes += rest->view().substr(rest->size() - *length);
  }
  (*stream)->Send("\x02\x08\x06");  // the checksums were right
  co_return Status();
}

Task<Result<std::string>> HdfsClient::Read(std::string path, std::string host) {
  hadoop::PathAndNumbers request;
  request.set_path(std::move(path));
  request.set_second(INT64_MAX);
  hadoop::LocationsResponse response;
  PICKET_CO_TRY(co_await Call("getBlockLocations", request, &response));
  hadoop::LocatedBlocks& file = *response.mutable_locations();
  if (!file.last_complete()) {
    hadoop::BlockRequest last;
    *last.mutable_block() = file.last().block();
    hadoop::Number visible;
    PICKET_CO_TRY(co_await Call("getReplicaVisibleLength", last, &visible));
    file.mutable_blocks()->rbegin()->mutable_block()->set_length(visible.value());
  }
  std::string bytes;
  for (const hadoop::LocatedBlock& block : file.blocks()) PICKET_CO_TRY(co_await ReadBlock(block, host, &bytes));
  co_return bytes;
}

Task<Result<std::unique_ptr<BlockPipeline>>> BlockPipeline::Open(HdfsClient* client, std::string host,
                                                                 hadoop::Block block, uint32_t stage, uint64_t sent,
                                                                 const hadoop::Token* fan_out) {
  hadoop::WriteBlock request;
  request.mutable_header()->set_client(client->name);
  const int nodes = fan_out != nullptr ? 1 : 3;
  for (int i = 1; i < nodes; ++i) request.add_targets();
  if (fan_out != nullptr) *request.mutable_header()->mutable_base()->mutable_token() = *fan_out;
  request.set_stage(stage);
  request.set_acknowledged(block.length());
  request.set_sent(sent);
  request.mutable_checksum()->set_type(static_cast<uint32_t>(gateway::CrcType::kCrc32c));
  request.mutable_checksum()->set_unit(gateway::kCrcUnit);
  *request.mutable_header()->mutable_base()->mutable_block() = std::move(block);
  hadoop::BlockOpResponse response;
  auto stream = co_await StartDataOp(client, std::move(host), 80, request, &response);
  if (!stream) co_return Fail(stream.error());
  co_return std::make_unique<BlockPipeline>(client, std::move(*stream), nodes);
}

void BlockPipeline::Send(const Packet& packet, bool damaged) {
  hadoop::PacketHeader header;
  header.set_offset(static_cast<int64_t>(packet.offset));
  header.set_sequence(packet.sequence);
  header.set_last(packet.last);
  header.set_length(static_cast<int32_t>(packet.data.size()));
  header.set_sync(packet.sync);
  std::string crcs;
  gateway::AppendCrcs(packet.data, gateway::kCrcUnit, {}, &crcs);
  const Buffer data = Buffer::Copy(packet.data);
  if (damaged) data.data()[0] ^= std::byte{1};
  stream_->Send(gateway::PacketHead(header, crcs), data);
}

Task<Result<int64_t>> BlockPipeline::NextAck() {
  for (hadoop::Ack ack;;) {
    PICKET_CO_TRY(co_await ReadInto(client_, stream_.get(), &ack));
    PICKET_CHECK(ack.replies_size() == nodes_);
    if (ack.replies(0) != gateway::kOpSuccess) co_return Fail(Code::kIoError, fmt::format("status {}", ack.replies(0)));
    if (ack.sequence() != gateway::kHeartbeat) co_return ack.sequence();
  }
}

}  // namespace picket::sim
