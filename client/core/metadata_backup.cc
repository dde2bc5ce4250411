#include "client/core/metadata_backup.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "client/core/caller.h"
#include "client/core/session/master_client.h"
#include "common/obs/toml.h"
#include "proto/metadata_backup.pb.h"

namespace picket {
namespace {

constexpr char kManifest[] = "manifest";
constexpr char kUnfinishedManifest[] = "manifest.tmp";
constexpr std::string_view kRows = "rows-";

// The same words as the manifest's, of what is there.
Result<MetadataBackup> ReadBackup(const std::string& manifest, const std::string& path) {
  auto values = ParseToml(manifest, path);
  if (!values) return Fail(values.error());
  const auto number = [&](const char* key, auto* out) {
    const std::string& text = (*values)[key].text;
    return std::from_chars(text.data(), text.data() + text.size(), *out).ec == std::errc();
  };
  MetadataBackup found;
  found.cluster = (*values)["cluster"].text;
  if (number("epoch", &found.epoch) && number("revision", &found.revision)) return found;
  return Fail(Code::kCorrupt, path + " is not the manifest of a backup");
}

class BackupWriter {
 public:
  BackupWriter(Env* env, FileSystemOptions options, std::string dir)
      : env_(*env),
        timeout_(options.operation_timeout),
        dir_(std::move(dir)),
        id_(env->Random()),
        rows_path_(dir_ + "/" + std::string(kRows) + ToHex(id_)),
        master_(*env, options.master, options.id, options.connect_timeout, CallerOf(options.call())) {}

  Task<Result<MetadataBackup>> Run(bool replace) {
    PICKET_CO_TRY(co_await Prepare(replace));
    PICKET_CO_TRY(co_await Ask());
    if (present_) PICKET_CO_TRY(MayReplace());
    auto written = co_await Write();
    if (!written) {
      const bool named = co_await MayBeNamed();
      if (!named) (void)co_await env_.fs().Unlink(rows_path_);  // it may not be there; the cause is what counts
      co_return Fail(written.error());
    }
    // From the manifest on, the backup is this one.
    for (const std::string& name : old_) PICKET_CO_TRY(co_await env_.fs().Unlink(dir_ + "/" + name));
    co_return MetadataBackup{last_.cluster(), last_.epoch(), last_.revision(), offset_};
  }

 private:
  // What is in the directory already.
  Task<Status> Prepare(bool replace) {
    PICKET_CO_TRY(co_await env_.fs().MakeDir(dir_));
    auto names = co_await env_.fs().List(dir_);
    if (!names) co_return Fail(names.error());
    for (const std::string& name : *names) {
      if (name == kManifest) {
        auto text = co_await ReadFile(&env_.fs(), dir_ + "/" + name);
        if (!text) co_return Fail(text.error());
        auto found = ReadBackup(*text, dir_ + "/" + name);
        if (!found) co_return Fail(found.error());
        present_ = std::move(*found);
      } else if (name.starts_with(kRows) || name == kUnfinishedManifest) {
        old_.push_back(name);
      } else {
        co_return Fail(Error(Code::kNotEmpty, dir_ + " is not empty: it holds " + name)
                           .WithNextStep("give a new directory, or an empty one"));
      }
    }
    // The new manifest's way; nobody else's file.
    std::erase(old_, kUnfinishedManifest);
    if (!present_ || replace) co_return Status();
    co_return Fail(Error(Code::kAlreadyExists, dir_ + " holds a backup as of revision " + std::to_string(present_->revision))
                       .WithNextStep("give a new directory; --force replaces an older backup"));
  }
  Status MayReplace() const {
    const bool older = std::pair(present_->epoch, present_->revision) <= std::pair(last_.epoch(), last_.revision());
    if (present_->cluster == last_.cluster() && older) return {};
    const std::string why = present_->cluster == last_.cluster()
                                ? "newer than the master is, which is at revision " + std::to_string(last_.revision())
                                : "of another cluster, " + present_->cluster;
    return Fail(Error(Code::kConflict, "the backup in " + dir_ + " is " + why)
                    .WithNextStep("it may be the only copy of that metadata; give a new directory"));
  }
  // The next piece, into last_.
  Task<Status> Ask() {
    proto::MetadataBackupRequest request;
    request.set_backup(id_);
    request.set_offset(offset_);
    auto piece = co_await master_.Read<proto::MetadataBackupResponse>(proto::METADATA_BACKUP, std::move(request),
                                                                      env_.Now() + timeout_);
    if (!piece) co_return Fail(piece.error());
    last_ = std::move(*piece);
    co_return Status();
  }
  Task<Status> Write() {
    {
      auto file = co_await env_.fs().Open(rows_path_, OpenMode::kCreateNew);
      if (!file) co_return Fail(file.error());
      for (;;) {
        Buffer bytes = Buffer::Copy(last_.piece());
        PICKET_CO_TRY(co_await (*file)->WriteAt(offset_, bytes));
        offset_ += last_.piece().size();
        if (!last_.manifest().empty()) break;
        PICKET_CO_TRY(co_await Ask());
      }
      PICKET_CO_TRY(co_await (*file)->Sync());
    }
    PICKET_CO_TRY(co_await env_.fs().SyncDir(dir_));
    PICKET_CO_TRY(co_await WriteFileAtomic(&env_.fs(), dir_ + "/" + kManifest, last_.manifest()));
    co_return co_await env_.fs().SyncDir(EnclosingDirectory(dir_));
  }

  // What a manifest names stays, also when that could not be made durable, or cannot be read now.
  Task<bool> MayBeNamed() {
    if (last_.manifest().empty()) co_return false;
    const auto manifest = co_await ReadFile(&env_.fs(), dir_ + "/" + kManifest);
    co_return manifest ? *manifest == last_.manifest() : manifest.error().code != Code::kNotFound;
  }

  Env& env_;
  const Nanos timeout_;
  const std::string dir_;
  const uint64_t id_;
  const std::string rows_path_;
  MasterClient master_;
  std::optional<MetadataBackup> present_;
  std::vector<std::string> old_;  // files of rows that are there
  proto::MetadataBackupResponse last_;
  uint64_t offset_ = 0;
};

}  // namespace

Task<Result<MetadataBackup>> BackupMetadata(Env* env, FileSystemOptions options, std::string dir, bool replace) {
  while (dir.size() > 1 && dir.ends_with('/')) dir.pop_back();
  BackupWriter writer(env, std::move(options), std::move(dir));
  co_return co_await writer.Run(replace);
}

}  // namespace picket
