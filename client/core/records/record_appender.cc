#include "client/core/records/record_appender.h"

#include "client/core/records/record_session.h"

namespace picket {
namespace {

Task<Result<uint64_t>> Closed() { co_return Fail(Code::kInvalidArgument, "the appender is closed"); }

}  // namespace

RecordAppender::RecordAppender(std::shared_ptr<RecordSession> session, bool sync_on_close)
    : session_(std::move(session)), sync_on_close_(sync_on_close) {
  session_->Join();
}
RecordAppender::~RecordAppender() {
  if (open_) session_->Leave();
}

Task<Result<uint64_t>> RecordAppender::Append(Buffer record, bool sync) {
  if (!open_) return Closed();
  return RecordSession::Append(session_, std::move(record), sync);
}
Task<std::vector<Result<uint64_t>>> RecordAppender::AppendAll(std::span<const std::string> records, bool sync) {
  if (!open_) co_return std::vector(records.size(), co_await Closed());
  co_return co_await RecordSession::AppendAll(session_, records, sync);
}
Task<Status> RecordAppender::Flush() {
  if (!open_) co_return Fail(Code::kInvalidArgument, "the appender is closed");
  const auto session = session_;
  co_return co_await RecordSession::Flush(session);
}
Task<Status> RecordAppender::Close() {
  if (!open_) co_return Status();
  open_ = false;
  const auto session = session_;
  co_return co_await RecordSession::Close(session, sync_on_close_);
}

uint64_t RecordAppender::max_record() const { return session_->max_record(); }
const proto::FileStatus& RecordAppender::status() const { return session_->file().opened.status; }
const std::vector<std::string>& RecordAppender::warnings() const { return session_->file().warnings; }

}  // namespace picket
