#include "client/blocking/handles/writer.h"

#include <algorithm>
#include <cstring>

#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/core/length_publisher.h"
#include "client/core/session/packet.h"
#include "client/core/streams.h"
#include "common/base/check.h"

namespace picket::client {

std::optional<NameState> PublicNameState(const std::optional<proto::NameState>& state) {
  if (!state) return std::nullopt;
  return NameState{state->revision(), state->directory(), state->inode(), state->version()};
}

struct BlockingWriter::File {
  explicit File(std::unique_ptr<FileWriter> file) : writer(std::move(file)), warnings(writer->warnings()) {}

  void Learn() {
    acknowledged = writer->bytes_acknowledged();
    if (writer->warnings().size() != warnings.size()) warnings = writer->warnings();
  }

  Task<Status> Take(Buffer gathered, Step step) {
    Status status;
    if (!gathered.empty()) status = co_await writer->Write(std::move(gathered));
    if (status && step != nullptr) status = co_await (writer.get()->*step)();
    Learn();
    co_return status;
  }

  Task<picket::Result<proto::FileStatus>> TakeClose(Buffer gathered) {
    publisher.reset();
    PICKET_CO_TRY(co_await Take(std::move(gathered), nullptr));
    auto status = co_await writer->Close();
    Learn();
    co_return status;
  }

  Task<Status> Abandon() {
    publisher.reset();
    co_return co_await writer->Abandon();
  }

  Task<picket::Result<FileWriter::Replaced>> TakeCloseReplacing(Buffer gathered, proto::ReplaceRules rules) {
    publisher.reset();
    PICKET_CO_TRY(co_await Take(std::move(gathered), nullptr));
    auto replaced = co_await writer->CloseReplacing(std::move(rules));
    Learn();
    co_return replaced;
  }

  proto::StreamName NameIn(const FileSystem& files) const {
    proto::StreamName name;
    name.set_holder(files.id().value);
    name.set_inode(writer->status().inode());
    name.set_generation(writer->status().generation());
    return name;
  }

  Task<picket::Result<proto::FileStatus>> TakeCloseAsHdfs(FileSystem files, Buffer gathered) {
    const proto::StreamName name = NameIn(files);
    const auto found = co_await streams::Find(&files, name);
    auto status = co_await TakeClose(std::move(gathered));
    if (status && !found && found.error().code == Code::kNotFound) co_return Fail(found.error());
    if (!status && (status.error().code == Code::kQuotaExceeded || status.error().detail == ErrorDetail::kClusterFull)) {
      // If this fails too, the lease expires.
      const auto sealed = co_await streams::TakeOver(&files, name);
      if (sealed) (void)co_await streams::Close(&files, name, std::nullopt);
    }
    co_return status;
  }

  Task<Status> TakeSync(FileSystem files, Buffer gathered) {
    PICKET_CO_TRY(co_await Take(std::move(gathered), &FileWriter::Sync));
    if (!publisher) publisher.emplace(files, writer->status());
    co_await publisher->Publish(writer->status().length() + writer->bytes_written());
    co_return Status();
  }

  Task<Status> PublishLength(FileSystem files) const {
    const uint64_t length = writer->status().length() + writer->bytes_written();
    co_return co_await streams::PublishLength(&files, NameIn(files), length);
  }

  template <class T>
  static Task<T> InTurn(std::shared_ptr<File> self, Env* env, Task<T> task) {
    if (!self->turns) self->turns.emplace(*env);
    const auto turn = co_await self->turns->Lock();
    co_return co_await std::move(task);
  }

  const std::unique_ptr<FileWriter> writer;
  std::optional<FifoLock> turns;
  std::optional<LengthPublisher> publisher;
  // As of the last task, so the caller may read them while none runs.
  uint64_t acknowledged = 0;
  std::vector<std::string> warnings;
};

BlockingWriter::BlockingWriter(std::shared_ptr<ClientLoop> loop, std::unique_ptr<FileWriter> file, std::string path,
                               Closing closing)
    : loop_(std::move(loop)),
      file_(std::make_shared<File>(std::move(file))),
      path_(std::move(path)),
      closing_(closing),
      begin_(file_->writer->status().length()),
      name_state_(PublicNameState(file_->writer->name_state())),
      warnings_(file_->warnings) {}

BlockingWriter::~BlockingWriter() { ReleaseOnLoop(*loop_->thread(), std::move(file_)); }

Buffer BlockingWriter::TakeGathered() {
  if (gathered_size_ == 0) return Buffer();
  Buffer taken = gathered_.Slice(0, gathered_size_);
  gathered_ = Buffer();
  gathered_size_ = 0;
  return taken;
}

template <class T, class Start>
picket::Result<T> BlockingWriter::Run(Start start, std::optional<Mono>* last_piece) {
  const Waiting waiting = loop_->waiting(last_piece);
  const bool may_overlap = interrupted_ || waiting.interruptible();
  const auto in_turn = [&](FileSystem& own) {
    auto task = start(loop_->ViewOr(own));
    return may_overlap ? File::InTurn(file_, &own.env(), std::move(task)) : std::move(task);
  };
  auto result = AwaitTask<picket::Result<T>>(*loop_->thread(), std::cref(in_turn), waiting);
  if (!result) {
    interrupted_ = true;
    Ends(result.error());
    return Fail(result.error());
  }
  acknowledged_ = file_->acknowledged;
  if (file_->warnings.size() != warnings_.size()) warnings_ = file_->warnings;
  return std::move(*result);
}

Result<> BlockingWriter::Pass(Step step) {
  if (interrupted_) return std::unexpected(*ended_);
  auto status = Run<void>([&](FileSystem&) { return file_->Take(TakeGathered(), step); },
                          step == nullptr ? &passed_at_ : nullptr);
  if (!status) return Ends(status.error());
  return {};
}

std::unexpected<Error> BlockingWriter::Ends(const picket::Error& why) {
  ended_ = Public(why);
  return std::unexpected(*ended_);
}

Result<> BlockingWriter::Write(const void* data, size_t size) {
  if (ended_) return std::unexpected(*ended_);
  const auto* bytes = static_cast<const char*>(data);
  while (size > 0) {
    const std::span<char> space = Space();
    const size_t part = std::min(size, space.size());
    std::memcpy(space.data(), bytes, part);
    if (auto done = Advance(part); !done) return done;
    bytes += part;
    size -= part;
  }
  return {};
}

std::span<char> BlockingWriter::Space() {
  // A packet ends at a multiple of its size, so that whole ones need no second copy.
  if (gathered_.empty()) gathered_ = loop_->thread()->Allocate(kMaxPacketSize - (begin_ + written_) % kMaxPacketSize);
  return {reinterpret_cast<char*>(gathered_.data()) + gathered_size_, gathered_.size() - gathered_size_};
}

Result<> BlockingWriter::Advance(size_t size) {
  if (ended_) return std::unexpected(*ended_);
  PICKET_CHECK(size <= gathered_.size() - gathered_size_);
  gathered_size_ += size;
  written_ += size;
  if (gathered_size_ < gathered_.size() || size == 0) return {};
  return Pass(nullptr);
}

Result<> BlockingWriter::Overwrite(const std::vector<FilePatch>& patches) {
  if (ended_) return std::unexpected(*ended_);
  if (auto passed = Pass(nullptr); !passed) return passed;
  std::vector<Rewrite> rewrites;
  rewrites.reserve(patches.size());
  for (const FilePatch& patch : patches) rewrites.push_back({patch.offset, loop_->thread()->Copy(patch.bytes)});
  auto status = Run<void>([&](FileSystem&) { return file_->writer->Overwrite(std::move(rewrites)); });
  if (status) return {};
  return status.error().code == Code::kInvalidArgument ? PublicFailure(status.error()) : Ends(status.error());
}

Result<> BlockingWriter::Flush() { return Pass(&FileWriter::Flush); }

Result<> BlockingWriter::Sync() {
  if (interrupted_) return std::unexpected(*ended_);
  // A program for Hadoop asks for the length itself.
  if (closing_ == Closing::kAsHdfs) return Pass(&FileWriter::Sync);
  auto status = Run<void>([&](FileSystem& files) { return file_->TakeSync(files, TakeGathered()); });
  if (!status) return Ends(status.error());
  return {};
}

Result<> BlockingWriter::SyncAndPublishLength() {
  if (auto synced = Pass(&FileWriter::Sync); !synced) return synced;
  return Published(Run<void>([&](FileSystem& files) { return file_->PublishLength(files); }));
}

Result<FileStatus> BlockingWriter::Close() {
  if (interrupted_ && closing_ == Closing::kNative) return std::unexpected(*ended_);
  auto status = Run<proto::FileStatus>([&](FileSystem& files) {
    return closing_ == Closing::kAsHdfs ? file_->TakeCloseAsHdfs(files, TakeGathered()) : file_->TakeClose(TakeGathered());
  });
  if (!status) return Ends(status.error());
  Ends(picket::Error(Code::kInvalidArgument, path_ + ": the writer is closed"));
  return Public(*status, path_);
}

Result<Replacement> BlockingWriter::CloseReplacing(const ReplaceRules& rules) {
  if (ended_) return std::unexpected(*ended_);
  proto::ReplaceRules sent;
  sent.set_trash_replaced(rules.trash_replaced);
  if (rules.if_unchanged) {
    proto::NameState& state = *sent.mutable_if_unchanged();
    state.set_revision(rules.if_unchanged->revision);
    state.set_directory(rules.if_unchanged->directory);
    state.set_inode(rules.if_unchanged->inode);
    state.set_version(rules.if_unchanged->version);
  }
  const auto closed = Run<FileWriter::Replaced>([&](FileSystem&) { return file_->TakeCloseReplacing(TakeGathered(), sent); });
  if (!closed) return name_state_ ? Ends(closed.error()) : PublicFailure(closed.error());
  Ends(picket::Error(Code::kInvalidArgument, path_ + ": the writer is closed"));
  const auto& [status, outcome] = *closed;
  return Replacement{.name_state = {status.mod_revision(), name_state_->directory, status.inode(), status.mod_revision()},
                     .replaced = outcome.replaced(),
                     .trash_path = outcome.trash_path(),
                     .trash_retention_ms = outcome.trash_retention_ms(),
                     .history_forgotten = outcome.history_forgotten()};
}

Result<> BlockingWriter::Abandon() {
  auto status = Run<void>([&](FileSystem&) { return file_->Abandon(); });
  // A writer that can't be given up is as it was.
  if (!status && status.error().code == Code::kInvalidArgument) return PublicFailure(status.error());
  TakeGathered();
  Ends(picket::Error(Code::kInvalidArgument, path_ + ": the writer was abandoned"));
  return Published(std::move(status));
}

}  // namespace picket::client
