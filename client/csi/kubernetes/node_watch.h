// Finds the lost nodes among those with attachments, and times their absence by this process's own clock.
//
// A Node is large, so it is read only while its Lease, which a kubelet renews every 10 s, has not been seen to change.
// A kubelet that renews its Lease is alive, whatever its Node says.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <string>

#include "client/csi/kubernetes/api.h"
#include "client/csi/kubernetes/failover.h"

namespace picket::csi {

class NodeWatch {
 public:
  using Clock = std::chrono::steady_clock;

  explicit NodeWatch(KubernetesApi& api) : api_(api) {}

  // From now on it watches these nodes. Reads all Leases.
  Status Follow(const std::set<std::string>& nodes);
  // Returns whether the lost nodes have changed.
  Result<bool> Look();
  // Asks the API server whether the node is still in the outage of the last look.
  Result<bool> IsStillLost(const std::string& node);
  // See Absence::undisturbed.
  void Disturb(const std::string& node);

  std::map<std::string, Absence> Absences() const;
  // Names the present outage of a lost node.
  const std::string& OutageOf(const std::string& node) const { return nodes_.at(node).outage; }
  bool IsDeleted(const std::string& node) const;

 private:
  struct Watched {
    std::string renewal;                                       // the Lease's renewTime
    Clock::time_point alive_until = Clock::time_point::min();  // because that has changed
    std::string outage;                                        // empty while it is not lost
    Clock::time_point lost_at;
    Clock::time_point disturbed_at;
  };

  Result<std::string> ReadOutage(const std::string& node);

  KubernetesApi& api_;
  std::map<std::string, Watched> nodes_;
};

}  // namespace picket::csi
