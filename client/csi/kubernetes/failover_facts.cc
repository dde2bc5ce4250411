#include "client/csi/kubernetes/failover_facts.h"

#include <set>
#include <utility>

#include "client/csi/base/parameters.h"
#include "client/csi/kubernetes/pods.h"
#include "client/csi/kubernetes/topology.h"

namespace picket::csi {
namespace {

// Keeps only those fields of each item, because a cluster may have thousands.
Status ListFields(KubernetesApi& api, const std::string& path, const Selectors& selectors,
                  std::initializer_list<const char*> fields, std::vector<Json>& items) {
  return api.List(path, selectors, [&](const Json& item) {
    Json& kept = items.emplace_back();
    for (const char* field : fields) kept[Json::json_pointer(field)] = At(item, field);
  });
}

Status ReadVolume(KubernetesApi& api, const std::string& name, FailoverFacts& facts) {
  if (name.empty() || facts.volumes.contains(name)) return {};
  PICKET_ASSIGN(volume, api.Find("/api/v1/persistentvolumes/" + name));
  if (volume.is_null()) return {};
  const std::string pointer = fmt::format("/spec/csi/volumeAttributes/{}", kFailoverAfterKey);
  const auto after = ParseFailoverAfter(TextAt(volume, pointer.c_str()));
  facts.volumes[name] = {std::move(volume), after ? std::optional(*after) : std::nullopt};
  return {};
}

Status ReadClaims(KubernetesApi& api, const Json& pod, FailoverFacts& facts) {
  for (const Json& volume : At(pod, "/spec/volumes")) {
    const std::string path = ClaimOf(pod, volume);
    if (path.empty() || facts.bindings.contains(path)) continue;
    PICKET_ASSIGN(claim, api.Find(path));
    facts.bindings[path] = TextAt(claim, "/spec/volumeName");
    PICKET_TRY(ReadVolume(api, facts.bindings[path], facts));
  }
  return {};
}

}  // namespace

Result<std::vector<Json>> ReadAttachments(KubernetesApi& api, const std::string& driver) {
  std::vector<Json> attachments;
  PICKET_TRY(api.List(kAttachmentsPath, {}, [&](Json& attachment) {
    if (TextAt(attachment, "/spec/attacher") != driver) return;
    attachment["metadata"].erase("managedFields");
    attachments.push_back(std::move(attachment));
  }));
  return attachments;
}

Status CompleteFacts(KubernetesApi& api, FailoverFacts& facts) {
  for (const Json& attachment : facts.attachments) {
    if (!facts.absences.contains(TextAt(attachment, "/spec/nodeName"))) continue;
    PICKET_TRY(ReadVolume(api, TextAt(attachment, "/spec/source/persistentVolumeName"), facts));
  }
  std::set<std::string> selectors;
  for (const auto& [node, absence] : facts.absences) {
    PICKET_ASSIGN(pods, PodsOfNode(api, node));
    for (Json& pod : pods) {
      const auto has_claim = [&pod](const Json& volume) { return !ClaimOf(pod, volume).empty(); };
      if (!AnyOf(At(pod, "/spec/volumes"), has_claim)) continue;
      PICKET_TRY(ReadClaims(api, pod, facts));
      selectors.merge(QueriesForNeighbours(pod));
      facts.pods.push_back(std::move(pod));
    }
  }
  Surroundings& around = facts.around;
  for (const std::string& labels : selectors) {
    PICKET_TRY(ListFields(
        api, "/api/v1/pods", {.fields = kUnfinishedPods, .labels = labels},
        {"/metadata/name", "/metadata/namespace", "/metadata/labels", "/metadata/deletionTimestamp", "/spec/nodeName"},
        around.neighbours));
  }
  PICKET_TRY(ListFields(api, "/apis/storage.k8s.io/v1/csinodes", {}, {"/metadata/name", "/spec"}, around.csi_nodes));
  return ListFields(api, "/api/v1/nodes", {},
                    {"/metadata/name", "/metadata/labels", "/spec", "/status/conditions", "/status/allocatable"},
                    around.nodes);
}

}  // namespace picket::csi
