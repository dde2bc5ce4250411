// Carries out a verdict to move. It ends the grants first, and deletes the attachments last, so that they lead the next
// decision to the same group after a kill. It never taints the node, which would also release the volumes of drivers
// that cannot fence.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "client/csi/base/connection.h"
#include "client/csi/kubernetes/api.h"
#include "client/csi/kubernetes/failover.h"

namespace picket::csi {

class VolumeMover {
 public:
  VolumeMover(KubernetesApi& api, Connection& connection, std::string driver)
      : api_(api), connection_(connection), driver_(std::move(driver)) {}

  // `loss` says what has happened to the node, for the pods' events.
  Status Move(const Verdict& group, const std::string& loss);
  // Completes the failed moves that have ended a grant, even if their node is back, because its pods cannot use such an
  // attachment any more. Forgets those that have changed nothing.
  Status Resume();

 private:
  struct Begun {
    Verdict group;
    std::string loss;
  };

  Status Complete(const Begun& move);
  Result<bool> HasEndedAGrant(const Verdict& group);
  Status Fence(const AttachedVolume& volume);
  Status MarkUnused(const std::string& node, const AttachedVolume& volume);

  KubernetesApi& api_;
  Connection& connection_;
  const std::string driver_;
  std::map<std::string, Begun> unfinished_;  // by the name of the first attachment
};

}  // namespace picket::csi
