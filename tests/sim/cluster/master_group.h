// The part of a cluster that only a group of masters has: its etcd, the faults of etcd, and the checks of the group.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "master/options/group_options.h"
#include "tests/sim/checkers/group_checker.h"
#include "tests/sim/cluster/fault_script.h"
#include "tests/sim/world/etcd.h"

namespace picket::sim {

class MasterGroup {
 public:
  // `on_takeover` is called when etcd gives the seat to a new term.
  MasterGroup(World& world, std::vector<Node*> masters, std::function<void()> on_takeover);

  SimEtcd& etcd() { return etcd_; }
  GroupChecker& checker() { return checker_; }
  const GroupChecker& checker() const { return checker_; }
  // `times` with the endpoints of the simulated etcd.
  GroupOptions Options(GroupOptions times);
  // The node that holds the seat, dead or alive; the first master if none does.
  Node& holder() const { return checker_.holder() != nullptr ? *checker_.holder() : *masters_.front(); }
  // One of the others, counted from the holder.
  Node& standby(size_t i = 0) const;

  // Begins one of the faults of etcd, and returns what ends it.
  Fn Apply(const Fault& fault, Node& node);
  // Replaces the contents of etcd.
  void Restore(EtcdStore contents);

  // Every member's row in etcd says that it has applied the whole journal.
  bool AllApplied() const;
  // Waits for that, cuts the power of all masters, and compares their databases in `dir` row by row. The masters stay
  // stopped.
  void CheckMembersEqual(const std::string& dir);

 private:
  void OnSend(Node& from, Node& to, uint64_t connection, const Frame& frame);

  World& world_;
  const std::vector<Node*> masters_;
  SimEtcd etcd_;
  GroupChecker checker_;
};

}  // namespace picket::sim
