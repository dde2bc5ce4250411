// Tells each standby of the master's group which replicas are here, so that it can serve readers as soon as it takes
// over. A standby sends nothing back: no epoch, no keys, no leases and no consent to delete.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "chunkserver/fence/fence.h"
#include "chunkserver/store/change_log.h"
#include "chunkserver/store/replica_store.h"
#include "common/identity/cluster_secret.h"
#include "common/rpc/client.h"
#include "proto/group.pb.h"

namespace picket::cs {

class StandbyReports {
 public:
  StandbyReports(Env& env, const Self& self, const ClusterSecret& secret, ReplicaStore& store, ChangeLog& changes,
                 Endpoint advertise, std::string rack)
      : env_(env),
        self_(self),
        secret_(secret),
        store_(store),
        changes_(changes),
        advertise_(std::move(advertise)),
        rack_(std::move(rack)) {}

  // From now on, to exactly these.
  void ReportTo(const std::vector<std::string>& addresses);
  // What has changed since the standby that was told of all replicas in that session accepted its last report. Null if
  // that is not known. It stays up to date while that standby is among those to report to.
  std::shared_ptr<const ChangeLog> ChangesSince(uint64_t session) const;

 private:
  struct Standby {
    Standby(Env& env, Endpoint at) : channel(env, std::move(at), Channel::Peer::kMaster) {}
    Channel channel;
    bool wanted = true;
    // The last session that got to the end of its list, and what that standby lacks. A standby that takes over refuses
    // further reports, so both outlive the session.
    uint64_t listed_session = 0;
    std::shared_ptr<ChangeLog> unsent;
  };
  Task<> Run(std::shared_ptr<Standby> standby);
  // A full report and then the changes, until one is not accepted. Returns whether any was.
  Task<bool> Report(Standby* standby, std::shared_ptr<ChangeLog> changes);
  // Ends the log, and frees it in steps.
  Task<> Discard(std::shared_ptr<ChangeLog> changes);
  void Add(const ReplicaPtr& replica, proto::StandbyReportRequest* report) const;

  Env& env_;
  const Self& self_;
  const ClusterSecret& secret_;
  ReplicaStore& store_;
  ChangeLog& changes_;
  const Endpoint advertise_;
  const std::string rack_;
  std::map<std::string, std::shared_ptr<Standby>> standbys_;
};

}  // namespace picket::cs
