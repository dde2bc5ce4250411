#include "master/metadata/metadata.h"

#include <algorithm>
#include <utility>

namespace picket {

Metadata::Metadata(Env& env, const MasterOptions& o, MetaStore& meta_store, const ClusterSecret& cluster_secret,
                   std::string dir)
    : store(meta_store),
      secret(cluster_secret),
      issuer(store),
      tasks(env, store, issuer, serving, o.before_task_step),
      clock_keeper(env, store, {.day = o.age_clock_day, .first_day = std::max<Nanos>(30s, 4 * o.heartbeat)}),
      room(env, store, serving, MetadataRoom::Options{std::move(dir), o.disk_reserve}),
      answers(env, store),
      changes(store, answers, serving),
      names(env, store, Namespace::Superusers{o.superuser, o.supergroup}),
      fencing_log(env) {}

void Metadata::Connect(const MetadataUpcalls* upcalls) {
  answers.SetGate([upcalls](proto::Method method) { return upcalls->MayChange(method); });
}

Task<Status> Metadata::Load() {
  PICKET_CO_TRY(clock_keeper.Load());
  co_return co_await names.Open(issuer.For(MasterDuty::kStartUp));
}

void Metadata::AddTasks() {
  clock_keeper.AddTasks(&tasks);
  tasks.Add({.name = "retry cache expiry",
             .effect = TaskEffect::kKeepsRecords,
             .duty = MasterDuty::kRetryCache,
             .interval = 1h,
             .retry = 1min,
             .step = [this](const TaskContext& task) { return IdleAfter(answers.Sweep(task.duty())); }});
  tasks.Add({.name = "the monitoring of the master's disk",
             .effect = TaskEffect::kObserves,
             .interval = MetadataRoom::kInterval,
             .starts_at_once = true,
             .step = [this](const TaskContext&) { return IdleAfter(room.Look()); }});
}

}  // namespace picket
