#include "client/core/write/file_writer.h"

#include "client/core/write/write_session.h"

namespace picket {

FileWriter::FileWriter(std::shared_ptr<WriteSession> session) : session_(std::move(session)) {}
FileWriter::~FileWriter() { session_->Detach(); }

Task<Status> FileWriter::Write(Buffer data) { return WriteSession::Write(session_, std::move(data)); }
Task<Status> FileWriter::Overwrite(std::vector<Rewrite> rewrites) {
  return WriteSession::Overwrite(session_, std::move(rewrites));
}
Task<Status> FileWriter::Flush() { return WriteSession::Flush(session_); }
Task<Status> FileWriter::Sync() { return WriteSession::Sync(session_); }
Task<Result<proto::FileStatus>> FileWriter::Close() { return WriteSession::Close(session_); }

Task<Result<FileWriter::Replaced>> FileWriter::CloseReplacing(proto::ReplaceRules rules) {
  const std::shared_ptr<WriteSession> session = session_;
  SessionFile& file = session->file();
  PICKET_CO_TRY(file.Usable());
  if (!file.opened.name_state) {
    co_return Fail(Error(Code::kUnsupported, file.options.path + ": the master takes no rules for the close of this file")
                       .WithNextStep("create it with publish_at_close"));
  }
  file.replace = std::move(rules);
  auto status = co_await WriteSession::Close(session);
  if (!status) co_return Fail(std::move(status).error());
  co_return Replaced{std::move(*status), file.outcome};
}

void FileWriter::set_reserve(ReserveBuffers reserve) { session_->set_reserve(std::move(reserve)); }
void FileWriter::set_content_tag(proto::ContentTag tag) { session_->set_content_tag(std::move(tag)); }
Task<Status> FileWriter::Abandon() { return WriteSession::Abandon(session_); }

uint64_t FileWriter::bytes_written() const { return session_->written(); }
uint64_t FileWriter::bytes_acknowledged() const { return session_->acknowledged(); }
const proto::FileStatus& FileWriter::status() const { return session_->status(); }
const std::optional<proto::NameState>& FileWriter::name_state() const { return session_->file().opened.name_state; }
const std::vector<std::string>& FileWriter::warnings() const { return session_->warnings(); }

}  // namespace picket
