#include "master/tools/member_copy.h"

#include "common/identity/cluster_secret.h"
#include "common/identity/server_proof.h"
#include "common/rpc/master_channel.h"
#include "common/rpc/retry.h"
#include "master/operations/group/catch_up_log.h"
#include "master/options/master_options.h"
#include "master/tools/restore.h"
#include "proto/metadata_backup.pb.h"

namespace picket {
namespace {

constexpr Nanos kCopyPieceTimeout = 15s;
constexpr int kCopyAttempts = 8;  // for each piece
constexpr int kProofAttempts = 3;

struct CopyPaths {
  explicit CopyPaths(const std::string& master_dir)
      : dir(master_dir + "/copy"), rows(dir + "/rows"), manifest(dir + "/" + std::string(kBackupManifest)) {}
  std::string dir;
  std::string rows;
  std::string manifest;
};

Task<Status> EmptyDirectory(Fs* fs, std::string dir) {
  const auto names = co_await fs->List(dir);
  if (!names && names.error().code == Code::kNotFound) co_return Status();
  if (!names) co_return Fail(names.error());
  dir += '/';
  for (const std::string& name : *names) PICKET_CO_TRY(co_await fs->Unlink(dir + name));
  dir.pop_back();
  if (names->empty()) co_return Status();
  co_return co_await fs->SyncDir(dir);
}

Task<Result<proto::MetadataBackupResponse>> FetchPiece(Env* env, const ClusterSecret* secret, MasterChannel* master,
                                                       std::string request) {
  const Buffer proof = Buffer::Copy(ServerProof(*secret, proto::MEMBER_COPY, request));
  for (int attempt = 1;; ++attempt) {
    const uint64_t found = master->found();
    const auto reply = co_await master->Call(proto::MEMBER_COPY, request, proof, kCopyPieceTimeout);
    proto::MetadataBackupResponse piece;
    if (reply && piece.ParseFromString(reply->body)) co_return piece;
    if (reply) co_return Fail(Code::kCorrupt, "a piece of the active master's metadata does not parse");
    // The proof travels as the payload, which has no checksum of its own.
    const bool garbled = reply.error().code == Code::kPermissionDenied && attempt < kProofAttempts;
    if (attempt == kCopyAttempts || !(garbled || IsRetryable(reply.error().code))) co_return Fail(reply.error());
    co_await master->Pause(NextDelay(RetryPolicy(), attempt, env->Random()), found);
  }
}

}  // namespace

Task<Status> FetchMemberCopy(Env* env, ClusterSecret secret, MasterList from, proto::MemberCopyRequest request,
                             std::string master_dir) {
  Fs& fs = env->fs();
  const CopyPaths paths(master_dir);
  MasterChannel master(*env, from);
  request.set_backup(env->Random());
  auto piece = co_await FetchPiece(env, &secret, &master, request.SerializeAsString());
  if (!piece) co_return Fail(piece.error());
  PICKET_CO_TRY(co_await fs.MakeDir(paths.dir));
  PICKET_CO_TRY(co_await EmptyDirectory(&fs, paths.dir));
  PICKET_CO_ASSIGN(file, co_await fs.Open(paths.rows, OpenMode::kCreateNew));
  for (;;) {
    PICKET_CO_TRY(co_await file->WriteAt(request.offset(), Buffer::Copy(piece->piece())));
    if (!piece->manifest().empty()) break;
    request.set_offset(request.offset() + piece->piece().size());
    piece = co_await FetchPiece(env, &secret, &master, request.SerializeAsString());
    if (!piece) co_return Fail(piece.error());
  }
  PICKET_CO_TRY(co_await file->Sync());
  PICKET_CO_ASSIGN(manifest, ParseManifest(piece->manifest(), secret, "the copy from " + master.endpoint().ToString()));
  PICKET_CO_TRY(co_await VerifyBackupRows(env, paths.rows, manifest));
  PICKET_CO_TRY(co_await fs.SyncDir(master_dir));
  PICKET_CO_TRY(co_await fs.SyncDir(paths.dir));
  co_return co_await WriteFileAtomic(&fs, paths.manifest, piece->manifest());
}

Task<Result<std::vector<std::string>>> FetchKeptEntries(Env* env, ClusterSecret secret, MasterList from,
                                                        proto::MemberCopyRequest request) {
  MasterChannel master(*env, from);
  request.set_log(true);
  request.set_offset(1);
  PICKET_CO_ASSIGN(page, co_await FetchPiece(env, &secret, &master, request.SerializeAsString()));
  proto::LogEntries log;
  if (!ConstantTimeEqual(page.log_mac(), LogEntriesMac(secret, request.group(), page.piece())) ||
      !log.ParseFromString(page.piece())) {
    co_return Fail(Code::kIntegrity, "the log entries from " + master.endpoint().ToString() + " are not of this group");
  }
  co_return std::vector<std::string>(log.entries().begin(), log.entries().end());
}

Task<Status> InstallMemberCopy(Env* env, ClusterSecret secret, std::string master_dir) {
  Fs& fs = env->fs();
  const CopyPaths paths(master_dir);
  const auto text = co_await ReadFile(&fs, paths.manifest);
  if (!text && text.error().code == Code::kNotFound) co_return co_await EmptyDirectory(&fs, paths.dir);
  if (!text) co_return Fail(text.error());
  PICKET_CO_ASSIGN(manifest, ParseManifest(*text, secret, paths.manifest));
  PICKET_CO_TRY(co_await VerifyBackupRows(env, paths.rows, manifest));
  const std::string meta = master_dir + "/" + std::string(kMetadataDir);
  PICKET_CO_TRY(co_await EmptyDirectory(&fs, meta));
  PICKET_CO_TRY(co_await FillFromBackup(env, paths.rows, meta, manifest));
  PICKET_CO_TRY(co_await fs.SyncDir(master_dir));
  PICKET_CO_TRY(co_await fs.Unlink(paths.manifest));
  PICKET_CO_TRY(co_await fs.SyncDir(paths.dir));
  co_return co_await EmptyDirectory(&fs, paths.dir);
}

}  // namespace picket
