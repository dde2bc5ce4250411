#include "client/gateway/hdfs/block_receiver.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <utility>

#include "client/core/write/write_failure.h"
#include "client/gateway/hdfs/block_forwarder.h"
#include "client/gateway/hdfs/block_writer.h"
#include "client/gateway/hdfs/mapping.h"
#include "client/gateway/hdfs/wire.h"
#include "common/base/mutation.h"

namespace picket::gateway {
namespace {

constexpr size_t kMaxUnacknowledged = 1024;  // packets; no more are read meanwhile
constexpr size_t kMaxAckBacklogBytes = 64 << 10;
constexpr int kMaxTargets = 64;
// Java gives a pipeline 75 s to answer, and a grant can take as long. Heartbeats keep it waiting.
constexpr Nanos kAckHeartbeatEvery = 10s;

// Nothing in a packet says that the client waits for it. It probably does if the packet is short or its window is
// nearly full (Java's is 80 packets, hdfs-native's 100, Go's 5); otherwise the gateway waits a moment for more, to send
// full packets on.
constexpr size_t kShortPacketBytes = 60 << 10;
constexpr size_t kLargeWindow = 72;
constexpr size_t kOtherWindow = 4;
constexpr Nanos kFlushAfterIdle = 5ms;
// The first flush ends a file's chance of being put whole, so it waits longer after a run of full packets.
constexpr Nanos kFirstFlushAfterIdle = 100ms;

size_t WindowOf(const std::string& client) {
  return IsJavaClient(client) || IsHdfsNativeClient(client) ? kLargeWindow : kOtherWindow;
}

class BlockReceiver {
 public:
  BlockReceiver(Context& context, ByteStream& stream, const hadoop::WriteBlock& request,
                std::shared_ptr<BlockWriter> writer)
      : context_(context),
        env_(context.env),
        stream_(stream),
        request_(request),
        writer_(std::move(writer)),
        window_(WindowOf(request.header().client())) {}
  ~BlockReceiver() {
    if (!error_) writer_->Leave();
  }
  BlockReceiver(const BlockReceiver&) = delete;

  Task<Status> Run();

 private:
  struct Unacknowledged {
    int64_t sequence = 0;
    uint64_t end = 0;  // in the file
    bool sync = false;
    bool last = false;
  };
  Task<Status> ReadPackets();
  Task<Status> Take(const hadoop::PacketHeader& header, Buffer data);
  Task<> AcknowledgeLoop();
  bool Covered(const Unacknowledged& packet) const;
  // Flushes if the client seems to wait. Returns when to look again.
  Nanos FlushIfIdle();
  hadoop::Ack AckOf(int64_t sequence, OpStatus status) const;
  void SendAck(int64_t sequence, OpStatus status);
  void Abort(const Error& error);

  Context& context_;
  Env& env_;
  ByteStream& stream_;
  const hadoop::WriteBlock& request_;
  const std::shared_ptr<BlockWriter> writer_;
  WriteSession* const session_ = writer_->session().get();
  const size_t window_;
  std::deque<Unacknowledged> unacknowledged_;
  Mono last_input_;
  Mono last_ack_;
  size_t last_packet_bytes_ = 0;
  bool shrunk_ = false;  // that packet is smaller than the one before
  bool client_waits_ = false;
  bool writing_ = false;  // a packet waits for room in the session
  bool ended_ = false;
  std::optional<Error> error_;
  OneShot<> acknowledging_ended_{env_};
};

hadoop::Ack BlockReceiver::AckOf(int64_t sequence, OpStatus status) const {
  hadoop::Ack ack;
  ack.set_sequence(sequence);
  ack.add_replies(status);
  for (int i = 0; i < request_.targets_size(); ++i) ack.add_replies(kOpSuccess);
  return ack;
}

void BlockReceiver::SendAck(int64_t sequence, OpStatus status) {
  stream_.Send(Delimited(AckOf(sequence, status)));
  last_ack_ = env_.Now();
}

void BlockReceiver::Abort(const Error& error) {
  if (error_) return;
  error_ = error;
  ended_ = true;
  writer_->Leave();
  session_->news().NotifyAll();
  context_.counters.fenced_writes += LosesSession(error.code) ? 1 : 0;
  context_.refusals.Add("data", {.operation = "writeBlock", .host = stream_.peer_host()}, error);
  SendAck(unacknowledged_.empty() ? kHeartbeat : unacknowledged_.front().sequence,
          error.code == Code::kCorrupt ? kOpChecksumError : kOpError);
  stream_.ExpireAfter(kRequestTimeout);
}

bool BlockReceiver::Covered(const Unacknowledged& packet) const {
  if (PICKET_MUTANT(gateway_ack_flushed) && !packet.last) return true;
  if (packet.last) return session_->closed();
  return (packet.sync && !PICKET_MUTANT(gateway_ack_synced) ? session_->durable() : session_->flushed()) >= packet.end;
}

Nanos BlockReceiver::FlushIfIdle() {
  if (session_->flushing() || session_->flushed() >= session_->end()) return kAckHeartbeatEvery;
  if (writer_->busy()) return kFlushAfterIdle;
  const Nanos idle = env_.Now() - last_input_;
  const bool in_a_run = session_->holding() && unacknowledged_.size() > 1 && !shrunk_;
  const Nanos patience = in_a_run ? kFirstFlushAfterIdle : kFlushAfterIdle;
  if (!client_waits_ && idle < patience) return std::min(patience - idle, kFlushAfterIdle);
  session_->BeginFlush(false);
  return kAckHeartbeatEvery;
}

Task<> BlockReceiver::AcknowledgeLoop() {
  while (!ended_) {
    const bool was_full = unacknowledged_.size() >= kMaxUnacknowledged;
    std::string acks;
    for (; !unacknowledged_.empty() && Covered(unacknowledged_.front()); unacknowledged_.pop_front()) {
      AppendDelimited(AckOf(unacknowledged_.front().sequence, kOpSuccess), &acks);
      ended_ = unacknowledged_.front().last;
    }
    if (!acks.empty()) {
      stream_.Send(std::move(acks));
      last_ack_ = env_.Now();
      if (was_full) session_->news().NotifyAll();
    }
    if (session_->error()) Abort(*session_->error());
    if (ended_) break;
    if (unacknowledged_.empty() && !writing_) {
      co_await session_->news().Wait();
      continue;
    }
    if (env_.Now() - last_ack_ >= kAckHeartbeatEvery) SendAck(kHeartbeat, kOpSuccess);
    co_await session_->news().WaitFor(FlushIfIdle());
  }
  acknowledging_ended_.Set();
}

Task<Status> BlockReceiver::Take(const hadoop::PacketHeader& header, Buffer data) {
  const uint64_t begin = request_.header().base().block().id() + static_cast<uint64_t>(header.offset());
  const uint64_t end = begin + data.size();
  const bool is_short = data.size() < kShortPacketBytes;
  shrunk_ = data.size() < std::exchange(last_packet_bytes_, data.size());
  if (unacknowledged_.empty()) last_ack_ = env_.Now();
  writing_ = true;
  if (writer_->busy()) session_->news().NotifyAll();  // to send heartbeats during the wait
  const Status written = co_await writer_->Write(begin, std::move(data), header.sync(), header.last());
  writing_ = false;
  PICKET_CO_TRY(written);
  const bool only_packet = unacknowledged_.empty();
  unacknowledged_.push_back({header.sequence(), end, header.sync(), header.last()});
  last_input_ = env_.Now();
  client_waits_ = stream_.buffered().empty() && (is_short || unacknowledged_.size() >= window_);
  if (only_packet || client_waits_) session_->news().NotifyAll();
  co_return Status();
}

Task<Status> BlockReceiver::ReadPackets() {
  const auto type = static_cast<CrcType>(request_.checksum().type());
  hadoop::PacketHeader header;
  while (!ended_ && !header.last()) {
    stream_.NeverExpire();
    while (!ended_ && unacknowledged_.size() >= kMaxUnacknowledged) co_await session_->news().Wait();
    stream_.ExpireAfter(context_.options.idle_timeout);
    if (stream_.queued() > kMaxAckBacklogBytes) co_await stream_.Drained(kMaxAckBacklogBytes);
    PICKET_CO_ASSIGN(prefix, co_await stream_.Read(kPacketPrefixBytes));
    PICKET_CO_ASSIGN(size, PacketSize(prefix.view()));
    PICKET_CO_ASSIGN(rest, co_await stream_.Read(size));
    PICKET_CO_ASSIGN(length, ParsePacket(prefix.view(), rest.view(), type, request_.checksum().unit(), &header));
    if (ended_) break;
    if (header.sequence() == kHeartbeat) {
      SendAck(kHeartbeat, kOpSuccess);
      header.clear_last();
      continue;
    }
    stream_.NeverExpire();
    PICKET_CO_TRY(co_await Take(header, rest.Slice(rest.size() - length, length)));
  }
  co_return Status();
}

Task<Status> BlockReceiver::Run() {
  env_.Spawn(AcknowledgeLoop());
  if (const Status read = co_await ReadPackets(); !read) Abort(read.error());
  co_await acknowledging_ended_.Wait();
  if (!error_) co_return Status();
  co_await stream_.Linger();
  co_return Fail(Code::kConnectionLost, error_->message);
}

Status CheckWriteRequest(const hadoop::WriteBlock& request) {
  if (request.stage() != kCreateBlock && request.stage() != kStreamingRecovery && request.stage() != kCloseRecovery) {
    return Fail(Code::kUnsupported, fmt::format("stage {} of writeBlock is not supported", request.stage()));
  }
  if (request.checksum().type() > static_cast<uint32_t>(CrcType::kCrc32c) || request.checksum().unit() == 0) {
    return Fail(Code::kInvalidArgument, fmt::format("there is no checksum of type {} over {} bytes",
                                                    request.checksum().type(), request.checksum().unit()));
  }
  if (request.targets_size() <= kMaxTargets) return {};
  return Fail(Code::kInvalidArgument, fmt::format("a pipeline has at most {} further nodes", kMaxTargets));
}

}  // namespace

Task<Status> ReceiveBlock(HdfsContext& hdfs, ByteStream& stream, const hadoop::WriteBlock& request) {
  Context& context = hdfs.context;
  PICKET_CO_TRY(CheckWriteRequest(request));
  PICKET_CO_ASSIGN(access, co_await AuthorizeBlock(context, stream, request.header().base(), AccessMode::kWrite));
  if (IsWrittenElsewhere(hdfs, request)) co_return co_await ForwardBlock(hdfs, stream, request);
  PICKET_CO_ASSIGN(writer, co_await BlockWriter::Join(hdfs, request, access));
  BlockReceiver receiver(context, stream, request, writer);
  // The client does not send its last packet again, and that may have asked for a sync.
  if (request.stage() == kCloseRecovery) PICKET_CO_TRY(co_await WriteSession::Sync(writer->session()));

  hadoop::BlockOpResponse response;
  response.set_status(kOpSuccess);
  response.mutable_first_bad_link();
  stream.Send(Delimited(response));
  if (request.stage() == kCloseRecovery) co_return Status();  // the takeover has sealed the block; no packets follow
  co_return co_await receiver.Run();
}

}  // namespace picket::gateway
