#include "chunkserver/store/disk.h"

#include <cerrno>

#include "chunkserver/disk/data_dirs.h"
#include "common/base/mutation.h"
#include "common/env/volume.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

// Kept for redo files, the quarantine, and files that are replaced by a rename.
constexpr uint64_t kReservedInodes = 32;
// After this time the next replica finds out whether the quota still applies.
constexpr Nanos kOverQuotaFor = 60s;

}  // namespace

Task<Result<SpaceInfo>> MeasureDisk(Env* env, DiskPtr disk) {
  PICKET_CO_ASSIGN(volume, co_await InspectVolume(&env->fs(), disk->dir));
  std::string cause;
  if (volume.read_only) {
    cause = "the file system is read-only";
  } else if (!disk->fault.empty()) {
    cause = disk->fault;
  } else if (volume.free_inodes < kReservedInodes && !PICKET_MUTANT(disk_inodes)) {
    cause = "the file system has no free inodes";
  } else if (env->Now() < disk->over_quota_until) {
    cause = "the file system's disk quota is exceeded";
  }
  if (cause != disk->no_room && cause.empty()) {
    PICKET_LOG(*env, kInfo, "{} takes new replicas again", disk->dir);
  } else if (cause != disk->no_room) {
    PICKET_LOG(*env, kWarning, "{} takes no new replicas: {}; its replicas are still served", disk->dir, cause);
  }
  if (!cause.empty()) volume.space.free_bytes = 0;
  disk->no_room = std::move(cause);
  disk->read_only = volume.read_only;
  co_return volume.space;
}

Task<> ExamineDisk(Env* env, DiskPtr disk, std::vector<std::string> self_encrypting) {
  if (env->Now() < disk->examined_again) co_return;
  WrittenDirectory directory{"data directory", disk->dir, {"replicas", "puts", "quarantine", "archive"}};
  auto examined = co_await ExamineDirectory(&env->fs(), std::move(directory), std::move(self_encrypting));
  if (!examined) co_return;
  disk->storage = std::move(*examined);
  disk->examined_again = env->Now() + EncryptionWatch::kPeriod;
  disk->has_secret = co_await env->fs().Exists(disk->dir + "/" + kSecretFile);
  disk->has_state = co_await env->fs().Exists(disk->dir + "/" + kStateFile);
}

void NoteWriteFailure(Env* env, Disk* disk, const Error& error) {
  if (error.os_error != EDQUOT) return;
  disk->over_quota_until = env->Now() + kOverQuotaFor;
  disk->space_asked_again = Mono();
}

}  // namespace picket::cs
