#include "master/upkeep/upkeep.h"

#include <algorithm>
#include <string>

namespace picket {
namespace {

RepairRules RulesOfRepair(const MasterOptions& o) {
  RepairRules out;
  out.min_write_replicas = o.min_write_replicas;
  out.max_copies_per_server = o.repair_max_clones_per_server;
  return out;
}

ExcessRemover::Options ExcessOptions(const MasterOptions& o) {
  ExcessRemover::Options out;
  out.settle = o.excess_settle;
  out.rules = RulesOfRepair(o);
  return out;
}

Repairer::Options RepairOptions(const MasterOptions& o) {
  Repairer::Options out;
  out.first_after = o.dead_after + o.repair_grace;
  out.rules = RulesOfRepair(o);
  return out;
}

Departures::Options DepartureOptions(const MasterOptions& o) {
  Departures::Options out;
  out.rules = RulesOfRepair(o);
  return out;
}

Balancer::Options BalanceOptions(const MasterOptions& o) {
  Balancer::Options out;
  out.max_copies = std::max<size_t>(o.repair_max_clones / 2, 1);
  out.rules = RulesOfRepair(o);
  return out;
}

ConversionPool::Options ConversionOptions(const MasterOptions& o, const Metadata* m, const CloneOrders* clones) {
  const auto pause_reason = [m, clones]() -> std::string {
    const TaskVerdict verdict = JudgeTask(m->store, m->serving, TaskEffect::kConvertsChunks);
    if (!verdict.runs()) return std::string(verdict.reason);
    const auto repairs = [](const auto& clone) { return clone.second.facts.priority <= RepairPriority::kBelowGoal; };
    return std::ranges::any_of(clones->under_way(), repairs) ? "repair comes first" : "";
  };
  return {o.coding_max_conversions, o.coding_max_conversions_per_server, pause_reason};
}

}  // namespace

Upkeep::Upkeep(Env& env, const MasterOptions& o, Metadata& m, Chunks& c, Writing& w)
    : reclaimer(env, m.store, m.names, w.sessions, w.purge, c.chunks),
      trimmer(env, m.store, m.names, w.purge),
      trash_yield(env, o, m, c.servers, w),
      accounts(env, m.names),
      sweeper(env, m.store, m.names, c.chunks, w.goals, c.locations.attention()),
      deletes(env, m.store, c.servers, c.locations, c.orders, c.safe_mode),
      garbage(env, c.chunks, c.servers, c.locations, c.view, deletes,
              GarbageCollector::Options{o.gc_interval, o.gc_settle, o.dead_after}),
      stale(env, c.chunks, w.sessions, c.view, c.locations, w.reserved, deletes,
            StaleCollector::Options{o.stale_interval, o.stale_settle, o.orphan_grace}),
      repair_view(c.chunks, m.names, c.servers, c.view),
      clones(env, c.servers, c.orders, CloneOrders::Options{o.repair_max_clones, o.repair_bandwidth}),
      excess(env, repair_view, c.locations, deletes, c.orders, c.servers, ExcessOptions(o)),
      repairer(env, m.store, m.serving, repair_view, c.locations, c.servers, clones, excess, RepairOptions(o)),
      mover(env, c.chunks, w.sessions, c.servers, w.standing, w.granter, c.orders),
      departures(env, m.store, repair_view, c.locations, c.servers, w.sessions, c.duties, mover, DepartureOptions(o)),
      balancer(env, m.store, m.serving, repair_view, c.locations, c.servers, repairer, clones, BalanceOptions(o)),
      fragment_builder(env, c.servers, c.locations, c.view, c.orders, o.coding_bandwidth),
      conversion(env, m.store, m.issuer.For(MasterDuty::kConversion), m.serving, m.names, w.sessions, c.chunks,
                 c.locations.attention(), w.copier, fragment_builder),
      conversion_pool(env, c.servers, c.view, conversion, w.copier, conversions, ConversionOptions(o, &m, &clones)),
      data_changes(m.store),
      policy_walker(env, m.store, data_changes, m.names, c.servers, conversion, conversion_pool, conversions,
                    o.coding_interval),
      coding_service(m.store, m.changes, m.names, w.files, c.servers, policy_walker) {}

void Upkeep::Register(RpcServer* server) {
  coding_service.Register(server);
  balancer.Register(server);
}

void Upkeep::AddTasks(TaskRunner* tasks) {
  reclaimer.AddTasks(tasks);
  trimmer.AddTasks(tasks);
  trash_yield.AddTasks(tasks);
  accounts.AddTasks(tasks);
  sweeper.AddTasks(tasks);
  garbage.AddTasks(tasks);
  stale.AddTasks(tasks);
  repairer.AddTasks(tasks);
  excess.AddTasks(tasks);
  departures.AddTasks(tasks);
  mover.AddTasks(tasks);
  balancer.AddTasks(tasks);
  policy_walker.AddTasks(tasks);
}

}  // namespace picket
