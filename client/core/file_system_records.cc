// The part of a FileSystem that is about records.
#include "client/core/file_system.h"
#include "client/core/records/record_reader.h"
#include "client/core/records/record_session.h"

namespace picket {

Task<Result<std::unique_ptr<RecordAppender>>> FileSystem::AppendRecords(std::string path, AppendFileOptions options) {
  options.create = true;
  Result<proto::OpenResponse> opened;
  while (true) {
    const auto released = records_->WatchReleases();
    opened = co_await Change<proto::OpenResponse>(proto::OPEN_FILE, OpenRequestOf(path, proto::RECORD_APPEND, options));
    if (!opened) co_return Fail(std::move(opened).error());
    const InodeId file(opened->status().inode());
    if (!released->contains(file)) break;
    co_await records_->AwaitReleases(file);
  }
  WriteSessionOptions session{.path = std::move(path),
                              .patience = options_.operation_timeout,
                              .preferred_host = options_.local_host};
  co_return std::make_unique<RecordAppender>(records_->Of(std::move(*opened), std::move(session)), options.made.sync);
}

Task<Result<std::unique_ptr<RecordReader>>> FileSystem::ReadRecords(std::string path) {
  auto file = co_await chunks_->Open(path, Deadline());
  if (!file) co_return Fail(std::move(file).error());
  if (file->type() != proto::REGULAR) co_return Fail(Code::kIsDirectory, path + " is a directory");
  co_return std::make_unique<RecordReader>(env_, chunks_, *file);
}

}  // namespace picket
