// A chunk's health, gathered from the tables for its pure judge, with the reason and what is done about it. One look
// at the tables without a wait: what it says of a chunk is consistent.
// Runs on the master's executor.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "master/chunks/servers/known_servers.h"
#include "master/chunks/state/chunk_view.h"
#include "master/chunks/state/margin.h"
#include "master/operations/health/coding_view.h"
#include "master/operations/health/health.h"
#include "master/operations/health/unadopted_replicas.h"
#include "master/upkeep/replication/clone_orders.h"
#include "master/upkeep/replication/repair_view.h"
#include "master/upkeep/replication/repairer.h"

namespace picket {

// The servers, as they are for some chunks looked at in one go.
struct ServersNow {
  RepairServers all;
  // They may have replicas that nobody has told this master of: known and not registered, or not reported in full.
  std::vector<ServerId> unheard;
  std::set<ServerId> gone;  // an operator does not expect them back
  ClusterLayout layout;
  bool several_racks = false;
  bool several_hosts = false;
};

struct ChunkFinding : Redundancy {
  proto::Health::State state = proto::Health::HEALTHY;
  bool in_one_rack = false;        // at its goal, and other racks are there
  bool on_too_few_hosts = false;   // at its goal on fewer hosts than that, and another host has room
  bool on_one_host = false;        // the same, and all its replicas are on one
  std::vector<ServerId> may_have;  // of a chunk that nobody can read: whose return may help
  bool may_be_unadopted = false;   // the same: it may be among the UnadoptedReplicas
  bool awaits_salvage = false;     // the same: the intact blocks of its damaged copies may make it whole
  Margin margin = {};
  Margin promised = {};

  // It has all its replicas or fragments, but they survive fewer losses than promised, at that level or at any.
  bool misplaced(size_t level) const { return state < proto::Health::UNDER_GOAL && margin[level] < promised[level]; }
  bool misplaced() const { return misplaced(kServerLevel) || misplaced(kHostLevel) || misplaced(kRackLevel); }
  bool unreadable() const { return state > proto::Health::UNDER_GOAL; }
  bool awaits_adoption() const { return missing() && (ahead > 0 || may_be_unadopted); }
};

class HealthView {
 public:
  HealthView(const ChunkView& view, const ServerTable& servers, const LocationMap& locations, const KnownServers& known,
             const RepairView& repair, const Repairer& repairer, const CloneOrders& clones,
             UnadoptedReplicas& unadopted, CodingView::Tables coding)
      : view_(view),
        servers_(servers),
        locations_(locations),
        known_(known),
        repair_(repair),
        repairer_(repairer),
        clones_(clones),
        unadopted_(unadopted),
        coding_(coding) {}

  // Refresh them before Judge.
  UnadoptedReplicas& unadopted() const { return unadopted_; }
  ServersNow Servers(std::set<ServerId> gone = {}) const;
  uint64_t replica_changes() const { return locations_.changes(); }
  CodingView Coding() const { return CodingView(coding_); }
  ChunkFinding Judge(const ChunkRow& chunk, const ServersNow& servers) const;
  // kCorrupt if a salvage of the chunk has failed, and kIntegrity if no server has it: nothing should wait for it then.
  Status CheckNotLost(ChunkId chunk) const;
  // Whether a live server still has a replica of this garbage chunk.
  bool AwaitsDeletion(ChunkId garbage) const;
  // Whether its file is deleted and waits for the purge, and no copy or snapshot has the chunk. False if unknown.
  bool OnlyDeletedFileHas(const ChunkRow& chunk) const;
  // Such a chunk counts as garbage as soon as something is wrong with it: fsck cannot name it, and nobody needs to act.
  bool IsWrittenOff(const ChunkRow& chunk, const ChunkFinding& finding) const {
    return (finding.state >= proto::Health::UNDER_GOAL || finding.misplaced()) && OnlyDeletedFileHas(chunk);
  }
  // Why it is so, in one line; "" when it is well.
  std::string Reason(const ChunkRow& chunk, const ChunkFinding& finding) const;
  // What repair does, or would do, for a sealed chunk, and what hinders it; "" when there is nothing to do.
  std::string RepairOf(const ChunkRow& chunk) const;
  // "0123… at HOST:PORT (dead)"
  std::string NameOf(ServerId server) const;
  // "3 of …"; at most `most` of them by name.
  std::string NamesOf(const std::vector<ServerId>& servers, size_t most = kNamed) const;

  static constexpr size_t kNamed = 3;
  static constexpr size_t kCounted = 100;  // chunks that are copied earlier

 private:
  // What the replicas that do not count are worth: "1 stale, 1 being deleted".
  std::string Leftovers(const ChunkRow& chunk) const;
  // "8 of 9 fragments, and rs-6-3 needs 6; lacking: fragment 2 on SERVER"
  std::string DescribeFragments(const ChunkRow& chunk, const ChunkFinding& finding) const;
  std::string PlacementReason(const ChunkRow& chunk, const ChunkFinding& finding) const;
  std::string CodedReason(const ChunkRow& chunk, const ChunkFinding& finding) const;

  const ChunkView& view_;
  const ServerTable& servers_;
  const LocationMap& locations_;
  const KnownServers& known_;
  const RepairView& repair_;
  const Repairer& repairer_;
  const CloneOrders& clones_;
  UnadoptedReplicas& unadopted_;
  const CodingView::Tables coding_;
};

}  // namespace picket
