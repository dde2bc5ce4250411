// Asks for the cluster's status every 10 s, and compares it with what the simulated disks hold.
//
//   false-healthy   the margin is larger than the disks allow, or no check fails although a chunk lacks redundancy, a
//                   server or a disk is gone, or too few servers can take a write
//   false-alarm     the margin is smaller than the disks prove, or a check fails without a cause
//
// From the master it takes only the chunks' records, which say what should exist. It counts each chunk's holders twice:
// those that the master may still believe in, and those that it must (outage_watch.h). The verdict has to lie between
// the two counts. A disagreement fails the run when three looks in a row show it. A replica counts by the state in its
// slot, so rot that nothing has read yet is exempt. The margin is also held against the metadata archives on the disks.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "master/chunks/state/chunk_table.h"
#include "proto/cluster_status.pb.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/disk_margin.h"
#include "tests/sim/cluster/outage_watch.h"

namespace picket::sim {

class VerdictChecker {
 public:
  // The world must not run after it is destroyed. REQUIRES: the cluster has started.
  VerdictChecker(World& world, Cluster& cluster);

  // Cluster::Apply and Cluster::HealAll.
  void Apply(const Fault& fault);
  void HealAll();

  // Runs the world until the master must have noticed the state of every server, and the verdict agrees with the disks.
  // REQUIRES: no client works, and each server is either undisturbed or stays silent, full or without its disk.
  void AwaitAgreement();
  void Stop() { stopped_ = true; }

  uint64_t looks() const { return looks_; }

 private:
  // The servers with a replica of each chunk or fragment.
  struct Copies {
    std::map<ChunkId, ServerSet> possible;  // the master may count them
    std::map<ChunkId, ServerSet> certain;   // the master must count them
  };
  static constexpr Nanos kPeriod = 10s;
  static constexpr int kLooksToFail = 3;

  Task<> Run();
  void Look(const proto::ClusterStatusResponse& status, const std::vector<ChunkRow>& records);
  Copies FindCopies(const std::vector<ChunkRow>& records);
  // The losses that the metadata survive on so many masters, and in the archives on these servers.
  PerLevel MetadataLosses(size_t masters, ServerSet archives) const;
  // Returns the losses that they survive for certain.
  PerLevel JudgeMetadata(const proto::ClusterMargin& margin);
  // Returns whether some chunk may be a cause for an alarm.
  bool JudgeChunks(const proto::ClusterStatusResponse& status, const std::vector<ChunkRow>& records);
  void JudgeMargin(const proto::ClusterMargin& margin, const PerLevel& certain, uint64_t chunks);
  void JudgeServers(const proto::ClusterStatusResponse& status);
  void JudgeCalmCluster(const proto::ClusterStatusResponse& status);
  // `subject` tells a disagreement from the others in the next look.
  void Suspect(const std::string& invariant, const std::string& subject, std::string detail);

  World& world_;
  Cluster& cluster_;
  OutageWatch watch_;
  Domains domains_;
  // By server: the replicas that it has had since the last look, and since the master last knew its disk for certain.
  std::vector<std::set<ChunkId>> recent_;
  std::vector<std::set<ChunkId>> remembered_;
  std::map<std::string, int> suspicions_;  // how many looks in a row have shown each
  std::map<std::string, int> earlier_suspicions_;
  uint64_t looks_ = 0;
  Nanos faults_end_{};
  bool settled_ = false;  // at the last look, the master had to know the state of every server and chunk
  // While clients work, the master may exempt the chunks of deleted files. Afterwards it must have freed them.
  bool may_have_deleted_files_ = true;
  bool stopped_ = false;
};

}  // namespace picket::sim
