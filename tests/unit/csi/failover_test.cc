// The decision to move a volume, as a table. Each row changes one world: the pod db of a StatefulSet has the volume
// data on the node a, which has been silent for 10 s, and the nodes b and c are ready.
#include "client/csi/kubernetes/failover.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/csi/kubernetes/pods.h"

namespace picket::csi {
namespace {

using enum Ruling;
using std::chrono::seconds;

// A row is a JSON merge patch of this. A node, a pod or a volume is in turn a patch of the template for its kind.
constexpr const char* kWorld = R"({"absent": 10, "nodes": {"a": {"ready": "Unknown"}, "b": {}, "c": {}},
                                   "pods": {"db": {}}, "volumes": {"data": {}}})";
constexpr const char* kPod = R"({
  "claims": ["data"], "inline": [],
  "metadata": {"namespace": "n", "ownerReferences": [{"kind": "StatefulSet", "controller": true}]},
  "spec": {"nodeName": "a", "tolerations": [
    {"key": "node.kubernetes.io/not-ready", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300},
    {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}]}})";
constexpr const char* kVolume = R"({"after": 10, "on": "a", "bound": true,
                                    "spec": {"accessModes": ["ReadWriteOnce"], "csi": {"driver": "picket.csi"}}})";

Json Patched(const char* base, const Json& patch) {
  Json object = Json::parse(base);
  object.merge_patch(patch);
  return object;
}

void AddNode(const std::string& name, const Json& patch, FailoverFacts& facts) {
  Json node = Patched(R"({"ready": "True", "driver": "picket.csi"})", patch);
  node["metadata"]["name"] = node["metadata"]["labels"]["host"] = name;
  node["status"]["conditions"].push_back({{"type", "Ready"}, {"status", node["ready"]}});
  if (node["ready"] != "True") {
    const std::string state = node["ready"] == "False" ? "not-ready" : "unreachable";
    node["spec"]["taints"].push_back({{"key", "node.kubernetes.io/" + state}, {"effect", "NoSchedule"}});
  }
  Json& csi_node = facts.around.csi_nodes.emplace_back();
  csi_node["metadata"]["name"] = name;
  csi_node["spec"]["drivers"].push_back({{"name", node["driver"]}});
  facts.around.nodes.push_back(node);
}

void AddPod(const std::string& name, const Json& patch, FailoverFacts& facts) {
  Json pod = Patched(kPod, patch);
  pod["metadata"]["name"] = name;
  pod["spec"]["volumes"] = pod["inline"];
  for (const Json& claim : At(pod, "/claims")) {
    pod["spec"]["volumes"].push_back({{"name", claim}, {"persistentVolumeClaim", {{"claimName", claim}}}});
  }
  facts.pods.push_back(pod);
  facts.around.neighbours.push_back(pod);
}

void AddVolume(const std::string& name, const Json& patch, FailoverFacts& facts) {
  Json volume = Patched(kVolume, patch);
  volume["metadata"]["name"] = volume["spec"]["csi"]["volumeHandle"] = name;
  volume["spec"]["claimRef"] = {{"namespace", "n"}, {"name", name}};
  facts.volumes[name].object = volume;
  if (volume["after"].is_number()) facts.volumes[name].failover_after = seconds(volume["after"].get<int>());
  if (volume["bound"] == true) facts.bindings[PathOfClaim("n", name)] = name;
  Json& attachment = facts.attachments.emplace_back();
  attachment["spec"] = {{"nodeName", volume["on"]}, {"source", {{"persistentVolumeName", name}}}};
}

std::vector<Verdict> Decide(const std::string& changes) {
  const Json world = Patched(kWorld, Json::parse("{" + changes + "}"));
  FailoverFacts facts{.driver = "picket.csi"};
  const int absent = world.value("absent", 0);
  facts.absences["a"] = {.total = seconds(absent), .undisturbed = seconds(world.value("undisturbed", absent))};
  for (const auto& [name, patch] : world.at("nodes").items()) AddNode(name, patch, facts);
  for (const auto& [name, patch] : world.at("pods").items()) AddPod(name, patch, facts);
  for (const auto& [name, patch] : world.at("volumes").items()) AddVolume(name, patch, facts);
  return DecideFailover(facts);
}

struct Row {
  std::string changes;
  std::vector<Ruling> rulings;
  std::string reason;  // a part of the first one's
};

void Check(const std::vector<Row>& rows) {
  for (const Row& row : rows) {
    SCOPED_TRACE(row.changes);
    const std::vector<Verdict> verdicts = Decide(row.changes);
    std::vector<Ruling> rulings;
    for (const Verdict& verdict : verdicts) {
      rulings.push_back(verdict.ruling);
      EXPECT_EQ(verdict.reason.empty(), verdict.ruling == kMove);
    }
    EXPECT_EQ(rulings, row.rulings);
    EXPECT_THAT(verdicts.empty() ? "" : verdicts[0].reason, testing::HasSubstr(row.reason));
  }
}

std::string Pod(const std::string& fields) { return R"("pods": {"db": {)" + fields + "}}"; }
std::string Spec(const std::string& fields) { return Pod(R"("spec": {)" + fields + "}"); }
std::string Tolerating(const std::string& tolerations) { return Spec(R"("tolerations": [)" + tolerations + "]"); }
// The node b is then the only other one.
std::string OnlyB(const std::string& fields) { return R"(, "nodes": {"c": null, "b": {)" + fields + "}}"; }

TEST(FailoverTest, OnlySilenceOrDeletionIsALoss) {
  Check({
      {"", {kMove}},
      {R"("nodes": {"a": {"ready": "True"}})", {}},
      {R"("nodes": {"a": {"ready": "False"}}, "absent": 9999)", {}},
      {R"("nodes": {"a": {"ready": "False"}}, "pods": {"db": null})", {}},
      {R"("nodes": {"a": null})", {kMove}},
      {R"("nodes": {"a": null}, "absent": 9)", {kWait}},
      {R"("volumes": {"data": {"on": "b"}})", {}},
      {R"("volumes": {"data": {"spec": {"csi": {"driver": "other"}}}})", {}},
  });
}

TEST(FailoverTest, AVolumeWaitsForItsTime) {
  Check({
      {R"("absent": 9)", {kWait}, "failoverAfter of 10 s"},
      {R"("absent": 500, "undisturbed": 9)", {kWait}},
      {R"("absent": 3600, "undisturbed": 59, "volumes": {"data": {"after": 3600}})", {kWait}},
      {R"("absent": 3600, "undisturbed": 60, "volumes": {"data": {"after": 3600}})", {kMove}},
      {R"("volumes": {"data": {"after": "none"}})", {kNotEnabled}, "data has no failoverAfter"},
  });
  EXPECT_EQ(Decide(Pod(R"("claims": ["data", "log"])") + R"(, "volumes": {"log": {"after": 70}})").at(0).wait,
            seconds(60));
}

TEST(FailoverTest, TolerationsHold) {
  const std::string hour = R"({"key": "node.kubernetes.io/unreachable", "tolerationSeconds": 3600})";
  const std::string all = R"({"operator": "Exists"})";
  Check({
      {Tolerating(""), {kMove}},
      {Tolerating(all), {kTolerated}, "n/db tolerates an unreachable node without a limit"},
      {Tolerating(hour), {kWait}, "for 3600 s"},
      {Tolerating(hour) + R"(, "absent": 3600)", {kMove}},
      {Tolerating(hour + "," + all) + R"(, "absent": 3600)", {kMove}},
      {Tolerating(all + "," + hour) + R"(, "absent": 3600)", {kTolerated}},
      {Tolerating(R"({"operator": "Exists", "tolerationSeconds": 60})"), {kWait}},
      {Tolerating(R"({"operator": "Exists", "tolerationSeconds": 0})") + R"(, "absent": 9)", {kWait}},
      {Tolerating(R"({"operator": "Exists", "tolerationSeconds": 9223372036854775807})"), {kWait}},
      {Tolerating(R"({"operator": "Exists", "effect": "NoSchedule"})"), {kMove}},
      {Tolerating(R"({"key": "node.kubernetes.io/not-ready", "operator": "Exists"})"), {kMove}},
      {Tolerating(R"({"key": "node.kubernetes.io/unreachable", "value": "x"})"), {kMove}},
      {Tolerating(all) + R"(, "nodes": {"a": null})", {kMove}},
  });
}

TEST(FailoverTest, ADeletedPodFreesItsVolume) {
  const std::string gone = R"("pods": {"db": null})";
  Check({
      {gone, {kMove}},
      {gone + R"(, "nodes": {"a": null})", {kMove}},
      {gone + R"(, "absent": 9)", {kWait}},
      {gone + R"(, "volumes": {"data": {"after": "none"}})", {kNotEnabled}},
      {gone + R"(, "volumes": {"data": {"spec": {"accessModes": ["ReadWriteMany"]}}})", {}},
      {gone + R"(, "nodes": {"b": {"ready": "Unknown"}})", {kMassOutage}},
      {gone + OnlyB(R"("spec": {"taints": [{"key": "pool", "effect": "NoSchedule"}]})"), {kMove}},
      {Pod(R"("metadata": {"ownerReferences": []})"), {kNoController}, "n/db has no controller"},
      {Pod(R"("metadata": {"ownerReferences": [{"kind": "Backup"}]})"), {kNoController}},
      {Pod(R"("metadata": {"ownerReferences": [], "deletionTimestamp": "now"},
              "spec": {"tolerations": [{"operator": "Exists"}]})"),
       {kMove}},
  });
  // The successor, which waits on another node, is not deleted.
  EXPECT_THAT(Decide(Spec(R"("nodeName": "b")")).at(0).pods, testing::IsEmpty());
}

TEST(FailoverTest, AnotherNodeMustBeAbleToRunThePod) {
  const std::string any = R"("absent": 10)";
  const std::string tainted = OnlyB(R"("spec": {"taints": [{"key": "k", "value": "v", "effect": "NoSchedule"}]})");
  const std::string labelled = OnlyB(R"("metadata": {"labels": {"example.com/disk": "ssd", "cores": "8"}})");
  const auto affinity = [&labelled](const std::string& terms) {
    return Spec(R"("affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution":
                    {"nodeSelectorTerms": [)" +
                terms + "]}}}") +
           labelled;
  };
  const auto cores = [](const std::string& test, const std::string& value) {
    return R"({"matchExpressions": [{"key": "cores", "operator": ")" + test + R"(", "values": [")" + value + R"("]}]})";
  };
  const auto twice = [](const std::string& requests) {
    const std::string container = R"({"resources": {"requests": {)" + requests + "}}}";
    return Spec(R"("containers": [)" + container + "," + container + "]") +
           OnlyB(R"("status": {"allocatable": {"cpu": "1", "memory": "2097152Ki"}})");
  };
  Check({
      {R"("nodes": {"b": null, "c": null})", {kNoOtherNode}, "no other node could run the pod n/db"},
      {R"("nodes": {"a": null, "b": null, "c": null})", {kNoOtherNode}},
      {any + OnlyB(""), {kMove}},
      {any + OnlyB(R"("ready": "False")"), {kNoOtherNode}},
      {any + OnlyB(R"("driver": "other")"), {kNoOtherNode}},
      {any + OnlyB(R"("spec": {"unschedulable": true})"), {kNoOtherNode}},
      {any + OnlyB(R"("spec": {"taints": [{"key": "k", "effect": "PreferNoSchedule"}]})"), {kMove}},
      {any + OnlyB(R"("spec": {"taints": [{"key": "node.kubernetes.io/disk-pressure", "effect": "NoSchedule"}]})"),
       {kNoOtherNode}},
      {any + tainted, {kNoOtherNode}},
      {Tolerating(R"({"key": "k", "value": "v"})") + tainted, {kMove}},
      {Tolerating(R"({"key": "k", "value": "w"})") + tainted, {kNoOtherNode}},
      {Spec(R"("nodeSelector": {"example.com/disk": "ssd"})") + labelled, {kMove}},
      {Spec(R"("nodeSelector": {"host": "a"})"), {kNoOtherNode}},
      {affinity(cores("In", "8")), {kMove}},
      {affinity(cores("NotIn", "8")), {kNoOtherNode}},
      {affinity(cores("Gt", "7")), {kMove}},
      {affinity(cores("Lt", "8")), {kNoOtherNode}},
      {affinity(cores("DoesNotExist", "")), {kNoOtherNode}},
      {affinity(cores("In", "4") + "," + cores("Exists", "")), {kMove}},
      {affinity("{}"), {kNoOtherNode}},
      {affinity(R"({"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["a"]}]})"), {kNoOtherNode}},
      {affinity(R"({"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["b"]}]})"), {kMove}},
      {R"("volumes": {"data": {"spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [)" + cores("In", "8") +
           "]}}}}}",
       {kNoOtherNode}},
      {twice(R"("cpu": "500m", "memory": "1Gi")"), {kMove}},
      {twice(R"("cpu": "501m")"), {kNoOtherNode}},
      {twice(R"("memory": "1074M")"), {kNoOtherNode}},
      {twice(R"("memory": "2e9")"), {kNoOtherNode}},
      {twice(R"("example.com/gpu": "1")"), {kNoOtherNode}},
  });
}

TEST(FailoverTest, AntiAffinityRulesOutTheNodesOfRivals) {
  const auto beside = [](const std::string& term, const std::string& metadata) {
    return R"("pods": {"db": {"metadata": {"labels": {"app": "db"}}, "spec": {"affinity": {"podAntiAffinity":
                {"requiredDuringSchedulingIgnoredDuringExecution": [{"labelSelector": {"matchLabels": {"app": "db"}}, )" +
           term + R"(}]}}}}, "other": {"claims": [], "spec": {"nodeName": "b"}, "metadata": {)" + metadata + "}}}";
  };
  const std::string host = R"("topologyKey": "host")";
  const std::string rival = R"("labels": {"app": "db"})";
  const std::string zone = R"({"metadata": {"labels": {"zone": "1"}}})";
  Check({
      {beside(host, rival), {kMove}},
      {beside(host, rival) + OnlyB(""), {kNoOtherNode}},
      {beside(host, R"("labels": {"app": "web"})") + OnlyB(""), {kMove}},
      {beside(host, rival + R"(, "namespace": "m")") + OnlyB(""), {kMove}},
      {beside(host + R"(, "namespaces": ["m"])", rival + R"(, "namespace": "m")") + OnlyB(""), {kNoOtherNode}},
      {beside(host + R"(, "namespaceSelector": {})", rival + R"(, "namespace": "m")") + OnlyB(""), {kNoOtherNode}},
      {beside(R"("topologyKey": "zone")", rival) + R"(, "nodes": {"b": )" + zone + R"(, "c": )" + zone + "}",
       {kNoOtherNode}},
      {beside(R"("topologyKey": "zone")", "") + R"(, "nodes": {"c": null, "a": )" + zone + R"(, "b": )" + zone + "}",
       {kMove}},
  });
}

TEST(FailoverTest, AffinityKeepsAPodWithItsPartners) {
  const auto with = [](const std::string& wanted, const std::string& key, const std::string& node) {
    return R"("pods": {"db": {"metadata": {"labels": {"app": "db"}}, "spec": {"affinity": {"podAffinity":
                {"requiredDuringSchedulingIgnoredDuringExecution": [{"labelSelector": {"matchLabels": {"app": ")" +
           wanted + R"("}}, "topologyKey": ")" + key + R"("}]}}}},
              "other": {"claims": [], "metadata": {"labels": {"app": "web"}}, "spec": {"nodeName": ")" +
           node + R"("}}})";
  };
  const std::string b_is_down = R"(, "nodes": {"b": {"ready": "False"}})";
  const std::string zone = R"({"metadata": {"labels": {"zone": "1"}}})";
  Check({
      {with("web", "host", "b"), {kMove}},
      {with("web", "host", "b") + b_is_down, {kNoOtherNode}},
      {with("web", "host", "a") + b_is_down, {kMove}},
      {with("db", "host", "b") + b_is_down, {kMove}},
      {with("absent", "host", "b"), {kNoOtherNode}},
      {with("web", "zone", "b"), {kNoOtherNode}},
      {with("web", "zone", "b") + R"(, "nodes": {"b": )" + zone + "}", {kMove}},
  });
}

TEST(FailoverTest, ASpreadConstraintCountsTheLostNodesDomain) {
  // One replica is on each node.
  const auto spread = [](const std::string& constraint, const std::string& metadata = "{}") {
    const char* const replica = R"({"claims": [], "metadata": {"labels": {"app": "db", "rev": "1"}}})";
    Json pods = {{"db", Patched(replica, {{"claims", {"data"}}})},
                 {"db-b", Patched(replica, {{"spec", {{"nodeName", "b"}}}, {"metadata", Json::parse(metadata)}})},
                 {"db-c", Patched(replica, {{"spec", {{"nodeName", "c"}}}})}};
    pods["db"]["spec"]["topologySpreadConstraints"].push_back(
        Patched(R"({"maxSkew": 1, "topologyKey": "host", "whenUnsatisfiable": "DoNotSchedule",
                    "labelSelector": {"matchLabels": {"app": "db"}}})",
                Json::parse("{" + constraint + "}")));
    return R"("pods": )" + pods.dump();
  };
  const std::string honour = R"("nodeTaintsPolicy": "Honor")";
  Check({
      {spread(""), {kNoOtherNode}},
      {spread("") + R"(, "nodes": {"d": {}})", {kMove}},
      {spread("") + R"(, "nodes": {"a": null})", {kMove}},
      {spread(R"("maxSkew": 2)"), {kMove}},
      {spread(R"("whenUnsatisfiable": "ScheduleAnyway")"), {kMove}},
      {spread(honour), {kMove}},
      {spread(honour + R"(, "minDomains": 3)"), {kNoOtherNode}},
      {spread(R"("topologyKey": "zone")"), {kNoOtherNode}},
      {spread("", R"({"namespace": "m"})"), {kMove}},
      {spread("", R"({"deletionTimestamp": "2027-01-01T00:00:00Z"})"), {kMove}},
      {spread("", R"({"labels": {"rev": "2"}})"), {kNoOtherNode}},
      {spread(R"("matchLabelKeys": ["rev"])", R"({"labels": {"rev": "2"}})"), {kMove}},
  });
}

TEST(FailoverTest, TheBrakeCountsOnlyNodesThatCouldRunThePod) {
  const std::string taint = R"("spec": {"taints": [{"key": "control-plane", "effect": "NoSchedule"}]})";
  const std::string unfit = "{" + taint + "}";
  const std::string unfit_and_silent = R"({"ready": "Unknown", )" + taint + "}";
  Check({
      {R"("nodes": {"b": {"ready": "Unknown"}})", {kMassOutage}, "2 of the 3 nodes"},
      {R"("nodes": {"b": {"ready": "Unknown"}}, "absent": 1)", {kMassOutage}},
      {R"("nodes": {"b": {"ready": "Unknown"}, "c": {"ready": "Unknown"}})", {kMassOutage}, "3 of the 3"},
      {R"("nodes": {"b": {"ready": "Unknown"}, "d": {}})", {kMove}},
      {R"("nodes": {"b": {"ready": "Unknown"}, "a": null})", {kMove}},
      {R"("nodes": {"b": {"ready": "False"}, "d": {"ready": "False"}})", {kMove}},
      {R"("nodes": {"b": {"ready": "Unknown", "spec": {"unschedulable": true}}})", {kMove}},
      {R"("nodes": {"b": {"ready": "Unknown"}, "d": )" + unfit + R"(, "e": )" + unfit + "}", {kMassOutage}},
      {R"("nodes": {"d": )" + unfit_and_silent + R"(, "e": )" + unfit_and_silent + "}", {kMove}},
  });
}

TEST(FailoverTest, OnlyStorageThatThePodCanWriteHoldsItBack) {
  const auto with = [](const std::string& source, const std::string& spec = "") {
    return Pod(R"("inline": [{"name": "x", )" + source + R"(}], "spec": {)" + spec + "}");
  };
  const auto claiming = [&with](const std::string& flag, const std::string& mode, const std::string& driver) {
    return with(R"("persistentVolumeClaim": {"claimName": "x", "readOnly": )" + flag + "}") +
           R"(, "volumes": {"x": {"spec": {"accessModes": [")" + mode + R"("], "csi": {"driver": ")" + driver +
           R"("}}}})";
  };
  const std::string reader = R"("containers": [{"volumeMounts": [{"name": "x", "readOnly": true}]}])";
  Check({
      {with(R"("csi": {"driver": "secrets-store.csi.k8s.io", "readOnly": true})"), {kMove}},
      {with(R"("nfs": {"readOnly": true})"), {kMove}},
      {with(R"("emptyDir": {})"), {kMove}},
      {with(R"("csi": {"driver": "other"})"), {kCannotFence}, "the volume x of the pod n/db is inline storage"},
      {with(R"("iscsi": {"readOnly": false})"), {kCannotFence}},
      {with(R"("nfs": {})", reader), {kMove}},
      {with(R"("nfs": {})", reader + R"(, "initContainers": [{"volumeMounts": [{"name": "x"}]}])"), {kCannotFence}},
      {claiming("false", "ReadWriteOncePod", "picket.csi"), {kMove}},
      {claiming("false", "ReadWriteMany", "picket.csi"), {kCannotFence}, "is shared"},
      {claiming("true", "ReadWriteMany", "picket.csi"), {kMove}},
      {claiming("true", "ReadOnlyMany", "other"), {kMove}},
      {claiming("true", "ReadWriteOnce", "other"), {kCannotFence}, "another driver"},
      {Pod(R"("claims": ["data", "missing"])"), {kCannotFence}, "has no bound claim"},
      {R"("volumes": {"data": {"bound": false}})", {kCannotFence}},
      {R"("volumes": {"data": {"spec": {"accessModes": ["ReadWriteMany"]}}})", {kCannotFence}},
      {with(R"("ephemeral": {})") + R"(, "volumes": {"db-x": {}})", {kMove}},
  });
  // Other pods of the node may still need the shared volume.
  EXPECT_EQ(Decide(claiming("true", "ReadWriteMany", "picket.csi")).at(0).volumes.size(), 1);
}

TEST(FailoverTest, PodsThatShareAVolumeMoveTogether) {
  const auto chain = [](const std::string& last) {
    return R"("volumes": {"log": {}, "z": {}}, "pods": {"link": {"claims": ["data", "z"]},
              "last": {"claims": ["log", "z"], "metadata": {)" +
           last + "}}}";
  };
  Check({
      {chain(""), {kMove}},
      {chain(R"("ownerReferences": [])"), {kNoController}, "n/last"},
      {R"("volumes": {"log": {"after": "none"}}, "pods": {"apart": {"claims": ["log"]}})", {kMove, kNotEnabled}},
  });
  const Verdict group = Decide(chain("")).at(0);
  EXPECT_EQ(group.pods.size(), 3);
  EXPECT_EQ(group.volumes.size(), 3);
}

}  // namespace
}  // namespace picket::csi
