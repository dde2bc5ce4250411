#include "client/csi/kubernetes/pods.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace picket::csi {

std::string FullNameOf(const Json& pod) { return TextAt(pod, "/metadata/namespace") + "/" + NameOf(pod); }

std::string PathOfPod(const Json& pod) {
  return fmt::format("/api/v1/namespaces/{}/pods/{}", TextAt(pod, "/metadata/namespace"), NameOf(pod));
}

bool IsTerminating(const Json& pod) { return !At(pod, "/metadata/deletionTimestamp").is_null(); }

bool HasController(const Json& pod) {
  return AnyOf(At(pod, "/metadata/ownerReferences"),
               [](const Json& owner) { return At(owner, "/controller") == true; });
}

const Json* TolerationOf(const Json& pod, const Json& taint) {
  for (const Json& toleration : At(pod, "/spec/tolerations")) {
    const auto is_open_or_equal = [&](const char* field) {
      return TextAt(toleration, field).empty() || TextAt(toleration, field) == TextAt(taint, field);
    };
    if (!is_open_or_equal("/effect") || !is_open_or_equal("/key")) continue;
    const std::string test = TextAt(toleration, "/operator");
    if (test == "Exists") return &toleration;
    if ((test.empty() || test == "Equal") && TextAt(toleration, "/value") == TextAt(taint, "/value")) {
      return &toleration;
    }
  }
  return nullptr;
}

std::string ClaimOf(const Json& pod, const Json& volume) {
  const std::string name = volume.contains("ephemeral") ? NameOf(pod) + "-" + TextAt(volume, "/name")
                                                        : TextAt(volume, "/persistentVolumeClaim/claimName");
  return name.empty() ? "" : PathOfClaim(TextAt(pod, "/metadata/namespace"), name);
}

std::string PathOfClaim(const std::string& space, const std::string& name) {
  return fmt::format("/api/v1/namespaces/{}/persistentvolumeclaims/{}", space, name);
}

bool IsReadOnly(const Json& pod, const Json& volume) {
  const auto is_read_only = [](const Json& part) { return At(part, "/readOnly") == true; };
  if (AnyOf(volume, is_read_only)) return true;  // every kind of source has the flag under that name
  bool is_mounted = false;
  for (const char* containers : {"/spec/containers", "/spec/initContainers", "/spec/ephemeralContainers"}) {
    for (const Json& container : At(pod, containers)) {
      for (const char* uses : {"/volumeMounts", "/volumeDevices"}) {
        for (const Json& use : At(container, uses)) {
          if (At(use, "/name") != At(volume, "/name")) continue;
          if (!is_read_only(use)) return false;
          is_mounted = true;
        }
      }
    }
  }
  return is_mounted;
}

bool IsNodeLocal(const Json& volume) {
  constexpr std::array kKinds = {"configMap", "secret",   "projected", "downwardAPI",
                                 "emptyDir",  "hostPath", "image",     "gitRepo"};
  return std::ranges::any_of(kKinds, [&volume](const char* kind) { return volume.contains(kind); });
}

}  // namespace picket::csi
