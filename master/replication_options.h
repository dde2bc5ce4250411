// The settings that repair, conversion, balancing and the departure of servers get. Only for master_parts.h.
#pragma once

#include "master/chunks/state/safe_mode.h"
#include "master/master.h"
#include "master/metadata/txn/serving.h"
#include "master/operations/admin/server_admin.h"
#include "master/upkeep/coding/conversion_pool.h"
#include "master/upkeep/replication/balancer.h"
#include "master/upkeep/replication/departures.h"
#include "master/upkeep/replication/excess_remover.h"
#include "master/upkeep/replication/repairer.h"

namespace picket {

inline RepairRules RulesOfRepair(const MasterOptions& o) {
  RepairRules out;
  out.min_write_replicas = o.min_write_replicas;
  out.max_copies_per_server = o.repair_max_clones_per_server;
  return out;
}

inline ExcessRemover::Options ExcessOptions(const MasterOptions& o, const SafeMode* safe_mode) {
  ExcessRemover::Options out;
  out.settle = o.excess_settle;
  out.rules = RulesOfRepair(o);
  out.may_delete = [safe_mode] { return safe_mode->MayDelete(); };
  return out;
}

inline Repairer::Options RepairOptions(const MasterOptions& o, const SafeMode* safe_mode) {
  Repairer::Options out;
  out.first_after = o.dead_after + o.repair_grace;
  out.rules = RulesOfRepair(o);
  out.may_repair = [safe_mode] { return safe_mode->MayRepair(); };
  return out;
}

inline ConversionPool::Options ConversionOptions(const MasterOptions& o, const Serving* serving,
                                                 const SafeMode* safe_mode, const CloneOrders* clones) {
  const auto pause_reason = [serving, safe_mode, clones]() -> std::string {
    if (!safe_mode->MayRepair()) return "safe mode";
    if (!serving->Check() || serving->quiet()) return "the master cannot change its metadata";
    const auto repairs = [](const auto& clone) { return clone.second.facts.priority <= RepairPriority::kBelowGoal; };
    return std::ranges::any_of(clones->under_way(), repairs) ? "repair comes first" : "";
  };
  return {o.coding_max_conversions, o.coding_max_conversions_per_server, pause_reason};
}

inline Departures::Options DepartureOptions(const MasterOptions& o) {
  Departures::Options out;
  out.rules = RulesOfRepair(o);
  return out;
}

inline ServerAdmin::Options AdminOptions(const MasterOptions& o) {
  ServerAdmin::Options out;
  out.min_in_service = std::min(o.min_write_replicas, o.default_replication);
  return out;
}

inline Balancer::Options BalanceOptions(const MasterOptions& o, const SafeMode* safe_mode) {
  Balancer::Options out;
  out.max_copies = std::max<size_t>(o.repair_max_clones / 2, 1);
  out.rules = RulesOfRepair(o);
  out.may_delete = [safe_mode] { return safe_mode->MayDelete(); };
  return out;
}

}  // namespace picket
