#include "client/blocking/handles/records.h"

#include "client/blocking/error_map.h"

namespace picket::client {

// ---- appending -------------------------------------------------------------------------------------

Result<uint64_t> BlockingRecordAppender::Append(std::string_view record, bool sync) {
  const Buffer bytes = loop_->Copy(record);
  const auto append = [&](FileSystem&) { return appender_->Append(bytes, sync); };
  return Published(RunInterruptibly<picket::Result<uint64_t>>(*loop_, std::cref(append)));
}

std::vector<Result<uint64_t>> BlockingRecordAppender::AppendAll(const std::vector<std::string>& records, bool sync) {
  const auto copy = ThreadScopes::Any() ? std::make_shared<std::vector<std::string>>(records) : nullptr;
  auto offsets = AwaitTask<std::vector<picket::Result<uint64_t>>>(*loop_, [&](FileSystem&) {
    return KeepingAlive(copy, KeepingAlive(appender_, appender_->AppendAll(copy ? *copy : records, sync)));
  });
  if (!offsets) return std::vector<Result<uint64_t>>(records.size(), PublicFailure(offsets.error()));
  std::vector<Result<uint64_t>> out;
  out.reserve(offsets->size());
  for (auto& offset : *offsets) {
    if (offset) {
      out.emplace_back(*offset);
    } else {
      out.emplace_back(PublicFailure(offset.error()));
    }
  }
  return out;
}

Result<> BlockingRecordAppender::Flush() {
  return Published(
      RunInterruptibly<Status>(*loop_, [this](FileSystem&) { return KeepingAlive(appender_, appender_->Flush()); }));
}

Result<> BlockingRecordAppender::Close() {
  return Published(
      RunInterruptibly<Status>(*loop_, [this](FileSystem&) { return KeepingAlive(appender_, appender_->Close()); }));
}

// ---- reading ---------------------------------------------------------------------------------------

Task<BlockingRecordReader::Batch> BlockingRecordReader::ReadBatch(picket::RecordReader* reader) {
  Batch batch;
  for (size_t bytes = 0; batch.records.size() < kBatch && bytes < kBatchBytes;) {
    auto record = co_await reader->Next();
    if (!record) {
      batch.error = std::move(record).error();
      break;
    }
    if (!*record) break;
    bytes += (*record)->bytes.size();
    batch.records.push_back(std::move(**record));
  }
  co_return batch;
}

Result<std::optional<Record>> BlockingRecordReader::Next() {
  if (next_ == batch_.records.size()) {
    if (batch_.error) return PublicFailure(*batch_.error);
    auto read = AwaitTask<Batch>(
        *loop_, [this](FileSystem&) { return KeepingAlive(reader_, ReadBatch(reader_.get())); }, {.ahead = true});
    interrupted_ = !read;
    batch_ = read ? std::move(*read) : Batch{{}, read.error()};
    next_ = 0;
    if (batch_.records.empty()) {
      if (batch_.error) return PublicFailure(*batch_.error);
      return std::nullopt;
    }
  }
  picket::RecordReader::Record& record = batch_.records[next_++];
  Record out;
  out.offset = record.offset;
  out.client = record.client.value;
  out.sequence = record.sequence;
  out.bytes = std::string(record.bytes.view());
  record.bytes = Buffer();
  return out;
}

Result<> BlockingRecordReader::Seek(uint64_t offset) {
  if (interrupted_) return PublicFailure(*batch_.error);
  batch_ = Batch();
  next_ = 0;
  struct There {
    static Task<Status> Go(picket::RecordReader* reader, uint64_t where) {
      reader->Seek(where);
      co_return Status();
    }
  };
  return Published(
      loop_->Run<Status>([reader = reader_.get(), offset](FileSystem&) { return There::Go(reader, offset); }));
}

}  // namespace picket::client
