#include "client/gateway/hdfs/data_port.h"

#include <fmt/format.h>

#include "client/core/read/piece_stream.h"
#include "client/gateway/hadoop/rules.h"
#include "client/gateway/hdfs/block_receiver.h"
#include "client/gateway/hdfs/block_relay.h"
#include "client/gateway/hdfs/mapping.h"
#include "client/gateway/hdfs/secure/block_tokens.h"
#include "client/gateway/hdfs/secure/data_handshake.h"
#include "client/gateway/hdfs/secure/simple_clients.h"
#include "client/gateway/hdfs/wire.h"
#include "common/base/block.h"
#include "common/base/mutation.h"

namespace picket::gateway {
namespace {

// From this size on, a Java reader gets Picket's stored checksums as they are. Go's client needs units of 512 bytes.
constexpr uint64_t kLargeReadBytes = 256 << 10;

void SendFailure(ByteStream& stream, const Error& error) {
  hadoop::BlockOpResponse response;
  response.set_status(error.code == Code::kUnsupported ? kOpUnsupported : kOpError);
  if (error.detail == ErrorDetail::kInvalidToken) response.set_status(kOpBadToken);  // Java then gets a new one
  response.mutable_first_bad_link();
  response.set_message(ToJava(error, {.path = "the block's file"}).message);
  stream.Send(Delimited(response));
}

struct BlockRange : PieceStream {
  std::shared_ptr<ChunkReader> chunks;
  FileView file;
  uint64_t index = 0;
};

// What is kept of the last block that a connection has sent. Java confirms a block as soon as it has buffered the last
// packet, but it keeps the connection until the application has read that packet.
struct SentBlock {
  uint64_t relayed = 0;  // the key to confirm; 0 if nothing was relayed
  std::shared_ptr<ReadReports::Reader> reading;
};

// [begin, end) of a block that a reader was shown.
Task<Result<BlockRange>> OpenRange(Context& context, const ByteStream& stream, const hadoop::BaseHeader& header,
                                   uint64_t begin, uint64_t end) {
  PICKET_CO_ASSIGN(access, co_await AuthorizeBlock(context, stream, header, AccessMode::kRead));
  const Pool& pool = access.pool;
  const uint64_t start = header.block().id();
  if (start % pool.chunk_size != 0 || begin > end || end > pool.chunk_size) {
    co_return Fail(Code::kInvalidArgument, fmt::format("block {} has no bytes from {} to {}", start, begin, end));
  }
  const auto chunks = context.client.As(access.caller).chunks();
  if (!PICKET_MUTANT(gateway_fresh_locations)) {
    chunks->ForgetOlder(pool.file, start / pool.chunk_size, access.revision);
  }
  PieceStream pieces(context.env, {start + begin, start + end}, pool.chunk_size,
                     {.bytes = Context::kReadAheadBytes, .follows_reader = true, .reserve = context.FurtherBuffers()},
                     chunks, pool.file);
  co_return BlockRange{std::move(pieces), chunks, pool.file, start / pool.chunk_size};
}

// A client's next read of a block is verified here unless it has confirmed the relayed one. So it gets good bytes when
// it comes back after a bad checksum. Returns the key to confirm, or 0 if this read may not be relayed.
Task<uint64_t> BeginRelay(HdfsContext& hdfs, const hadoop::ClientHeader& header) {
  const hadoop::Block& block = header.base().block();
  const uint64_t key = HolderOf(fmt::format("{}.{}", block.id(), block.pool()), header.client()).value;
  const bool added = co_await hdfs.unconfirmed().Add(&hdfs.context.env, key);
  co_return added || PICKET_MUTANT(gateway_relay_once) ? key : 0;
}

// Once the response has left, a failure can only end the connection; that is kConnectionLost.
Task<Status> SendBlock(HdfsContext& hdfs, ByteStream& stream, const hadoop::ReadBlock& request, SentBlock* sent) {
  Context& context = hdfs.context;
  const bool stored_crcs = IsJavaClient(request.header().client()) && request.length() >= kLargeReadBytes;
  const uint32_t unit = stored_crcs ? kBlockSize : kCrcUnit;
  const uint64_t offset = request.offset() - request.offset() % unit;
  const uint64_t end = request.offset() + std::min(request.length(), UINT64_MAX - request.offset());
  PICKET_CO_ASSIGN(range, co_await OpenRange(context, stream, request.header().base(), offset, end));
  Result<ChunkBytes> piece;
  if (!range.done()) piece = co_await range.Next();
  if (!piece) co_return Fail(std::move(piece).error());
  sent->reading = range.chunks->BeginReading(range.file);
  sent->reading->ReportOnce();

  hadoop::BlockOpResponse response;
  response.set_status(kOpSuccess);
  response.mutable_read_info()->mutable_checksum()->set_type(static_cast<uint32_t>(CrcType::kCrc32c));
  response.mutable_read_info()->mutable_checksum()->set_unit(unit);
  response.mutable_read_info()->set_offset(offset);
  stream.Send(Delimited(response));

  hadoop::PacketHeader header;
  header.set_offset(static_cast<int64_t>(offset));
  header.set_sequence(0);
  for (std::string crcs;; crcs.clear()) {
    const ChunkBytes bytes = std::exchange(*piece, {});
    AppendCrcs(bytes.data.view(), unit, stored_crcs ? std::span(bytes.crcs) : std::span<const uint32_t>(), &crcs);
    header.set_last(bytes.data.empty());
    header.set_length(static_cast<int32_t>(bytes.data.size()));
    if (!stream.Send(PacketHead(header, crcs), bytes.data))
      co_return Fail(Code::kConnectionLost, "the reader has gone");
    if (header.last()) co_return Status();
    header.set_offset(header.offset() + header.length());
    header.set_sequence(header.sequence() + 1);
    context.counters.bytes_read += bytes.data.size();
    // The first piece was verified, and has chosen the replica. Nothing can be spliced out of TLS.
    const bool may_relay = stored_crcs && !context.options.secure();
    if (may_relay && header.sequence() == 1 && end - static_cast<uint64_t>(header.offset()) >= kMinRelayBytes) {
      const auto chunk = range.chunks->Cached(range.file, range.index);
      if (chunk) sent->relayed = co_await BeginRelay(hdfs, request.header());
      if (sent->relayed != 0) PICKET_CO_TRY(co_await RelayPackets(context, stream, *chunk, bytes.from, end, &header));
      range.Seek(request.header().base().block().id() + static_cast<uint64_t>(header.offset()));
    }
    if (range.done()) continue;
    stream.ExpireAfter(context.options.idle_timeout);
    co_await stream.Drained(0);
    stream.NeverExpire();
    piece = co_await range.Next();
    if (!piece) {
      context.refusals.Add("data", {.operation = "readBlock", .host = stream.peer_host()}, piece.error());
      co_return Fail(Code::kConnectionLost, piece.error().message);
    }
  }
}

Task<Status> SendChecksum(Context& context, ByteStream& stream, const hadoop::ChecksumBlock& request) {
  constexpr uint32_t kComposite = 2;
  if (request.options().stripe_length() != 0) co_return Fail(Code::kUnsupported, "erasure coding is not supported");
  const uint64_t length = request.header().block().length();
  PICKET_CO_ASSIGN(range, co_await OpenRange(context, stream, request.header(), 0, length));
  PICKET_CO_ASSIGN(checksum, co_await BlockChecksum(&range, request.options().type() == kComposite));
  range.chunks->BeginReading(range.file)->ReportOnce();
  hadoop::BlockOpResponse response;
  response.set_status(kOpSuccess);
  hadoop::BlockOpResponse::BlockChecksum* out = response.mutable_block_checksum();
  out->set_unit(kCrcUnit);
  out->set_units((length + kCrcUnit - 1) / kCrcUnit);
  out->set_checksum(std::move(checksum));
  out->set_type(static_cast<uint32_t>(CrcType::kCrc32c));
  *out->mutable_options() = request.options();
  stream.Send(Delimited(response));
  co_return Status();
}

// Counts `transfer` as a stream of the user whom the block names. The transfer verifies that name first.
Task<Status> AsStream(Context& context, const hadoop::BaseHeader& header, StreamKind kind, Task<Status> transfer) {
  const auto pool = Pool::Of(header.block());
  const std::string user = pool ? pool->user : "";
  PICKET_CO_ASSIGN(slot, co_await context.BeginStream(user, kind));
  co_return co_await std::move(transfer);
}

// `name` is set to that of the operation.
Task<Status> RunDataOp(HdfsContext& hdfs, ByteStream& stream, std::string_view* name, SentBlock* sent) {
  Context& context = hdfs.context;
  PICKET_CO_ASSIGN(start, co_await stream.Read(3));
  if (start.view()[0] != 0 || start.view()[1] != kDataTransferVersion) {
    co_return Fail(Code::kInvalidArgument,
                   "this port speaks version 28 of HDFS's data transfer protocol, without SASL");
  }
  const auto op = static_cast<uint8_t>(start.view()[2]);
  PICKET_CO_ASSIGN(bytes, co_await stream.ReadDelimited(kMaxDataRequestBytes));
  stream.NeverExpire();
  stream.at_stop = ByteStream::AtStop::kAwait;
  if (op == kWriteBlock) {
    *name = "writeBlock";
    hadoop::WriteBlock request;
    PICKET_CO_TRY(ParseMessage("the request", bytes.view(), &request));
    co_return co_await AsStream(context, request.header().base(), StreamKind::kUpload,
                                ReceiveBlock(hdfs, stream, request));
  }
  if (op == kReadBlock) {
    *name = "readBlock";
    hadoop::ReadBlock request;
    PICKET_CO_TRY(ParseMessage("the request", bytes.view(), &request));
    co_return co_await AsStream(context, request.header().base(), StreamKind::kDownload,
                                SendBlock(hdfs, stream, request, sent));
  }
  if (op == kBlockChecksum) {
    *name = "blockChecksum";
    hadoop::ChecksumBlock request;
    PICKET_CO_TRY(ParseMessage("the request", bytes.view(), &request));
    co_return co_await AsStream(context, request.header(), StreamKind::kDownload,
                                SendChecksum(context, stream, request));
  }
  if (op != kTransferBlock) {
    co_return Fail(Code::kUnsupported, fmt::format("operation {} of the data transfer protocol is not supported", op));
  }
  // Java asks for this when it adds a node to its pipeline. Every gateway has the block already.
  *name = "transferBlock";
  if (stream.encrypted()) {
    hadoop::TransferBlock request;
    PICKET_CO_TRY(ParseMessage("the request", bytes.view(), &request));
    PICKET_CO_TRY(co_await AuthorizeBlock(context, stream, request.header().base(), AccessMode::kWrite));
  }
  hadoop::BlockOpResponse response;
  response.set_status(kOpSuccess);
  stream.Send(Delimited(response));
  co_return Status();
}

// A client must begin with the handshake, or be in hadoop_networks.
Task<bool> AdmitDataClient(Context& context, ByteStream& stream) {
  PendingPeer peer(*context.pending_peers, stream);
  if (!co_await stream.Fill()) co_return false;
  if (stream.buffered().front() == kDataSaslMagic.front()) {
    if (co_await AcceptDataHandshake(context, stream, peer)) co_return true;
  } else {
    const Status admitted = CheckHadoopClient(context.options, stream.peer_host());
    if (admitted) co_return true;
    context.authenticator->ReportFailure("data", stream.peer_host(), "", admitted.error(), "simple");
    SendFailure(stream, admitted.error());
  }
  context.counters.Count("data", "other", false);
  co_await peer.Linger();
  co_return false;
}

// Returns whether the connection can take another operation.
Task<bool> ServeDataOp(HdfsContext* hdfs, ByteStream* stream, SentBlock* sent) {
  Context* const context = &hdfs->context;
  std::string_view name = "other";
  sent->relayed = 0;
  const Status done = co_await RunDataOp(*hdfs, *stream, &name, sent);
  context->counters.Count("data", name, done.has_value());
  if (!done) {
    if (done.error().code == Code::kConnectionLost) co_return false;
    context->refusals.Add("data", {.operation = name, .host = stream->peer_host()}, done.error());
    SendFailure(*stream, done.error());
    stream->at_stop = ByteStream::AtStop::kLeaveOpen;
    co_await stream->Linger();
    co_return false;
  }
  if (name != "readBlock") co_return false;
  // A reader sends a status, and may then use the connection again.
  constexpr size_t kMaxStatusBytes = 64;
  constexpr uint64_t kChecksumsOk = 6;
  if (!co_await stream->AwaitRequest(context->options.idle_timeout)) co_return false;
  const auto said = co_await stream->ReadDelimited(kMaxStatusBytes);
  hadoop::Number status;
  if (!said || !ParseMessage("the status", said->view(), &status)) co_return false;
  if (status.value() == kChecksumsOk && sent->relayed != 0) hdfs->unconfirmed().Confirm(&context->env, sent->relayed);
  co_return true;
}

}  // namespace

Task<> ServeData(HdfsContext* hdfs, std::shared_ptr<ByteStream> stream) {
  Context* const context = &hdfs->context;
  if (context->options.secure() && !co_await AdmitDataClient(*context, *stream)) co_return;
  const Nanos idle_timeout = context->options.idle_timeout;
  SentBlock sent;
  for (Nanos timeout = kRequestTimeout; co_await stream->AwaitRequest(timeout); timeout = idle_timeout) {
    const bool reusable = co_await ServeDataOp(hdfs, stream.get(), &sent);
    if (stream->at_stop == ByteStream::AtStop::kAwait) hdfs->ExpectNextStep();
    if (!reusable) co_return;
    stream->at_stop = ByteStream::AtStop::kLeaveOpen;
  }
}

}  // namespace picket::gateway
