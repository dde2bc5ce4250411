// Decides which volumes leave their nodes. Pure.
//
// A node is lost if its kubelet is silent (Ready=Unknown) or its Node is deleted. A kubelet that reports Ready=False is
// alive, and stops its own pods. A volume moves with all of its pods, and a pod with all of its volumes, so each
// verdict is about such a group. An attachment whose pod is gone is a group by itself.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/csi/kubernetes/json.h"
#include "client/csi/kubernetes/placement.h"

namespace picket::csi {

// How long a node has been seen to be lost.
struct Absence {
  std::chrono::nanoseconds total{};
  // Since the end of a disturbance that may have kept a live kubelet from reporting: a mass outage, or an outage of
  // the API server.
  std::chrono::nanoseconds undisturbed{};
};

struct PersistentVolume {
  Json object;
  std::optional<std::chrono::nanoseconds> failover_after;
};

struct FailoverFacts {
  std::string driver;
  std::vector<Json> attachments;
  std::map<std::string, Absence> absences;          // by node; the attachments of other nodes are left alone
  std::vector<Json> pods;                           // of those nodes, without the pods that have finished
  std::map<std::string, std::string> bindings;      // from the path of a claim to the name of its volume
  std::map<std::string, PersistentVolume> volumes;  // by name
  Surroundings around;
};

// A group gets the last of these that applies to any of its members.
enum class Ruling : uint8_t {
  kMove,
  kWait,          // for failoverAfter, or for the end of a toleration
  kMassOutage,    // most nodes that could run the pod are silent, so the fault is more likely the control plane's
  kNoOtherNode,   // fencing would only stop a pod that may still be serving
  kTolerated,     // the pod has asked to stay
  kNoController,  // nothing would replace the pod
  kNotEnabled,    // a volume has no failoverAfter
  kCannotFence,   // the old pod could still write to some other storage
};

struct AttachedVolume {
  Json attachment;
  std::string id;  // in Picket
};

struct Verdict {
  std::string node;
  std::vector<Json> pods;
  std::vector<AttachedVolume> volumes;  // never empty
  Ruling ruling = Ruling::kMove;
  std::string reason;               // why it stays, for an event; it does not change as time passes
  std::chrono::nanoseconds wait{};  // what remains of kWait
};

// A verdict for each group on a lost node.
std::vector<Verdict> DecideFailover(const FailoverFacts& facts);

}  // namespace picket::csi
