#include "master/restore.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <memory>

#include "common/identity/cluster_secret.h"
#include "common/identity/data_dir.h"
#include "master/database/meta_database.h"
#include "master/master.h"
#include "master/store/backup_format.h"
#include "master/store/meta_log.h"
#include "master/store/metadata_marker.h"
#include "master/store/timeline.h"

namespace picket {
namespace {

Error UnreadableBackup(Error error) {
  if (error.next_step.empty()) error.next_step = "make that file readable, or use another backup";
  return error;
}

// `dir` has no manifest. It may be a backup_dir, whose backups are named after the cluster and the time.
Task<Error> NoBackupIn(Fs* fs, std::string dir, std::string cluster) {
  std::vector<std::string> names = (co_await fs->List(dir)).value_or(std::vector<std::string>());
  std::ranges::sort(names, {}, [&cluster](const std::string& name) { return std::pair(name.starts_with(cluster), name); });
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

// Its pages one after the other, each checked against the one before.
class BackupFile {
 public:
  BackupFile(std::string path, std::unique_ptr<File> file) : path_(std::move(path)), file_(std::move(file)) {}

  // The rows of the next page; empty at the end.
  static Task<Result<std::string>> Next(BackupFile* self) {
    auto header = co_await ReadOn(self, BackupPages::kHeader);
    if (!header) co_return Fail(header.error());
    if (header->empty()) co_return std::string();
    auto size = BackupPages::RowBytes(*header);
    if (!size) co_return Fail(self->Damaged(size.error().message));
    const uint64_t at = self->offset_;
    auto rows = co_await ReadOn(self, *size);
    if (!rows) co_return Fail(rows.error());
    if (rows->size() != *size) co_return Fail(self->Damaged("it is truncated"));
    if (auto checked = self->pages_.Check(*header, *rows); !checked) {
      co_return Fail(self->Damaged(fmt::format("at byte {}: {}", at, checked.error().message)));
    }
    co_return rows;
  }
  // At the end: is this all that the manifest speaks of?
  Status CheckWhole(const BackupManifest& m) const {
    if (pages_.rows() == m.rows && pages_.bytes() == m.bytes && pages_.crc() == m.crc) return {};
    return Fail(Damaged(fmt::format("it has {} rows in {} bytes, the manifest says {} in {}", pages_.rows(), pages_.bytes(),
                                    m.rows, m.bytes)));
  }

 private:
  // Fewer bytes only at the end.
  static Task<Result<std::string>> ReadOn(BackupFile* self, size_t size) {
    Buffer buffer = Buffer::Allocate(size);
    auto read = co_await self->file_->ReadAt(self->offset_, buffer);
    if (!read) co_return Fail(UnreadableBackup(read.error()));
    self->offset_ += *read;
    co_return std::string(buffer.view().substr(0, *read));
  }
  Error Damaged(const std::string& how) const {
    return Error(Code::kCorrupt, fmt::format("{} is damaged: {}", path_, how)).WithNextStep("use another backup");
  }

  const std::string path_;
  const std::unique_ptr<File> file_;
  uint64_t offset_ = 0;
  BackupPages pages_;
};

Task<Result<std::unique_ptr<BackupFile>>> OpenRows(Env* env, std::string path) {
  auto file = co_await env->fs().Open(path, OpenMode::kReadOnly);
  if (!file) co_return Fail(UnreadableBackup(file.error()));
  co_return std::make_unique<BackupFile>(std::move(path), std::move(*file));
}

Task<Status> Verify(Env* env, std::string path, BackupManifest manifest) {
  auto file = co_await OpenRows(env, std::move(path));
  if (!file) co_return Fail(file.error());
  for (;;) {
    auto rows = co_await BackupFile::Next(file->get());
    if (!rows) co_return Fail(rows.error());
    if (rows->empty()) co_return (*file)->CheckWhole(manifest);
  }
}

// A database that is being filled. All but the constructor off the executor.
struct Filling {
  Filling(Env* e, std::string d) : env(e), dir(std::move(d)) {}

  void Open() {
    auto opened = MetaDatabase::Open(env, {dir, size_t{8} << 20});
    if (opened) {
      database = std::move(*opened);
    } else {
      status = Fail(opened.error());
    }
  }
  // Durable only when it is opened again: then LevelDB moves its logs into tables.
  void Write() { status = WriteRows(); }
  void End(uint64_t revision) {
    database.reset();
    Open();
    if (!status) return;
    auto log = MetaLog::Verify(*database);
    if (!log) {
      status = Fail(log.error());
    } else if (log->revision() != revision) {
      status = Fail(Code::kCorrupt, fmt::format("the backup ends at revision {}, its manifest says {}", log->revision(), revision));
    } else {
      status = database->RecordAcknowledged(revision, /*sync=*/true);
    }
    if (!status || !restored_at_ns) return;
    if (const auto begun = BeginTimeline(database.get(), *restored_at_ns); !begun) status = Fail(begun.error());
  }

  Status WriteRows() {
    MetaDatabase::Write write;
    std::string_view left = rows;
    for (std::string_view key, value; !left.empty();) {
      PICKET_TRY(BackupPages::TakeRow(&left, &key, &value));
      write.Put(key, value);
    }
    return database->Commit(write, /*sync=*/false);
  }

  Env* const env;
  const std::string dir;
  std::shared_ptr<MetaDatabase> database;
  std::string rows;
  std::optional<int64_t> restored_at_ns;  // unset for a member's copy, which stays in its timeline
  Status status;
};

// The rows into a new database in `dir`, durable and closed on return.
Task<Status> Fill(Env* env, std::string path, std::string dir, BackupManifest manifest, bool new_timeline) {
  auto file = co_await OpenRows(env, std::move(path));
  if (!file) co_return Fail(file.error());
  auto filling = std::make_shared<Filling>(env, std::move(dir));
  if (new_timeline) filling->restored_at_ns = env->WallNanos();
  Fn open = [filling] { filling->Open(); };
  co_await env->Offload(std::move(open));
  while (filling->status) {
    auto rows = co_await BackupFile::Next(file->get());
    if (!rows) co_return Fail(rows.error());
    if (rows->empty()) break;
    filling->rows = std::move(*rows);
    Fn write = [filling] { filling->Write(); };
    co_await env->Offload(std::move(write));
  }
  PICKET_CO_TRY(filling->status);
  PICKET_CO_TRY((*file)->CheckWhole(manifest));  // it may have changed since Verify
  Fn end = [filling, revision = manifest.revision] { filling->End(revision); };
  co_await env->Offload(std::move(end));
  Fn close = [filling] { filling->database.reset(); };
  co_await env->Offload(std::move(close));
  co_return filling->status;
}

Task<Status> FillAndFinish(Task<Status> fill, std::function<Task<Status>()> last_step) {
  PICKET_CO_TRY(co_await std::move(fill));
  if (last_step) PICKET_CO_TRY(co_await last_step());
  co_return Status();
}

}  // namespace

Task<Status> VerifyBackupRows(Env* env, std::string path, BackupManifest manifest) {
  return Verify(env, std::move(path), std::move(manifest));
}

Task<Status> FillFromBackup(Env* env, std::string path, std::string meta, BackupManifest manifest) {
  return Fill(env, std::move(path), std::move(meta), std::move(manifest), /*new_timeline=*/false);
}

Task<Result<std::string>> RestoreMaster(Env* env, RestoreOptions options, std::function<Task<Status>()> last_step) {
  auto secret = co_await LoadClusterSecret(&env->fs(), options.secret);
  if (!secret) co_return Fail(secret.error());
  const std::string manifest_path = options.from + "/" + std::string(kBackupManifest);
  auto text = co_await ReadFile(&env->fs(), manifest_path);
  if (!text && text.error().code == Code::kNotFound) {
    co_return Fail(co_await NoBackupIn(&env->fs(), options.from, secret->cluster));
  }
  if (!text) co_return Fail(UnreadableBackup(text.error()));
  auto manifest = ParseManifest(*text, *secret, manifest_path);
  if (!manifest) co_return Fail(manifest.error());
  const std::string rows = options.from + "/" + BackupRowsFile(manifest->backup);
  PICKET_CO_TRY(co_await Verify(env, rows, *manifest));

  std::map<std::string, std::string> files;
  files[std::string(kSecretFile)] = FormatClusterSecret(*secret);
  files[std::string(kMetadataMarker)] = kMetadataMarkerText;
  files[std::string(kLastBackupFile)] = std::to_string(manifest->made_ns);
  const std::string meta = options.dir + "/" + std::string(kMetadataDir);
  std::function<Task<Status>()> fill = [env, rows, meta, manifest = *manifest, last_step] {
    return FillAndFinish(Fill(env, rows, meta, manifest, /*new_timeline=*/true), last_step);
  };
  std::vector<std::string> filled = {std::string(kMetadataDir)};
  PICKET_CO_TRY(co_await InitDataDir(env, options.dir, "master", secret->cluster, ServerId(), std::move(files),
                                     std::move(fill), std::move(filled)));
  co_return fmt::format(
      "cluster {} as of revision {} in epoch {} is restored in {}: {} files and directories, {} rows\n"
      "Start the master on it. If it reports HISTORY_LOST, the chunkservers hold changes made after the backup; review "
      "them with "
      "'picket admin adopt --dry-run'\n"
      "With TLS, first put the CA's key in place: 'install -D -m 600 COPY_OF_AUTHORITY_PEM {}/security/authority.pem'. "
      "After the start, repeat the revocations and user changes made since the backup\n"
      "If the backup is from before that CA, or before TLS was required, run this instead of copying: "
      "'picket-master new-ca --dir {} --ca COPY_OF_AUTHORITY_PEM'",
      manifest->cluster, manifest->revision, manifest->epoch.number, options.dir, manifest->inodes, manifest->rows,
      options.dir, options.dir);
}

}  // namespace picket
