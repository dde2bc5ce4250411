// The master: the composition of its tables and duties over one Env. Used by the program and, unchanged, by
// the simulator. Everything runs on the one executor, which owns all tables.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/identity/cluster_secret.h"
#include "common/obs/metrics.h"
#include "master/metadata/store/metadata_marker.h"
#include "master/operations/group/group_file.h"
#include "master/options/master_options.h"
#include "proto/rpc.pb.h"

namespace picket {

namespace proto {
class SecurityState;
}  // namespace proto

class SecurityView;
struct ChunkRow;

// Makes `dir` a master's: mints the cluster's id and secret. Durable on return. kAlreadyExists, kNotEmpty.
Task<Result<ClusterSecret>> InitMaster(Env* env, std::string dir);

class Master {
 public:
  Master(Env& env, MasterOptions options);
  ~Master();

  // Opens the directory, activates a new epoch (durable before the first answer) and serves. Not again
  // after an error. A member of a group is a standby on return, and takes over by itself when it is needed.
  Task<Status> Start();
  // Ends every connection; what is answered by then is durable.
  void Stop();
  // Before Stop: the archive gets the last changes, and the active master of a group hands over to a standby.
  Task<> Leave();
  // Whether it serves clients now.
  bool active() const;
  // Its figures; and a short text when it serves in full, else why not. At any time.
  Task<> Measure(MetricsPage* page);
  Result<std::string> Health() const;
  // Null, or in mode OFF, until the state is loaded.
  const SecurityView* security() const;
  // The record of every chunk, in the order of IDs, for the simulator's checkers. It does not yield, so it is only for
  // small clusters. kUnavailable unless the master is active.
  Result<std::vector<ChunkRow>> ChunkRecords() const;
  // HealthView::OnlyDeletedFileHas, for the same checkers. False unless the master is active.
  bool OnlyDeletedFileHas(const ChunkRow& chunk) const;
  uint16_t port() const;
  const std::string& cluster() const;

 private:
  struct Base;
  struct Parts;
  Task<Status> StartAlone(ExpectedMetadata expected);
  Task<Status> StartMember(GroupFile group);
  // See upgrade_order.h. `security` gives the certificate with which it asks. Changes nothing on the disk.
  Task<Status> CheckUpgradeOrder(const proto::SecurityState* security);
  Task<Status> BeginTerm();

  Env& env_;
  const MasterOptions options_;
  std::unique_ptr<Base> base_;    // what every master has
  std::unique_ptr<Parts> parts_;  // what a term adds
  bool started_ = false;
};

}  // namespace picket
