#include "master/tools/restore.h"

#include <fmt/format.h>

#include <functional>
#include <memory>

#include "common/identity/cluster_secret.h"
#include "common/identity/data_dir.h"
#include "master/metadata/store/backup_status.h"
#include "master/metadata/store/metadata_marker.h"
#include "master/operations/disaster/backup_reader.h"
#include "master/operations/disaster/database_filler.h"
#include "master/operations/security/authority.h"
#include "master/options/master_options.h"

namespace picket {
namespace {

Task<Status> ReadRows(Env* env, std::string path, BackupManifest manifest, TakeRows take) {
  const auto file = co_await OpenBackupFile(env, std::move(path), std::move(manifest));
  if (!file) co_return Fail(file.error());
  PICKET_CO_TRY(co_await ReadBackup(file->get(), std::move(take)));
  co_return Status();
}

// The rows into a new database in `dir`, durable and closed on return. A member's copy stays in its timeline.
Task<Status> Fill(Env* env, std::string path, std::string dir, BackupManifest manifest, bool new_timeline) {
  DatabaseFiller filler(*env, std::move(dir));
  Status status = co_await filler.Open();
  if (status) status = co_await ReadRows(env, path, manifest, std::bind_front(&DatabaseFiller::AddRows, &filler));
  if (status) status = co_await filler.Checkpoint(manifest.revision);
  if (status && new_timeline) status = co_await filler.BeginNewTimeline();
  co_await filler.Close();
  co_return status;
}

Task<Status> FillAndFinish(Task<Status> fill, std::function<Task<Status>()> last_step) {
  PICKET_CO_TRY(co_await std::move(fill));
  if (last_step) PICKET_CO_TRY(co_await last_step());
  co_return Status();
}

}  // namespace

Task<Status> VerifyBackupRows(Env* env, std::string path, BackupManifest manifest) {
  return ReadRows(env, std::move(path), std::move(manifest), {});
}

Task<Status> FillFromBackup(Env* env, std::string path, std::string meta, BackupManifest manifest) {
  return Fill(env, std::move(path), std::move(meta), std::move(manifest), /*new_timeline=*/false);
}

std::map<std::string, std::string> FilesOfRestoredMaster(const ClusterSecret& secret, int64_t made_ns) {
  std::map<std::string, std::string> files;
  files[std::string(kSecretFile)] = FormatClusterSecret(secret);
  files[std::string(kMetadataMarker)] = kMetadataMarkerText;
  files[std::string(kLastBackupFile)] = std::to_string(made_ns);
  return files;
}

Task<Result<std::string>> RestoreMaster(Env* env, RestoreOptions options, std::function<Task<Status>()> last_step) {
  auto secret = co_await LoadClusterSecret(&env->fs(), options.secret);
  if (!secret) co_return Fail(secret.error());
  auto manifest = co_await LoadBackupManifest(env, options.from, *secret);
  if (!manifest) co_return Fail(manifest.error());
  const std::string rows = options.from + "/" + BackupRowsFile(manifest->backup);
  PICKET_CO_TRY(co_await VerifyBackupRows(env, rows, *manifest));

  std::map<std::string, std::string> files = FilesOfRestoredMaster(*secret, manifest->made_ns);
  const std::string meta = options.dir + "/" + std::string(kMetadataDir);
  std::function<Task<Status>()> fill = [&] {
    return FillAndFinish(Fill(env, rows, meta, *manifest, /*new_timeline=*/true), last_step);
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
      "The master takes over later revocations and removed S3 keys from the chunkservers. They do not know of volume "
      "grants, or of changes to users, modes and ACLs, so repeat those made since the backup\n"
      "If the backup is from before that CA, or before TLS was required, run this instead of copying: "
      "'picket-master new-ca --dir {} --ca COPY_OF_AUTHORITY_PEM'",
      manifest->cluster, manifest->revision, manifest->epoch.number, options.dir, manifest->inodes, manifest->rows,
      options.dir, options.dir);
}

}  // namespace picket
