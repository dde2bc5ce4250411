#include "client/csi/base/mount_probe.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <system_error>
#include <thread>

namespace picket::csi {
namespace {

MountHealth AskMount(const std::string& path, MountProbe::Depth depth) {
  MountHealth health;
  struct statx status = {};
  // Without the flag, the kernel would answer from its cache.
  const int failed = depth == MountProbe::Depth::kMaster
                         ? ::statfs(path.c_str(), &health.space)
                         : ::statx(AT_FDCWD, path.c_str(), AT_STATX_FORCE_SYNC, STATX_MODE, &status);
  if (failed != 0) health.error = errno;
  return health;
}

}  // namespace

std::string MountHealth::Describe() const {
  if (error == ESTALE) return "has lost its volume";
  if (dead()) return "has died";
  if (error == ETIMEDOUT) return "does not answer, so its process is stopped or waits for the cluster";
  return "fails with: " + std::generic_category().message(error);
}

MountHealth MountProbe::Ask(const MountInfo& mount, Depth depth, Nanos timeout) {
  std::unique_lock lock(mutex_);
  std::erase_if(running_, [](const auto& entry) { return entry.second.wait_for(0s) == std::future_status::ready; });
  const auto [entry, is_new] = running_.try_emplace({mount.device, depth});
  if (is_new) {
    std::packaged_task task([path = mount.path, depth] { return AskMount(path, depth); });
    entry->second = task.get_future().share();
    std::thread(std::move(task)).detach();
  }
  const std::shared_future<MountHealth> answer = entry->second;
  lock.unlock();
  return answer.wait_for(timeout) == std::future_status::ready ? answer.get() : MountHealth{.error = ETIMEDOUT};
}

}  // namespace picket::csi
