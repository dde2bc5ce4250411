// The blocking client: its calls about one file or name. AdminCalls and NameCalls have the others.
#include "picket/client.h"

#include "client/blocking/admin_calls.h"
#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/blocking/handles/lock.h"
#include "client/blocking/handles/random_writer.h"
#include "client/blocking/handles/reader.h"
#include "client/blocking/handles/records.h"
#include "client/blocking/handles/writer.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/settings.h"
#include "client/blocking/text_checks.h"
#include "client/core/coding_calls.h"
#include "client/core/links.h"
#include "client/core/update.h"

namespace picket::client {
namespace {

Task<> AbandonAgain(picket::Result<std::unique_ptr<FileWriter>> created) {
  if (created) (void)co_await (*created)->Abandon();
}

Task<> ReleaseAgain(picket::Result<std::shared_ptr<LockSession>> taken) {
  if (taken) (void)co_await LockSession::Release(*taken, FileSystemOptions().operation_timeout);
}

using StatusAndWarnings = std::pair<picket::Result<proto::FileStatus>, std::vector<std::string>>;

Task<picket::Result<StatusAndWarnings>> WriteWithWarnings(FileSystem* files, WholeFile file,
                                                          std::vector<std::string> warnings) {
  auto status = co_await files->WriteFile(std::move(file.path), std::move(file.bytes), std::move(file.options), &warnings);
  co_return StatusAndWarnings(std::move(status), std::move(warnings));
}

Task<picket::Result<WriteCheck>> CheckWrite(FileSystem* files, std::string path, CreateFileOptions options) {
  std::optional<proto::NameState> state;
  const auto acceptable = co_await files->CanWriteFile(std::move(path), std::move(options), &state);
  if (!acceptable) co_return Fail(acceptable.error());
  co_return WriteCheck{*acceptable, PublicNameState(state)};
}

class BlockingClient final : public AdminCalls {
 public:
  explicit BlockingClient(std::shared_ptr<ClientLoop> loop)
      : AdminCalls(std::move(loop)), user_(loop_->thread()->options().user) {}

  Result<std::unique_ptr<Writer>> Create(std::string_view path, const CreateOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    auto file = Acquire<std::unique_ptr<FileWriter>, AbandonAgain>(
        path, [path = std::string(path), create = ToCore(options)](FileSystem& files) { return files.Create(path, create); });
    if (!file) return PublicFailure(file.error());
    return std::make_unique<BlockingWriter>(handles_loop(), std::move(*file), std::string(path));
  }

  Result<FileStatus> WriteFile(std::string_view path, std::string_view bytes, const CreateOptions& options,
                               std::vector<std::string>* warnings) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    WholeFile file{std::string(path), thread()->Copy(bytes), ToCore(options)};
    auto written = Run<StatusAndWarnings>(path, [&](FileSystem& files) {
      return WriteWithWarnings(&files, std::move(file), warnings != nullptr ? *warnings : std::vector<std::string>());
    });
    if (!written) return PublicFailure(written.error());
    if (warnings != nullptr) *warnings = std::move(written->second);
    if (!written->first) return PublicFailure(written->first.error());
    return Public(*written->first, std::string(path));
  }

  Result<bool> CanWriteFile(std::string_view path, const CreateOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    return Call<bool>(path, [&](FileSystem& files) { return files.CanWriteFile(std::string(path), ToCore(options)); });
  }

  Result<WriteCheck> CheckWriteFile(std::string_view path, const CreateOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    return Call<WriteCheck>(path,
                            [&](FileSystem& files) { return CheckWrite(&files, std::string(path), ToCore(options)); });
  }

  Result<std::unique_ptr<Reader>> Open(std::string_view path) override {
    auto file =
        Run<std::unique_ptr<FileReader>>(path, [path = std::string(path)](FileSystem& files) { return files.Open(path); });
    if (!file) return PublicFailure(file.error());
    return std::make_unique<BlockingReader>(handles_loop(), std::move(*file), std::string(path));
  }

  Result<std::string> ReadFile(std::string_view path, uint64_t max_bytes) override {
    auto bytes = Run<Buffer>(path, [&](FileSystem& files) { return files.ReadFile(std::string(path), max_bytes); });
    if (!bytes) return PublicFailure(bytes.error());
    return std::string(bytes->view());
  }

  Result<std::unique_ptr<Writer>> Append(std::string_view path, const AppendOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    auto file = Acquire<std::unique_ptr<FileWriter>, CloseAgain<FileWriter>>(
        path, [path = std::string(path), append = ToCore(options)](FileSystem& files) {
          return files.OpenForAppend(path, append);
        });
    if (!file) return PublicFailure(file.error());
    return std::make_unique<BlockingWriter>(handles_loop(), std::move(*file), std::string(path),
                                            BlockingWriter::Closing::kAppend);
  }

  Result<std::unique_ptr<client::RandomWriter>> OpenForWrite(std::string_view path,
                                                             const AppendOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    auto file = Acquire<std::unique_ptr<picket::RandomWriter>, CloseAgain<picket::RandomWriter>>(
        path, [path = std::string(path), append = ToCore(options)](FileSystem& files) {
          return files.OpenForWrite(path, append);
        });
    if (!file) return PublicFailure(file.error());
    return std::make_unique<BlockingRandomWriter>(thread(), std::move(*file), std::string(path));
  }

  Result<std::unique_ptr<client::RecordAppender>> AppendRecords(std::string_view path,
                                                                const AppendOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    auto appender = Acquire<std::unique_ptr<picket::RecordAppender>, CloseAgain<picket::RecordAppender>>(
        path, [path = std::string(path), append = ToCore(options)](FileSystem& files) {
          return files.AppendRecords(path, append);
        });
    if (!appender) return PublicFailure(appender.error());
    return std::make_unique<BlockingRecordAppender>(thread(), std::move(*appender));
  }

  Result<std::unique_ptr<client::RecordReader>> ReadRecords(std::string_view path) override {
    auto reader = Run<std::unique_ptr<picket::RecordReader>>(
        path, [path = std::string(path)](FileSystem& files) { return files.ReadRecords(path); });
    if (!reader) return PublicFailure(reader.error());
    return std::make_unique<BlockingRecordReader>(thread(), std::move(*reader));
  }

  Result<std::unique_ptr<Lock>> TakeLock(std::string_view path, const client::LockOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    picket::LockOptions lock{.shared = options.shared,
                             .wait = std::chrono::milliseconds(options.wait_ms),
                             .writer_id = options.writer_id,
                             .lock_delay_ms = options.lock_delay_ms,
                             .renew_period = std::chrono::milliseconds(options.renew_ms),
                             .token = options.token,
                             .keep_waiting = options.keep_waiting};
    lock.limits.set_soft_ms(options.ttl_ms);
    auto taken = Acquire<std::shared_ptr<LockSession>, ReleaseAgain>(
        path, [path = std::string(path), lock](FileSystem& files) { return files.Lock(path, lock); });
    if (!taken) return PublicFailure(taken.error());
    return std::make_unique<BlockingLock>(thread(), std::move(*taken), std::string(path));
  }

  Result<std::unique_ptr<Client>> UnderLock(std::string_view sequencer) override {
    auto view = Run<std::unique_ptr<FileSystem>>([&](FileSystem& files) { return files.UnderLock(std::string(sequencer)); });
    if (!view) return PublicFailure(view.error());
    return std::make_unique<BlockingClient>(std::make_shared<ClientLoop>(thread(), std::move(*view)));
  }

  bool IsUnderLock() override { return loop_->IsUnderLock(); }

  void Stop() override { loop_->thread()->Stop(); }

  Result<SequencerState> CheckSequencer(std::string_view text, std::string_view server) override {
    if (auto good = CheckText("sequencer", text); !good) return PublicFailure(good.error());
    if (auto good = CheckText("server", server); !good) return PublicFailure(good.error());
    Endpoint endpoint;
    if (!server.empty()) {
      auto parsed = ParseEndpoint(server);
      if (!parsed) return PublicFailure(parsed.error());
      endpoint = std::move(*parsed);
    }
    auto answer = loop_->Run<picket::Result<proto::CheckSequencerResponse>>(
        [text = std::string(text), endpoint](FileSystem& files) { return files.CheckSequencer(text, endpoint); });
    if (!answer) return PublicFailure(answer.error());
    return ToPublic(*answer);
  }

  Result<FileStatus> Truncate(std::string_view path, uint64_t length, const client::TruncateOptions& options) override {
    if (auto good = CheckWriterId(options.writer_id); !good) return PublicFailure(good.error());
    picket::TruncateOptions truncate{.writer_id = options.writer_id, .conditions = ToProto(options.conditions)};
    return StatusFrom(path, [path = std::string(path), length, truncate, grow = options.may_grow](FileSystem& files) {
      return grow ? links::Resize(&files, path, length, truncate) : files.Truncate(path, length, truncate);
    });
  }

  Result<FileStatus> Concat(std::string_view target, const std::vector<std::string>& sources,
                            const Conditions& conditions) override {
    for (const std::string& source : sources) {
      if (auto good = CheckText("path of a source", source); !good) return PublicFailure(good.error());
    }
    return StatusFrom(target, [target = std::string(target), sources, c = ToProto(conditions)](FileSystem& files) {
      return files.Concat(target, sources, c);
    });
  }

  Result<FileStatus> Update(std::string_view path, const client::UpdateFunction& change,
                            const client::UpdateOptions& options) override {
    if (auto good = CheckWriterId(options.create.writer_id); !good) return PublicFailure(good.error());
    picket::UpdateOptions core{.create = ToCore(options.create),
                               .max_attempts = options.max_attempts,
                               .max_bytes = options.max_bytes};
    std::shared_ptr<Updater> updater;
    while (true) {
      auto read = Run<picket::FileContent>(path, [&, path = std::string(path)](FileSystem& files) {
        if (!updater) updater = std::make_shared<Updater>(&files, path, std::move(core));
        return KeepingAlive(updater, updater->Read());
      });
      if (!read) return PublicFailure(read.error());
      client::FileContent content{read->exists, std::move(read->bytes), Public(read->status, std::string(path))};
      const LoopThread& reading = *thread();
      auto bytes = change(content);
      if (reading.forked()) return PublicFailure(reading.Refusal());
      if (!bytes) return std::unexpected(bytes.error());
      if (!*bytes) return content.status;
      read->bytes.clear();
      auto replaced = Run<std::optional<proto::FileStatus>>(path, [&](FileSystem&) {
        return KeepingAlive(updater, updater->Replace(std::move(*read), std::move(**bytes)));
      });
      if (!replaced) return PublicFailure(replaced.error());
      if (*replaced) return Public(**replaced, std::string(path));
    }
  }

  Result<FileStatus> Stat(std::string_view path) override {
    auto answer =
        Run<std::string>(path, [path = std::string(path)](FileSystem& files) { return files.StatBytes(path); });
    if (!answer) return PublicFailure(answer.error());
    proto::StatResponse response;
    if (!response.ParseFromString(*answer)) return DoesNotParse();
    return Public(response.status(), std::string(path));
  }

  Result<> Access(std::string_view path, uint32_t rights) override {
    return Call<void>(path, [&](FileSystem& files) { return files.Access(std::string(path), rights); });
  }

  Result<FileStatus> Mkdir(std::string_view path, bool parents, std::optional<uint32_t> mode,
                           const Conditions& conditions) override {
    return StatusFrom(path, [path = std::string(path), parents, mode = CreationMode(mode, 0777),
                             c = ToProto(conditions)](FileSystem& files) {
      return files.Mkdir(path, parents, mode.bits, c, mode.umasked_bits);
    });
  }

  Result<> Rename(std::string_view from, std::string_view to, bool overwrite, const Conditions& conditions) override {
    if (auto good = CheckText("new path", to); !good) return PublicFailure(good.error());
    return Call<void>(from, [from = std::string(from), to = std::string(to), overwrite,
                                 c = ToProto(conditions)](FileSystem& files) {
      return files.Rename(from, to, overwrite, c);
    });
  }

  Result<> RestoreFromTrash(std::string_view trash_path, std::string_view path) override {
    if (auto good = CheckText("new path", path); !good) return PublicFailure(good.error());
    return Call<void>(trash_path, [from = std::string(trash_path), to = std::string(path)](FileSystem& files) {
      return files.Rename(from, to, /*overwrite=*/false, {}, /*restore_parents=*/true);
    });
  }

  Result<std::string> Remove(std::string_view path, const client::RemoveOptions& options) override {
    picket::RemoveOptions remove{.recursive = options.recursive,
                                 .skip_trash = options.skip_trash,
                                 .only_inode = {},
                                 .conditions = ToProto(options.conditions)};
    return Call<std::string>(
        path, [path = std::string(path), remove](FileSystem& files) { return files.Remove(path, remove); });
  }

  Result<FileStatus> SetTimes(std::string_view path, int64_t mtime_ns, const Conditions& conditions) override {
    return StatusFrom(path, [path = std::string(path), mtime_ns, c = ToProto(conditions)](FileSystem& files) {
      return files.SetTime(path, mtime_ns, c);
    });
  }
  Result<FileStatus> SetMode(std::string_view path, uint32_t mode, const Conditions& conditions) override {
    return StatusFrom(path, [path = std::string(path), mode, c = ToProto(conditions)](FileSystem& files) {
      return files.SetMode(path, mode, c);
    });
  }
  Result<FileStatus> SetOwner(std::string_view path, std::string_view owner, std::string_view group,
                              const Conditions& conditions) override {
    if (auto good = CheckText("owner", owner); !good) return PublicFailure(good.error());
    if (auto good = CheckText("group", group); !good) return PublicFailure(good.error());
    return StatusFrom(path, [path = std::string(path), owner = std::string(owner), group = std::string(group),
                             c = ToProto(conditions)](FileSystem& files) {
      return files.SetOwner(path, owner, group, c);
    });
  }

  Result<client::Summary> Summarize(std::string_view path) override {
    auto answer = Run<proto::SummaryResponse>(
        path, [path = std::string(path)](FileSystem& files) { return SummaryWithCoding(&files, path); });
    if (!answer) return PublicFailure(answer.error());
    return Public(*answer);
  }

  Result<std::vector<ChunkInfo>> Chunks(std::string_view path) override {
    auto answer = Run<std::vector<proto::ChunkLocation>>(
        path, [path = std::string(path)](FileSystem& files) { return files.Chunks(path); });
    if (!answer) return PublicFailure(answer.error());
    std::vector<ChunkInfo> chunks;
    for (const auto& chunk : *answer) chunks.push_back(Public(chunk, std::string(path)));
    return chunks;
  }

  const std::string& user() const override { return user_; }

 private:
  // Run for a call whose result holds a lease. `kUndo` ends that if the caller has stopped waiting.
  template <class T, auto kUndo, class Make>
  picket::Result<T> Acquire(std::string_view path, Make make) {
    PICKET_TRY(CheckText("path", path));
    return loop_->Run<picket::Result<T>>(std::move(make), kUndo);
  }
  std::shared_ptr<ClientLoop> handles_loop() const { return loop_->latest().shared_from_this(); }
  const std::shared_ptr<LoopThread>& thread() const { return loop_->latest().thread(); }

  std::unexpected<client::Error> DoesNotParse() const {
    return PublicFailure(picket::Error(Code::kCorrupt, "the answer of the master at " + master() + " does not parse"));
  }

  const std::string user_;
};

}  // namespace

Result<std::unique_ptr<Client>> Client::Connect(const Options& options) {
  auto loop = StartClient(options, Contact::kMaster);
  if (!loop) return PublicFailure(loop.error());
  return std::make_unique<BlockingClient>(std::make_shared<ClientLoop>(std::move(*loop)));
}

}  // namespace picket::client
