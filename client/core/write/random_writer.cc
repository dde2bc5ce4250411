#include "client/core/write/random_writer.h"

#include "client/core/write/random_write_session.h"

namespace picket {

RandomWriter::RandomWriter(std::shared_ptr<RandomWriteSession> session) : session_(std::move(session)) {}
RandomWriter::~RandomWriter() { session_->file().Detach(); }

Task<Status> RandomWriter::WriteAt(uint64_t offset, Buffer data, bool sync_follows) {
  return RandomWriteSession::WriteAt(session_, offset, std::move(data), sync_follows);
}
Task<Status> RandomWriter::Flush() { return RandomWriteSession::InTurn(session_, session_->FlushLast()); }
Task<Status> RandomWriter::Sync() { return RandomWriteSession::InTurn(session_, session_->SyncAll()); }
Task<Result<proto::FileStatus>> RandomWriter::Close() { return RandomWriteSession::Close(session_); }
Task<Status> RandomWriter::WriteWhole(Buffer content, bool close) {
  return RandomWriteSession::InTurn(session_, session_->Whole(std::move(content), close));
}
void RandomWriter::Abandon() { session_->file().Detach(); }
void RandomWriter::set_mtime_ns(int64_t mtime_ns) { session_->file().mtime_ns = mtime_ns; }
void RandomWriter::set_attributes(const proto::ClosingAttributes& attributes) {
  session_->file().attributes = attributes;
}

const std::optional<Error>& RandomWriter::failure() const { return session_->file().error; }
uint64_t RandomWriter::revision() const { return session_->file().revision; }
std::optional<uint64_t> RandomWriter::OpenLength(uint64_t index) const { return session_->OpenLength(index); }
std::optional<uint64_t> RandomWriter::ShownLength(uint64_t index) const { return session_->ShownLength(index); }
bool RandomWriter::HasOpenChunk() const { return session_->HasOpenChunk(); }
uint64_t RandomWriter::ShownEnd() const { return session_->ShownEnd(); }
uint64_t RandomWriter::GivenEnd() const { return session_->GivenEnd(); }
uint64_t RandomWriter::GivenLength(uint64_t index) const { return session_->GivenLength(index); }
std::vector<Extent> RandomWriter::Unseen(uint64_t begin, uint64_t end) const { return session_->Unseen(begin, end); }
bool RandomWriter::ShowsAllBelow(uint64_t end) const { return session_->ShowsAllBelow(end); }
uint64_t RandomWriter::UnsyncedMemory() const { return session_->UnsyncedMemory(); }
uint64_t RandomWriter::bytes_written() const { return session_->written(); }
const proto::FileStatus& RandomWriter::status() const { return session_->file().opened.status; }
const std::vector<std::string>& RandomWriter::warnings() const { return session_->file().warnings; }

}  // namespace picket
