#include "master/operations/disaster/backup_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace picket {
namespace {

Error UnreadableBackup(Error error) {
  if (error.next_step.empty()) error.next_step = "make that file readable, or use another backup";
  return error;
}

// `dir` has no manifest. It may be a backup_dir, whose backups are named after the cluster and the time.
Task<Error> NoBackupIn(Fs* fs, std::string dir, std::string cluster) {
  std::vector<std::string> names = (co_await fs->List(dir)).value_or(std::vector<std::string>());
  std::ranges::sort(names, {},
                    [&cluster](const std::string& name) { return std::pair(name.starts_with(cluster), name); });
  for (; !names.empty(); names.pop_back()) {
    const std::string backup = dir + "/" + names.back();
    const bool complete = co_await fs->Exists(backup + "/" + std::string(kBackupManifest));
    if (!complete) continue;
    co_return Error(Code::kNotFound, dir + " is not itself a backup, but has backups in its subdirectories")
        .WithNextStep("give one of them, such as --from " + backup);
  }
  co_return Error(Code::kNotFound, dir + " holds no backup, or one that was not finished")
      .WithNextStep("give a directory that `picket admin backup` made");
}

class BackupFile final : public BackupSource {
 public:
  BackupFile(std::string path, std::unique_ptr<File> file, BackupManifest manifest)
      : path_(std::move(path)), file_(std::move(file)), manifest_(std::move(manifest)) {}

  Task<Result<std::string>> Next() override {
    constexpr size_t kReadBytes = size_t{1} << 20;
    const Buffer buffer = Buffer::Allocate(kReadBytes);
    const auto read = co_await file_->ReadAt(offset_, buffer);
    if (!read) co_return Fail(UnreadableBackup(read.error()));
    offset_ += *read;
    co_return std::string(buffer.view().substr(0, *read));
  }
  Result<BackupManifest> manifest() const override { return manifest_; }
  std::string name() const override { return path_; }

 private:
  const std::string path_;
  const std::unique_ptr<File> file_;
  const BackupManifest manifest_;
  uint64_t offset_ = 0;
};

// Reads until `buffer` has that many bytes. False at the end of the source.
Task<Result<bool>> ReadAtLeast(BackupSource* source, size_t size, std::string* buffer) {
  while (buffer->size() < size) {
    PICKET_CO_ASSIGN(next, co_await source->Next());
    if (next.empty()) co_return false;
    *buffer += next;
  }
  co_return true;
}

}  // namespace

Task<Result<BackupManifest>> LoadBackupManifest(Env* env, std::string dir, ClusterSecret secret) {
  const std::string path = dir + "/" + std::string(kBackupManifest);
  const auto text = co_await ReadFile(&env->fs(), path);
  if (!text && text.error().code == Code::kNotFound)
    co_return Fail(co_await NoBackupIn(&env->fs(), dir, secret.cluster));
  if (!text) co_return Fail(UnreadableBackup(text.error()));
  co_return ParseManifest(*text, secret, path);
}

Task<Result<std::unique_ptr<BackupSource>>> OpenBackupFile(Env* env, std::string path, BackupManifest manifest) {
  auto file = co_await env->fs().Open(path, OpenMode::kReadOnly);
  if (!file) co_return Fail(UnreadableBackup(file.error()));
  co_return std::make_unique<BackupFile>(std::move(path), std::move(*file), std::move(manifest));
}

Task<Result<BackupManifest>> ReadBackup(BackupSource* source, TakeRows take) {
  const auto damaged = [source](const std::string& how) {
    return Fail(Error(Code::kCorrupt, fmt::format("{} is damaged: {}", source->name(), how))
                    .WithNextStep("use another backup"));
  };
  BackupPages pages;
  for (std::string buffer;;) {
    PICKET_CO_TRY(co_await ReadAtLeast(source, BackupPages::kHeader, &buffer));
    if (buffer.empty()) break;
    const std::string header = buffer.substr(0, BackupPages::kHeader);
    const auto size = BackupPages::RowBytes(header);
    if (!size) co_return damaged(size.error().message);
    PICKET_CO_ASSIGN(complete, co_await ReadAtLeast(source, header.size() + *size, &buffer));
    if (!complete) co_return damaged("it is truncated");
    std::string rows = buffer.substr(header.size(), *size);
    buffer.erase(0, header.size() + *size);
    const uint64_t at = pages.bytes() + header.size();
    if (const Status checked = pages.Check(header, rows); !checked) {
      co_return damaged(fmt::format("at byte {}: {}", at, checked.error().message));
    }
    if (take) PICKET_CO_TRY(co_await take(std::move(rows)));
  }
  auto m = source->manifest();
  if (!m || (pages.rows() == m->rows && pages.bytes() == m->bytes && pages.crc() == m->crc)) co_return m;
  co_return damaged(fmt::format("it has {} rows in {} bytes, the manifest says {} in {}", pages.rows(), pages.bytes(),
                                m->rows, m->bytes));
}

}  // namespace picket
