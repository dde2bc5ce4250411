// HdfsWriter of hdfs_client.h.
#include "tests/sim/checkers/pattern.h"
#include "tests/sim/workloads/hdfs_client.h"

namespace picket::sim {
namespace {

constexpr int kPipelineAttempts = 6;
constexpr uint64_t kWriterPacketBytes = 64512;
constexpr uint64_t kWriterCrcUnit = 512;

}  // namespace

Task<Status> HdfsWriter::Create(uint64_t block_size, uint32_t replication, bool overwrite) {
  hadoop::CreateRequest request;
  request.set_path(path_);
  request.mutable_permission()->set_value(0644);
  request.set_client(client_->name);
  request.set_flags(overwrite ? 3 : 1);
  request.set_parents(overwrite);
  request.set_replication(replication);
  request.set_block_size(block_size);
  hadoop::StatusResponse response;
  PICKET_CO_TRY(co_await client_->Call("create", request, &response));
  file_ = response.status();
  co_return Status();
}

Task<Status> HdfsWriter::Append() {
  hadoop::PathAndText request;
  request.set_path(path_);
  request.set_text(client_->name);
  hadoop::AppendResponse response;
  PICKET_CO_TRY(co_await client_->Call("append", request, &response));
  file_ = response.status();
  co_return Status();
}

Task<Status> HdfsWriter::AddBlock() {
  hadoop::AddBlockRequest request;
  request.set_path(path_);
  request.set_client(client_->name);
  request.set_file_id(file_.file_id());
  if (block_.has_pool()) *request.mutable_previous() = block_;
  hadoop::BlockResponse response;
  PICKET_CO_TRY(co_await client_->Call("addBlock", request, &response));
  added = response.block();
  block_ = added.block();
  sent_ = 0;
  co_return Status();
}

Task<Status> HdfsWriter::UpdateBlock() {
  hadoop::BlockRequest request;
  *request.mutable_block() = block_;
  request.set_second(client_->name);
  hadoop::BlockResponse response;
  PICKET_CO_TRY(co_await client_->Call("updateBlockForPipeline", request, &response));
  block_.set_stamp(response.block().block().stamp());
  co_return Status();
}

Task<Status> HdfsWriter::UpdateLength() {
  hadoop::FsyncRequest request;
  request.set_path(path_);
  request.set_client(client_->name);
  request.set_file_id(file_.file_id());
  request.set_last_block_length(static_cast<int64_t>(block_.length()));
  co_return co_await client_->Call("fsync", request);
}

Task<Status> HdfsWriter::Complete() {
  hadoop::CompleteRequest request;
  request.set_path(path_);
  request.set_client(client_->name);
  request.set_file_id(file_.file_id());
  if (block_.has_pool()) *request.mutable_last() = block_;
  co_return co_await client_->Call("complete", request);
}

Task<Status> HdfsWriter::BeginBlock() {
  PICKET_CO_TRY(co_await AddBlock());
  for (int attempt = 1;; ++attempt, ++gateway) {
    auto pipeline = co_await BlockPipeline::Open(client_, host(), block_, BlockPipeline::kCreate, 0);
    if (!pipeline && attempt == kPipelineAttempts) co_return Fail(pipeline.error());
    if (!pipeline) continue;
    pipeline_ = std::move(*pipeline);
    in_block_ = true;
    co_return Status();
  }
}

Task<Status> HdfsWriter::SendAndAwait() {
  if (!pipeline_) {
    const bool closing = unacknowledged_.front().last;
    const uint32_t stage = closing ? BlockPipeline::kCloseRecovery : BlockPipeline::kStreamingRecovery;
    auto pipeline = co_await BlockPipeline::Open(client_, host(), block_, stage, sent_);
    if (!pipeline) co_return Fail(pipeline.error());
    pipeline_ = std::move(*pipeline);
    if (closing) unacknowledged_.clear();
  }
  for (const BlockPipeline::Packet& packet : unacknowledged_) pipeline_->Send(packet);
  for (; !unacknowledged_.empty(); unacknowledged_.pop_front()) {
    const auto ack = co_await pipeline_->NextAck();
    if (!ack) co_return Fail(ack.error());
    const BlockPipeline::Packet& packet = unacknowledged_.front();
    PICKET_CHECK(*ack == packet.sequence);
    block_.set_length(packet.offset + packet.data.size());
  }
  co_return Status();
}

Task<Status> HdfsWriter::AwaitAcks() {
  for (int attempt = 1;; ++attempt) {
    const Status sent = co_await SendAndAwait();
    if (sent || attempt == kPipelineAttempts) co_return sent;
    pipeline_.reset();
    ++gateway;
    ++recoveries;
    PICKET_CO_TRY(co_await UpdateBlock());
  }
}

Task<Status> HdfsWriter::EndBlock() {
  unacknowledged_.push_back({.sequence = sequence_++, .offset = sent_, .last = true});
  PICKET_CO_TRY(co_await AwaitAcks());
  pipeline_.reset();
  in_block_ = false;
  co_return Status();
}

Task<Status> HdfsWriter::Write(uint64_t size, bool sync) {
  while (size > 0) {
    if (!in_block_) PICKET_CO_TRY(co_await BeginBlock());
    while (size > 0 && sent_ < file_.block_size()) {
      // Like Java, a packet begins with the last partial checksum unit again.
      const uint64_t begin = sent_ - sent_ % kWriterCrcUnit;
      const uint64_t end = std::min({sent_ + size, begin + kWriterPacketBytes, file_.block_size()});
      size -= end - sent_;
      sent_ = end;
      const Buffer data = PatternBuffer(pattern_, block_.id() + begin, end - begin);
      unacknowledged_.push_back({sequence_++, begin, std::string(data.view()), sync && size == 0});
    }
    PICKET_CO_TRY(co_await AwaitAcks());
    if (sent_ == file_.block_size()) PICKET_CO_TRY(co_await EndBlock());
  }
  co_return Status();
}

Task<Status> HdfsWriter::Close() {
  if (in_block_) PICKET_CO_TRY(co_await EndBlock());
  co_return co_await Complete();
}

}  // namespace picket::sim
