// A container cannot be given a new mount, and its program must learn that its last writes may be lost. So the pod is
// replaced.
#include <map>
#include <set>

#include "client/csi/kubernetes/api.h"
#include "client/csi/kubernetes/pods.h"
#include "client/csi/kubernetes/repeat.h"

namespace picket::csi {
namespace {

constexpr Nanos kDeathProbeTimeout = 200ms;  // a dead mount answers at once

// The kubelet's targets are ROOT/pods/UID/volumes/kubernetes.io~csi/NAME/mount.
std::string PodOfTarget(std::string_view path) {
  const size_t end = path.rfind("/volumes/kubernetes.io~csi/");
  if (end == std::string_view::npos || !path.ends_with("/mount")) return "";
  const std::string_view pod = path.substr(0, end);
  return std::string(pod.substr(pod.rfind('/') + 1));
}

class DeadMounts {
 public:
  DeadMounts(const KubernetesOptions& options, std::string node, MountProbe& probe)
      : api_(options), node_(std::move(node)), probe_(probe) {}

  Status Step() {
    PICKET_ASSIGN(mounts, ReadMountTable());
    std::map<std::string, std::string> troubles;  // by the UID of the pod
    for (const MountInfo& mount : mounts) {
      const std::string uid = PodOfTarget(mount.path);
      if (mount.volume.empty() || uid.empty()) continue;
      const MountHealth health = probe_.Ask(mount, MountProbe::Depth::kProcess, kDeathProbeTimeout);
      if (health.dead()) troubles[uid] = fmt::format("the mount of {} {}", mount.volume, health.Describe());
    }
    std::erase_if(handled_, [&troubles](const std::string& uid) { return !troubles.contains(uid); });
    if (handled_.size() == troubles.size()) return {};
    PICKET_ASSIGN(pods, PodsOfNode(api_, node_));
    Status outcome;
    for (const Json& pod : pods) {
      const auto trouble = troubles.find(TextAt(pod, "/metadata/uid"));
      if (trouble == troubles.end() || handled_.contains(trouble->first)) continue;
      if (const Status restarted = Restart(pod, trouble->second); !restarted) {
        outcome = restarted;
        troubles.erase(trouble);
      }
    }
    for (const auto& [uid, trouble] : troubles) handled_.insert(uid);
    return outcome;
  }

 private:
  Status Restart(const Json& pod, const std::string& trouble) {
    if (IsTerminating(pod)) return {};
    const bool is_replaced = HasController(pod);
    const Status told = api_.Warn(pod, "MountDied",
                                  trouble + ", and writes that were not synced may be lost; " +
                                      (is_replaced ? "the pod is deleted, so that its successor gets a new mount"
                                                   : "no controller owns the pod, so delete it and create it again"));
    if (!is_replaced) return told;  // the event is all that its owner gets, so a failed one is repeated
    if (!told) Log("{}", told.error().message);
    return api_.Delete(PathOfPod(pod), pod);
  }

  KubernetesApi api_;
  const std::string node_;
  MountProbe& probe_;
  std::set<std::string> handled_;  // pods that still have their dead mount
};

}  // namespace

void RestartPodsOfDeadMounts(const KubernetesOptions& options, const std::string& node, MountProbe& probe) {
  DeadMounts dead(options, node, probe);
  Repeat("the restart of pods", options.interval, [&dead] { return dead.Step(); });
}

}  // namespace picket::csi
