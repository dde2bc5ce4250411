#include "client/csi/kubernetes/failover.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "client/csi/kubernetes/pods.h"

namespace picket::csi {
namespace {

using std::chrono::nanoseconds;
using std::chrono::seconds;

// The API server gives this toleration to every pod that has none, so it is not a wish of the pod's owner.
constexpr int64_t kDefaultTolerationSeconds = 300;
constexpr int64_t kMaxTolerationSeconds = int64_t{100} * 365 * 24 * 3600;  // more would overflow
// A live kubelet reports every 10 s, so a longer failoverAfter need not begin anew after a disturbance.
constexpr nanoseconds kMaxWaitAfterDisturbance = seconds(60);

bool IsForManyNodes(const Json& volume) {
  const Json& modes = At(volume, "/spec/accessModes");
  return Holds(modes, "ReadWriteMany") || Holds(modes, "ReadOnlyMany");
}

std::string VolumeNameOf(const Json& attachment) { return TextAt(attachment, "/spec/source/persistentVolumeName"); }

void Object(Verdict& verdict, Ruling ruling, std::string reason, nanoseconds wait = {}) {
  if (std::tie(ruling, wait) <= std::tie(verdict.ruling, verdict.wait)) return;
  verdict.ruling = ruling;
  verdict.reason = std::move(reason);
  verdict.wait = wait;
}

class LostNodeJudge {
 public:
  // `node` is null if the Node is deleted.
  LostNodeJudge(const FailoverFacts& facts, std::string name, const Json* node)
      : facts_(facts), name_(std::move(name)), is_deleted_(node == nullptr), absence_(facts.absences.at(name_)) {}

  std::vector<Verdict> Decide() const {
    std::vector<Verdict> groups = Groups();
    for (Verdict& group : groups) {
      for (const Json& pod : group.pods) JudgePod(pod, group);
      for (const AttachedVolume& attached : group.volumes) {
        const PersistentVolume& volume = facts_.volumes.at(VolumeNameOf(attached.attachment));
        JudgeVolume(volume, group);
        if (!group.pods.empty()) continue;
        // Nothing is known about the next pod, so it may tolerate anything.
        const Json any = {{"spec", {{"nodeName", name_}, {"tolerations", Json::array({{{"operator", "Exists"}}})}}}};
        JudgePlacement(any, {&volume.object}, "a pod with the volume " + NameOf(volume.object), group);
      }
    }
    return groups;
  }

 private:
  const PersistentVolume* FindVolume(const std::string& name) const {
    const auto found = facts_.volumes.find(name);
    return found == facts_.volumes.end() ? nullptr : &found->second;
  }

  const PersistentVolume* VolumeOfClaim(const std::string& claim) const {
    const auto binding = facts_.bindings.find(claim);
    return binding == facts_.bindings.end() ? nullptr : FindVolume(binding->second);
  }

  bool IsFenceable(const Json& volume) const {
    return TextAt(volume, "/spec/csi/driver") == facts_.driver && !IsForManyNodes(volume);
  }

  // The volume's own reference counts too, because a claim can be removed by force while its pod runs.
  bool Uses(const Json& pod, const PersistentVolume& volume) const {
    const std::string reference =
        PathOfClaim(TextAt(volume.object, "/spec/claimRef/namespace"), TextAt(volume.object, "/spec/claimRef/name"));
    return AnyOf(At(pod, "/spec/volumes"), [&](const Json& entry) {
      const std::string claim = ClaimOf(pod, entry);
      return claim == reference || VolumeOfClaim(claim) == &volume;
    });
  }

  // Kubernetes attaches a shared volume elsewhere without waiting, so such an attachment matters only for the event of
  // a pod that can write to it.
  std::vector<Verdict> Groups() const {
    std::vector<const Json*> pods;
    for (const Json& pod : facts_.pods) {
      if (TextAt(pod, "/spec/nodeName") == name_) pods.push_back(&pod);
    }
    std::vector<Verdict> groups;
    for (const Json& attachment : facts_.attachments) {
      const PersistentVolume* const volume = FindVolume(VolumeNameOf(attachment));
      if (TextAt(attachment, "/spec/nodeName") != name_ || volume == nullptr) continue;
      if (TextAt(volume->object, "/spec/csi/driver") != facts_.driver) continue;
      const bool is_shared = IsForManyNodes(volume->object);
      const auto is_member = [&](const Json& pod) { return is_shared ? Writes(pod, *volume) : Uses(pod, *volume); };
      Verdict group{.node = name_};
      for (const Json* pod : pods) {
        if (is_member(*pod)) group.pods.push_back(*pod);
      }
      if (is_shared && group.pods.empty()) continue;
      std::erase_if(groups, [&](const Verdict& other) {
        if (std::ranges::none_of(other.pods, is_member)) return false;
        std::ranges::copy(other.volumes, std::back_inserter(group.volumes));
        std::ranges::remove_copy_if(other.pods, std::back_inserter(group.pods), is_member);
        return true;
      });
      group.volumes.push_back({attachment, TextAt(volume->object, "/spec/csi/volumeHandle")});
      groups.push_back(std::move(group));
    }
    return groups;
  }

  static bool OnlyReads(const Json& pod, const Json& entry, const Json& volume) {
    return IsReadOnly(pod, entry) ||
           AnyOf(At(volume, "/spec"), [](const Json& source) { return At(source, "/readOnly") == true; });
  }

  bool Writes(const Json& pod, const PersistentVolume& volume) const {
    return AnyOf(At(pod, "/spec/volumes"), [&](const Json& entry) {
      return VolumeOfClaim(ClaimOf(pod, entry)) == &volume && !OnlyReads(pod, entry, volume.object);
    });
  }

  void JudgeVolume(const PersistentVolume& volume, Verdict& verdict) const {
    const std::string name = NameOf(volume.object);
    if (!volume.failover_after) {
      Object(verdict, Ruling::kNotEnabled, fmt::format("the volume {} has no failoverAfter", name));
      return;
    }
    const nanoseconds after = *volume.failover_after;
    const nanoseconds wait =
        std::max(after - absence_.total, std::min(after, kMaxWaitAfterDisturbance) - absence_.undisturbed);
    if (wait <= nanoseconds(0)) return;
    Object(verdict, Ruling::kWait,
           fmt::format("the volume {} waits for its failoverAfter of {} s", name,
                       std::chrono::ceil<seconds>(after).count()),
           wait);
  }

  void JudgePod(const Json& pod, Verdict& verdict) const {
    const std::string who = "the pod " + FullNameOf(pod);
    std::vector<const Json*> volumes;
    for (const Json& entry : At(pod, "/spec/volumes")) {
      const auto cannot_fence = [&](std::string_view why) {
        Object(verdict, Ruling::kCannotFence, fmt::format("the volume {} of {} {}", TextAt(entry, "/name"), who, why));
      };
      const std::string claim = ClaimOf(pod, entry);
      const PersistentVolume* const volume = VolumeOfClaim(claim);
      if (claim.empty()) {
        if (!IsNodeLocal(entry) && !IsReadOnly(pod, entry)) cannot_fence("is inline storage that is not read-only");
      } else if (volume == nullptr) {
        cannot_fence("has no bound claim");
      } else {
        volumes.push_back(&volume->object);
        if (IsFenceable(volume->object)) {
          JudgeVolume(*volume, verdict);
        } else if (!IsForManyNodes(volume->object)) {
          cannot_fence("belongs to another driver, so Picket cannot fence it");
        } else if (!OnlyReads(pod, entry, volume->object)) {
          cannot_fence("is shared between nodes, and is not read-only");
        }
      }
    }
    JudgePlacement(pod, volumes, who, verdict);
    if (IsTerminating(pod)) return;  // it ends when its node returns, whatever it has asked for
    if (!HasController(pod)) Object(verdict, Ruling::kNoController, who + " has no controller that would replace it");
    if (!is_deleted_) JudgeToleration(pod, who, verdict);  // Kubernetes deletes every pod of a deleted Node
  }

  void JudgeToleration(const Json& pod, const std::string& who, Verdict& verdict) const {
    const Json* const toleration =
        TolerationOf(pod, {{"key", "node.kubernetes.io/unreachable"}, {"effect", "NoExecute"}});
    if (toleration == nullptr) return;
    const Json& limit = At(*toleration, "/tolerationSeconds");
    if (!limit.is_number_integer()) {
      Object(verdict, Ruling::kTolerated, who + " tolerates an unreachable node without a limit");
      return;
    }
    const seconds tolerated(std::clamp<int64_t>(limit.get<int64_t>(), 0, kMaxTolerationSeconds));
    if (tolerated.count() == kDefaultTolerationSeconds || tolerated <= absence_.total) return;
    Object(verdict, Ruling::kWait, fmt::format("{} tolerates an unreachable node for {} s", who, tolerated.count()),
           tolerated - absence_.total);
  }

  void JudgePlacement(const Json& pod, const std::vector<const Json*>& volumes, const std::string& who,
                      Verdict& verdict) const {
    const OtherNodes others = CountOtherNodes(pod, volumes, facts_.driver, facts_.around);
    const size_t silent = others.silent + (is_deleted_ ? 0 : 1);
    if (others.silent > 0 && silent > others.ready) {
      Object(verdict, Ruling::kMassOutage,
             fmt::format("{} of the {} nodes that could run {} are silent", silent, silent + others.ready, who));
    } else if (others.ready == 0) {
      Object(verdict, Ruling::kNoOtherNode, "no other node could run " + who);
    }
  }

  const FailoverFacts& facts_;
  const std::string name_;
  const bool is_deleted_;
  const Absence absence_;
};

}  // namespace

std::vector<Verdict> DecideFailover(const FailoverFacts& facts) {
  std::map<std::string, const Json*> nodes;
  for (const Json& node : facts.around.nodes) nodes[NameOf(node)] = &node;
  std::vector<Verdict> verdicts;
  for (const auto& [name, absence] : facts.absences) {
    const Json* const node = nodes[name];
    if (node != nullptr && !IsSilent(*node)) continue;
    std::ranges::move(LostNodeJudge(facts, name, node).Decide(), std::back_inserter(verdicts));
  }
  return verdicts;
}

}  // namespace picket::csi
