// Kubernetes cannot know whether the pods of a silent node still write, so it leaves them there. This loop ends their
// grants first, and deletes the pod last, so that it finds the pod again after an interruption. It never taints
// the node, which would also release the volumes of drivers that cannot fence.
#include <algorithm>
#include <chrono>
#include <map>
#include <set>

#include "client/csi/base/ids.h"
#include "client/csi/base/parameters.h"
#include "client/csi/kubernetes/pods.h"
#include "client/csi/kubernetes/repeat.h"

namespace picket::csi {
namespace {

using Clock = std::chrono::steady_clock;

constexpr const char* kAttachmentsPath = "/apis/storage.k8s.io/v1/volumeattachments";

// Names one spell of not being ready. Empty if the node is ready, or has yet to report.
std::string OutageOf(const Json& node) {
  for (const Json& condition : At(node, "/status/conditions")) {
    if (TextAt(condition, "/type") != "Ready" || TextAt(condition, "/status") == "True") continue;
    return TextAt(node, "/metadata/uid") + " " + TextAt(condition, "/lastTransitionTime");
  }
  return "";
}

struct LostNode {
  std::string path() const { return "/api/v1/nodes/" + name; }

  std::string name;
  std::string outage;
  Clock::time_point since;  // by this process's own clock
};

struct ClaimedVolume {
  std::string persistent_volume;
  std::string id;
};

struct Candidate {
  Json pod;
  std::vector<ClaimedVolume> volumes;
};

// A volume moves with all of its pods or not at all, so one that stays holds back those that share a claim with it.
void KeepPodsTogether(std::vector<Candidate>* leaving, std::set<std::string> staying_claims) {
  for (size_t removed = 1; removed > 0;) {
    removed = std::erase_if(*leaving, [&staying_claims](const Candidate& candidate) {
      const std::vector<std::string> claims = ClaimsOf(candidate.pod);
      const auto stays = [&staying_claims](const std::string& claim) { return staying_claims.contains(claim); };
      if (std::ranges::none_of(claims, stays)) return false;
      staying_claims.insert(claims.begin(), claims.end());
      return true;
    });
  }
}

class LostNodes {
 public:
  LostNodes(const KubernetesOptions& options, Connection& connection)
      : api_(options), driver_name_(options.driver_name), connection_(connection) {}

  Status Step() {
    std::map<std::string, LostNode> lost;
    size_t nodes = 0;
    PICKET_TRY(api_.List("/api/v1/nodes", "", [&](const Json& node) {
      ++nodes;
      const std::string outage = OutageOf(node);
      if (outage.empty()) return;
      const auto known = lost_.find(outage);
      lost[outage] =
          known != lost_.end() ? known->second : LostNode{TextAt(node, "/metadata/name"), outage, Clock::now()};
    }));
    lost_ = std::move(lost);
    // The fault is then more likely the control plane's. The last nodes to return get their full time afterwards.
    if (const size_t count = lost_.size(); count * 2 > nodes) {
      lost_.clear();
      return Fail(Code::kUnavailable, fmt::format("{} of {} nodes are not ready, so no volume is moved", count, nodes));
    }
    Status outcome;
    for (const auto& [outage, node] : lost_) {
      if (const Status left = Evacuate(node); !left) outcome = left;
    }
    return outcome;
  }

 private:
  Status Evacuate(const LostNode& node) {
    auto pods = PodsOfNode(api_, node.name);
    if (!pods) return Fail(pods.error());
    std::vector<Candidate> leaving;
    std::set<std::string> staying_claims;
    for (Json& pod : *pods) {
      auto volumes = MovableVolumesOf(pod, Clock::now() - node.since);
      if (!volumes) return Fail(volumes.error());
      if (volumes->empty()) {
        for (std::string& claim : ClaimsOf(pod)) staying_claims.insert(std::move(claim));
      } else {
        leaving.push_back({std::move(pod), std::move(*volumes)});
      }
    }
    KeepPodsTogether(&leaving, std::move(staying_claims));
    if (leaving.empty()) return {};
    std::vector<Json> attachments;
    PICKET_TRY(api_.List(kAttachmentsPath, "", [&](Json& attachment) {
      if (TextAt(attachment, "/spec/nodeName") == node.name) attachments.push_back(std::move(attachment));
    }));
    Status outcome;
    for (const Candidate& candidate : leaving) {
      if (const Status moved = Move(node, candidate, attachments); !moved) outcome = moved;
    }
    return outcome;
  }

  // None unless the pod may be moved now.
  Result<std::vector<ClaimedVolume>> MovableVolumesOf(const Json& pod, Nanos lost_for) {
    std::vector<ClaimedVolume> volumes;
    if (ControllerOf(pod).empty() || StaysOnLostNode(pod) || HasInlineStorage(pod)) return volumes;
    for (const std::string& path : ClaimsOf(pod)) {
      const auto volume = VolumeOfClaim(path);
      if (!volume && volume.error().code != Code::kNotFound) return Fail(volume.error());
      if (!volume || !MayLeave(*volume, lost_for)) return std::vector<ClaimedVolume>();
      volumes.push_back({TextAt(*volume, "/metadata/name"), TextAt(*volume, "/spec/csi/volumeHandle")});
    }
    return volumes;
  }

  Result<Json> VolumeOfClaim(const std::string& path) {
    auto claim = api_.Get(path);
    if (!claim) return claim;
    const std::string name = TextAt(*claim, "/spec/volumeName");
    if (name.empty()) return Fail(Code::kNotFound, path + " is not bound");
    return api_.Get("/api/v1/persistentvolumes/" + name);
  }

  bool MayLeave(const Json& volume, Nanos lost_for) const {
    const Json& attributes = At(volume, "/spec/csi/volumeAttributes");
    const auto after = ParseFailoverAfter(TextAt(attributes, fmt::format("/{}", kFailoverAfterKey).c_str()));
    const Json& modes = At(volume, "/spec/accessModes");
    const auto is_for_one_node = [](const Json& mode) { return mode == "ReadWriteOnce" || mode == "ReadWriteOncePod"; };
    return TextAt(volume, "/spec/csi/driver") == driver_name_ && after && lost_for >= *after &&
           std::all_of(modes.begin(), modes.end(), is_for_one_node);
  }

  Status Move(const LostNode& node, const Candidate& candidate, const std::vector<Json>& attachments) {
    // The pods before this one may have taken a while. Once a grant has ended, the pod goes even if the node is back.
    const auto now = api_.Get(node.path());
    if (!now) return Fail(now.error());
    if (OutageOf(*now) != node.outage) return {};
    for (const ClaimedVolume& volume : candidate.volumes) {
      for (const Json& attachment : attachments) {
        if (TextAt(attachment, "/spec/source/persistentVolumeName") != volume.persistent_volume) continue;
        PICKET_TRY(Fence(volume, attachment));
        PICKET_TRY(
            api_.Delete(fmt::format("{}/{}", kAttachmentsPath, TextAt(attachment, "/metadata/name")), attachment));
      }
      PICKET_TRY(MarkUnused(node, volume));
    }
    api_.Warn(
        candidate.pod, "VolumesFenced",
        fmt::format("the node {} is not ready, and can no longer write to this pod's volumes; the pod is deleted, "
                    "so that its successor can start elsewhere",
                    node.name));
    return api_.Delete(PathOfPod(candidate.pod), candidate.pod, /*force=*/true);
  }

  // By the grant's own ID, so a loop that was paused cannot end a later grant. A node cannot have mounted a volume
  // whose attachment does not show that ID yet.
  Status Fence(const ClaimedVolume& volume, const Json& attachment) {
    const std::string grant = TextAt(attachment, fmt::format("/status/attachmentMetadata/{}", kGrantKey).c_str());
    if (grant.empty()) return {};
    const auto picket = connection_.Get();
    const auto revoked = picket ? (*picket)->RevokeVolume(volume.id, grant) : std::unexpected(picket.error());
    if (revoked || revoked.error().kind == client::ErrorKind::kNotFound) return {};
    return Fail(Code::kUnavailable,
                fmt::format("cannot fence the volume {}: {}", volume.id, Describe(revoked.error())));
  }

  // The kubelet would report that. Without it, Kubernetes takes up to a minute to notice that the attachment is gone.
  Status MarkUnused(const LostNode& node, const ClaimedVolume& volume) {
    const auto present = api_.Get(node.path());
    if (!present) return Fail(present.error());
    const Json& in_use = At(*present, "/status/volumesInUse");
    const Json name = fmt::format("kubernetes.io/csi/{}^{}", driver_name_, volume.id);
    const auto entry = std::find(in_use.begin(), in_use.end(), name);
    if (entry == in_use.end()) return {};
    const std::string path = fmt::format("/status/volumesInUse/{}", std::distance(in_use.begin(), entry));
    return api_.Patch(node.path() + "/status", Json::array({{{"op", "test"}, {"path", path}, {"value", name}},
                                                            {{"op", "remove"}, {"path", path}}}));
  }

  KubernetesApi api_;
  const std::string driver_name_;
  Connection& connection_;
  std::map<std::string, LostNode> lost_;  // by outage
};

}  // namespace

void MoveVolumesFromLostNodes(const KubernetesOptions& options, Connection& connection) {
  LostNodes lost(options, connection);
  Repeat("the fail-over of volumes", options.interval, [&lost] { return lost.Step(); });
}

}  // namespace picket::csi
