#include "client/gateway/hdfs/block_writer.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/core/streams.h"
#include "client/core/write/write_failure.h"
#include "client/gateway/hdfs/mapping.h"
#include "common/base/mutation.h"

namespace picket::gateway {
namespace {

uint64_t GenerationOf(const hadoop::WriteBlock& request) {
  return request.latest_stamp() != 0 ? request.latest_stamp() : request.header().base().block().stamp();
}

// Has all that Adopt shows the master, so a connection joins only a session that it could have adopted itself.
std::string WriterKey(const hadoop::WriteBlock& request, const Pool& pool) {
  const hadoop::Block& block = request.header().base().block();
  const uint64_t generation = PICKET_MUTANT(gateway_join_generation) ? 0 : GenerationOf(request);
  return fmt::format("{}/{}/{}/{}", generation, block.id(), pool.Holder(request.header().client()).value, block.pool());
}

// The file must have all that was acknowledged, and nothing that the client has not sent.
Status CheckFileEnd(const hadoop::WriteBlock& request, const proto::StreamState& state) {
  const uint64_t start = request.header().base().block().id();
  const uint64_t length = state.status().length();
  const uint64_t least = request.stage() == kCreateBlock ? 0 : request.acknowledged();
  const uint64_t most = request.stage() == kStreamingRecovery ? request.sent() : least;
  if (!state.chunk_open() && length >= start && length - start >= least && length - start <= most) return {};
  return Fail(Code::kIntegrity,
              fmt::format("file {} has {} sealed bytes{}; its writer expects {} to {}", ToHex(state.status().inode()),
                          length, state.chunk_open() ? " and an open chunk" : "", start + least, start + most));
}

}  // namespace

Task<Result<std::shared_ptr<BlockWriter>>> BlockWriter::Join(HdfsContext& hdfs, const hadoop::WriteBlock& request,
                                                             const BlockAccess& access) {
  auto writer = std::make_shared<BlockWriter>(hdfs.context);
  if (IsFanOut(request) && !PICKET_MUTANT(gateway_shared_writer)) {
    std::erase_if(hdfs.block_writers, [](const auto& entry) {
      const auto other = entry.second.lock();
      return !other || other->connections_ == 0;
    });
    writer = hdfs.block_writers.try_emplace(WriterKey(request, access.pool), writer).first->second.lock();
  }
  ++writer->connections_;
  Status adopted = co_await writer->Adopt(request, access);
  if (adopted) co_return writer;
  writer->Leave();
  hdfs.context.counters.fenced_writes += LosesSession(adopted.error().code) ? 1 : 0;
  co_return Fail(std::move(adopted).error());
}

void BlockWriter::Leave() {
  if (--connections_ == 0 && session_) session_->Detach();
}

Task<Status> BlockWriter::Adopt(const hadoop::WriteBlock& request, const BlockAccess& access) {
  const auto turn = co_await lock_.Lock();
  if (session_) co_return session_->error() ? Fail(*session_->error()) : Status();
  const hadoop::Block& block = request.header().base().block();
  FileSystem fs = context_.client.As(access.caller);
  const ClientId holder = access.pool.Holder(request.header().client());

  proto::StreamName name;
  name.set_holder(holder.value);
  name.set_inode(access.pool.file.inode.value);
  name.set_generation(GenerationOf(request));
  PICKET_CO_ASSIGN(state, co_await streams::FindToWrite(&fs, name, block.id()));
  PICKET_CO_TRY(CheckFileEnd(request, state));
  PICKET_CO_ASSIGN(session, streams::Adopt(&fs, holder, std::move(state), context_.options.sync_on_close));
  session_ = std::move(session);
  session_->set_reserve(context_.FurtherBuffers());
  co_return Status();
}

Task<Status> BlockWriter::Write(uint64_t begin, Buffer data, bool sync, bool last) {
  const auto turn = co_await lock_.Lock();
  const uint64_t end = begin + data.size();
  if (begin > session_->end() && !PICKET_MUTANT(gateway_gap)) {
    co_return Fail(Code::kOutOfOrder,
                   fmt::format("a packet begins at offset {} of the file, which has {} bytes", begin, session_->end()));
  }
  // Java sends the last partial unit again after a flush, and whole packets after a recovery.
  const uint64_t stored = PICKET_MUTANT(gateway_skip_stored) ? begin : std::clamp(session_->end(), begin, end);
  if (stored < end) {
    PICKET_CO_TRY(co_await WriteSession::Write(session_, data.Slice(stored - begin, end - stored)));
    context_.counters.bytes_written += end - stored;
  }
  // Java sends no packet for an hsync exactly at the end of a block, so a block that was synced once ends with a sync.
  if (sync_end_ ? (sync || last) && end > *sync_end_ : sync) {
    sync_end_ = session_->end();
    session_->BeginFlush(true);
  }
  if (last) session_->BeginClose();
  co_return Status();
}

}  // namespace picket::gateway
