#include "client/csi/kubernetes/pods.h"

#include <fmt/format.h>

#include <algorithm>

namespace picket::csi {
namespace {

constexpr const char* kHarmlessVolumeKinds[] = {
    "persistentVolumeClaim", "ephemeral", "configMap", "secret", "projected",
    "downwardAPI",           "emptyDir",  "hostPath",  "image"};

}  // namespace

Result<std::vector<Json>> PodsOfNode(KubernetesApi& api, const std::string& node) {
  std::vector<Json> pods;
  PICKET_TRY(api.List("/api/v1/pods", "status.phase!=Succeeded,status.phase!=Failed,spec.nodeName=" + node,
                      [&pods](Json& pod) { pods.push_back(std::move(pod)); }));
  return pods;
}

std::string PathOfPod(const Json& pod) {
  return fmt::format("/api/v1/namespaces/{}/pods/{}", TextAt(pod, "/metadata/namespace"),
                     TextAt(pod, "/metadata/name"));
}

bool IsTerminating(const Json& pod) { return !At(pod, "/metadata/deletionTimestamp").is_null(); }

std::string ControllerOf(const Json& pod) {
  for (const Json& owner : At(pod, "/metadata/ownerReferences")) {
    if (At(owner, "/controller") == true) return TextAt(owner, "/kind");
  }
  return "";
}

bool StaysOnLostNode(const Json& pod) {
  const Json& tolerations = At(pod, "/spec/tolerations");
  return !IsTerminating(pod) && std::any_of(tolerations.begin(), tolerations.end(), [](const Json& toleration) {
    const std::string key = TextAt(toleration, "/key");
    const std::string effect = TextAt(toleration, "/effect");
    return (key.empty() || key == "node.kubernetes.io/unreachable") && (effect.empty() || effect == "NoExecute") &&
           At(toleration, "/tolerationSeconds").is_null();
  });
}

std::vector<std::string> ClaimsOf(const Json& pod) {
  std::vector<std::string> claims;
  for (const Json& volume : At(pod, "/spec/volumes")) {
    const std::string name = volume.contains("ephemeral")
                                 ? TextAt(pod, "/metadata/name") + "-" + TextAt(volume, "/name")
                                 : TextAt(volume, "/persistentVolumeClaim/claimName");
    if (name.empty()) continue;
    claims.push_back(
        fmt::format("/api/v1/namespaces/{}/persistentvolumeclaims/{}", TextAt(pod, "/metadata/namespace"), name));
  }
  return claims;
}

bool HasInlineStorage(const Json& pod) {
  const Json& volumes = At(pod, "/spec/volumes");
  return std::any_of(volumes.begin(), volumes.end(), [](const Json& volume) {
    return std::ranges::none_of(kHarmlessVolumeKinds, [&volume](const char* kind) { return volume.contains(kind); });
  });
}

}  // namespace picket::csi
