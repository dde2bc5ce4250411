#include "client/core/record_appender.h"

#include "client/core/record_session.h"

namespace picket {
namespace {

Task<Result<uint64_t>> Closed() { co_return Fail(Code::kInvalidArgument, "the appender is closed"); }
Task<> Keep(Task<Result<uint64_t>> append, Result<uint64_t>* offset) { *offset = co_await std::move(append); }

}  // namespace

RecordAppender::RecordAppender(std::shared_ptr<RecordSession> session) : session_(std::move(session)) {
  session_->Join();
}
RecordAppender::~RecordAppender() {
  if (open_) session_->Leave();
}

Task<Result<uint64_t>> RecordAppender::Append(Buffer record, bool sync) {
  if (!open_) return Closed();
  return RecordSession::Append(session_, std::move(record), sync);
}
Task<std::vector<Result<uint64_t>>> RecordAppender::AppendAll(size_t count, std::function<Buffer(size_t)> record,
                                                              bool sync) {
  std::vector<Result<uint64_t>> offsets(count);
  const auto one = [&, session = session_, open = open_](size_t i) {
    return Keep(open ? RecordSession::Append(session, record(i), sync) : Closed(), &offsets[i]);
  };
  co_await InLanes(&session_->env(), kMaxInFlight, count, one);
  co_return offsets;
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
  co_return co_await RecordSession::Close(session);
}

uint64_t RecordAppender::max_record() const { return session_->max_record(); }
const proto::FileStatus& RecordAppender::status() const { return session_->status(); }
const std::vector<std::string>& RecordAppender::warnings() const { return session_->warnings(); }

}  // namespace picket
