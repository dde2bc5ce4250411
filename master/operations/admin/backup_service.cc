#include "master/operations/admin/backup_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "common/base/number.h"
#include "common/env/sync.h"
#include "common/obs/log.h"
#include "master/metadata/database/meta_database.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/backup_format.h"
#include "master/metadata/store/keys.h"

namespace picket {

struct BackupService::Backup {
  Backup(Env& env, std::shared_ptr<MetaDatabase> d) : database(std::move(d)), rows(database->Read(/*once=*/true)), turn(env) {}

  const std::shared_ptr<MetaDatabase> database;
  MetaDatabase::Cursor rows;  // destroyed before it
  FifoLock turn;
  Mono asked{};
  bool for_archive = false;
  bool begun = false;
  bool ended = false;
  BackupManifest manifest;
  BackupPages pages;
  std::string ahead;          // of the file, not sent yet
  proto::MetadataBackupResponse last;
  uint64_t last_offset = 0;
  Status status;              // of the last read

  uint64_t next_offset() const { return last_offset + last.piece().size(); }

  // Both block.
  void Begin() {
    begun = true;
    rows.Seek(keys::Log(std::numeric_limits<uint64_t>::max()));
    rows.valid() ? rows.Prev() : rows.SeekToLast();
    if (rows.valid() && rows.key().starts_with(keys::kLog)) manifest.revision = keys::LastNumber(rows.key());
    const std::string inodes = keys::Counter("inodes");
    rows.Seek(inodes);
    if (rows.valid() && rows.key() == inodes) manifest.inodes = keys::DecodeU64(rows.value());
    rows.SeekToFirst();
  }
  void ReadPiece() {
    if (!begun) Begin();
    for (; rows.valid() && pages.size() < kPiece; rows.Next()) pages.Add(rows.key(), rows.value());
    status = rows.status();
    if (pages.size() > 0) ahead += pages.Take();
    ended = !rows.valid();
  }
};

BackupService::BackupService(Env& env, MetaStore& store, const Namespace& names, const ClusterSecret& secret)
    : env_(env), store_(store), names_(names), secret_(secret) {
  // The store may want to open its database again, which nobody may hold then.
  store_.OnFailure([this] { backups_.clear(); });
}
BackupService::~BackupService() = default;

void BackupService::Register(RpcServer* server) {
  server->Handle<proto::METADATA_BACKUP>([this](auto request, Mono) { return Serve(std::move(request)); });
}

size_t BackupService::CountWithoutArchive() const {
  return std::ranges::count_if(backups_, [](const auto& entry) { return !entry.second->for_archive; });
}

void BackupService::ForgetIdle() {
  std::erase_if(backups_, [this](const auto& entry) { return env_.Now() - entry.second->asked >= kIdle; });
}

Task<> BackupService::WatchIdle() {
  while (!backups_.empty()) {
    co_await env_.Sleep(kIdle / 4);
    ForgetIdle();
  }
  watching_ = false;
}

void BackupService::ForgetOldestComplete() {
  auto oldest = backups_.end();
  for (auto it = backups_.begin(); it != backups_.end(); ++it) {
    if (it->second->last.manifest().empty() || it->second->for_archive) continue;
    if (oldest == backups_.end() || it->second->asked < oldest->second->asked) oldest = it;
  }
  if (oldest != backups_.end()) backups_.erase(oldest);
}

Result<std::shared_ptr<BackupService::Backup>> BackupService::Find(const proto::MetadataBackupRequest& request,
                                                                   Reader reader) {
  ForgetIdle();
  if (const auto found = backups_.find(request.backup()); found != backups_.end()) return found->second;
  if (request.offset() != 0) {
    return Fail(
        Error(Code::kNotFound, "the backup was interrupted: the master restarted, or the client was idle for too long")
            .WithNextStep("run the backup again"));
  }
  if (CountWithoutArchive() >= kMaxBackups && reader != Reader::kArchive) ForgetOldestComplete();
  if (CountWithoutArchive() >= kMaxBackups && reader == Reader::kClient) {
    return Fail(Code::kUnavailable,
                fmt::format("{} other metadata backups are in progress; try again later", CountWithoutArchive()));
  }
  PICKET_TRY(store_.CheckReadable());
  // It would hold the database, which is opened again as soon as there is room.
  if (store_.out_of_room()) return Fail(Code::kUnavailable, store_.CheckWritable().error().message + "; back up later");
  auto backup = std::make_shared<Backup>(env_, store_.database());
  backup->for_archive = reader == Reader::kArchive;
  backup->manifest.cluster = secret_.cluster;
  backup->manifest.backup = request.backup();
  backup->manifest.epoch = store_.epoch();
  backup->manifest.made_ns = env_.WallNanos();
  backup->manifest.running_ns = store_.age_clock().running_ns();
  backups_[request.backup()] = backup;
  if (!std::exchange(watching_, true)) env_.Spawn(WatchIdle());
  return backup;
}

Task<Result<proto::MetadataBackupResponse>> BackupService::Serve(proto::MetadataBackupRequest request) {
  PICKET_CO_TRY(CheckAccess(names_, request));
  auto piece = co_await NextPiece(std::move(request));
  if (!piece || piece->manifest().empty()) co_return piece;
  last_served_ns_ = env_.WallNanos();
  if (last_backup_file_.empty() || std::exchange(saving_last_backup_, true)) co_return piece;
  const Status saved = co_await WriteFileAtomic(&env_.fs(), last_backup_file_, std::to_string(last_served_ns_));
  saving_last_backup_ = false;
  if (!saved) PICKET_LOG(env_, kWarning, "the time of the backup is not recorded: {}", saved.error().ToString());
  co_return piece;
}

Task<> BackupService::LoadLastBackup(std::string file) {
  last_backup_file_ = std::move(file);
  const auto text = co_await ReadFile(&env_.fs(), last_backup_file_);
  if (!text) co_return;
  if (const int64_t time_ns = ParseNumber<int64_t>(*text).value_or(0); time_ns > 0) last_served_ns_ = time_ns;
}

Task<Result<proto::MetadataBackupResponse>> BackupService::NextPiece(proto::MetadataBackupRequest request,
                                                                     Reader reader) {
  if (request.offset() == 0) PICKET_CO_TRY(co_await store_.AwaitApplied(5s));
  auto found = Find(request, reader);
  if (!found) co_return Fail(found.error());
  const std::shared_ptr<Backup> backup = std::move(*found);
  backup->asked = env_.Now();
  const FifoLock::Ticket turn = co_await backup->turn.Lock();
  PICKET_CO_TRY(backup->status);  // a cursor that met an error has skipped rows, so a retry must fail too
  PICKET_CO_TRY(store_.CheckReadable());
  if (backup->begun && request.offset() == backup->last_offset) co_return backup->last;
  if (request.offset() != backup->next_offset()) {
    co_return Fail(Code::kInvalidArgument, fmt::format("the next piece of this backup begins at {}, not at {}",
                                                       backup->next_offset(), request.offset()));
  }
  if (!backup->ended && backup->ahead.size() < kPiece) {
    const Mono begun = env_.Now();
    Fn read = [backup] { backup->ReadPiece(); };
    co_await env_.Offload(std::move(read));
    // Not retryable as kUnavailable would be: this backup cannot be completed.
    if (!backup->status && backup->status.error().code == Code::kUnavailable) backup->status.error().code = Code::kIoError;
    PICKET_CO_TRY(backup->status);
    // Commits wait for the same thread: most of its time is theirs.
    co_await env_.Sleep(std::min(kPauses * (env_.Now() - begun), kLongestPause));
  }
  proto::MetadataBackupResponse next;
  next.set_piece(backup->ahead.substr(0, kMaxPiece));
  backup->ahead.erase(0, kMaxPiece);
  next.set_cluster(backup->manifest.cluster);
  next.set_epoch(backup->manifest.epoch.number);
  next.set_revision(backup->manifest.revision);
  if (backup->ended && backup->ahead.empty()) {
    backup->manifest.rows = backup->pages.rows();
    backup->manifest.bytes = backup->pages.bytes();
    backup->manifest.crc = backup->pages.crc();
    next.set_manifest(FormatManifest(backup->manifest, secret_));
    if (!backup->for_archive) {
      PICKET_LOG(env_, kInfo, "a backup of the metadata as of revision {} is taken: {} rows, {} bytes",
                 backup->manifest.revision, backup->manifest.rows, backup->manifest.bytes);
    }
  }
  backup->last_offset = request.offset();
  backup->last = std::move(next);
  co_return backup->last;
}

}  // namespace picket
