#include "master/chunks/chunks.h"

#include "common/base/mutation.h"

namespace picket {

Chunks::Chunks(Env& env, const MasterOptions& o, Metadata& m)
    : servers(env, ServerTable::Options{.suspect_after = o.suspect_after,
                                        .dead_after = o.dead_after,
                                        .requires_encryption = o.requires_encryption}),
      duties(env, m.store, servers),
      leases(env, o.lease),
      keys(env, m.store, m.issuer.For(MasterDuty::kTokenKeys), servers, m.secret,
           TokenKeys::Options{o.token_key_rotation}),
      orders(env, m.store, servers, m.secret),
      known(env, m.store, servers),
      chunks(m.store, &m.names.snapshots()),
      view(env, m.store, servers, locations, leases, o.repair_grace),
      safe_mode(env, m.store, chunks, servers, view, known, m.serving,
                SafeMode::Options{o.safemode_threshold, o.safemode_extension}),
      registration(env, m.store, m.secret, servers, known, leases, m.serving, keys,
                   static_cast<uint32_t>(o.heartbeat / 1ms),
                   [this](ServerId id) { return locations.SessionOfHints(id); }),
      fragment_locator(m.store, chunks, view),
      reports(env, servers, locations),
      heartbeats(env, m.store, chunks, servers, leases, reports, m.serving, keys, view, safe_mode),
      lease_sweep_interval_(o.gc_interval) {
  m.serving.confirmation().SetHeartbeatInterval(o.heartbeat);
}

void Chunks::Connect(ChunksUpcalls* upcalls) {
  if (!PICKET_MUTANT(purge_after_archive)) heartbeats.SetArchiveBarrier([upcalls] { return upcalls->AwaitArchived(); });
  heartbeats.OnActivity([this, upcalls](const Server& from, const std::string& figures) {
    registration.history().NoteHeartbeat(from.id);
    upcalls->OnActivity(from, figures);
  });
}

Task<Status> Chunks::Load() {
  PICKET_CO_TRY(co_await keys.Open());
  PICKET_CO_TRY(known.Load());
  PICKET_CO_TRY(duties.Load());
  co_return safe_mode.Load();
}

void Chunks::Register(RpcServer* server) {
  registration.Register(server);
  reports.Register(server);
  heartbeats.Register(server);
  fragment_locator.Register(server);
}

void Chunks::AddTasks(TaskRunner* tasks) {
  keys.AddTasks(tasks);
  known.AddTasks(tasks);
  safe_mode.AddTasks(tasks);
  tasks->Add({.name = "primary lease expiry",
              .effect = TaskEffect::kObserves,
              .interval = lease_sweep_interval_,
              .step = [this](const TaskContext&) { return ExpireLeases(); }});
}

StepResult Chunks::ExpireLeases() { co_return leases.Sweep() ? NextStep::Idle() : NextStep::Pause(0ns); }

}  // namespace picket
