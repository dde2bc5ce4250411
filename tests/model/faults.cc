// What fails: masters and servers restart, disks vanish, and an older or a second master is started.
#include <algorithm>

#include "tests/model/chunk_model.h"

namespace picket::model {

void ChunkModel::MasterFaults(const World& w) {
  const Bounds& b = config_.bounds;
  const auto restart_master = [&](World* next) {
    next->master.grants = {};
    next->master.recoveries = {};
    if (RegistrationMatters()) next->master.registered = 0;
    next->master.delete_ordered = {};
    ++next->master.record.epoch;
  };
  if (w.used.master_crashes < b.master_crashes) {
    World next = w;
    ++next.used.master_crashes;
    restart_master(&next);
    if (config_.rules.durable_mint == 0) {
      for (ChunkRecord& c : next.master.record.chunks) c.minted = c.current;
    }
    Add({"the master crashes and starts again"}, std::move(next));
  }
  if (w.used.takeovers < b.takeover) {
    World next = w;
    ++next.used.takeovers;
    next.old_master = w.master;
    restart_master(&next);
    // The servers have reported to the standby too, which marked no epoch and knows of no delete order.
    if (config_.rules.hot_readers_only == 0) next.master.registered = w.master.registered;
    Add({"a new master takes over; the old one goes on"}, std::move(next));
  }
  if (b.restore != 0 && !w.has_backup) {
    World next = w;
    next.has_backup = true;
    next.backup = w.master.record;
    Add({"the metadata is copied"}, std::move(next));
  } else if (b.restore != 0 && w.used.restores < 1 && w.backup.revision < w.master.record.revision) {
    World next = w;
    ++next.used.restores;
    next.master.record = w.backup;
    restart_master(&next);
    next.master.registered = w.master.registered;
    next.master.delete_ordered = w.master.delete_ordered;
    Add({"the master is started from the copy"}, std::move(next));
  }
}

void ChunkModel::ServerFaults(const World& w) {
  const Bounds& b = config_.bounds;
  const Rules& rules = config_.rules;
  if (RegistrationMatters()) {
    for (int i = 0; i < b.replicas; ++i) {
      if (Has(w.master.registered, i) || w.servers[i].lost) continue;
      World next = w;
      next.master.registered |= Bit(i);
      uint8_t& mark = next.servers[i].epoch;
      if (rules.mark_before_report != 0) mark = std::max(mark, w.master.record.epoch);
      Add({"registers and reports:", i}, std::move(next));
    }
  }
  for (int i = 0; i < b.replicas; ++i) {
    const bool holds = std::ranges::any_of(w.replicas, [&](const auto& of_chunk) { return of_chunk[i].Held(); });
    if (w.servers[i].lost || !holds) continue;
    if (w.used.power_cuts < b.power_cuts) Restart(w, i, true);
    if (w.used.restarts < b.restarts) Restart(w, i, false);
    if (w.used.damages < b.damages) Damage(w, i);
    if (w.used.disk_losses >= b.disk_losses) continue;
    World next = w;
    ++next.used.disk_losses;
    next.servers[i] = {};
    next.servers[i].lost = true;
    for (auto& of_chunk : next.replicas) of_chunk[i] = {};
    ForgiveLosses(&next);
    Add({"loses its disk:", i}, std::move(next));
  }
}

void ChunkModel::Restart(const World& w, int server, bool by_power_cut) {
  World next = w;
  ++(by_power_cut ? next.used.power_cuts : next.used.restarts);
  ++next.servers[server].incarnation;
  for (auto& of_chunk : next.replicas) {
    Replica& r = of_chunk[server];
    if (!r.Held()) continue;
    if (r.state != ReplicaState::kSealed) {
      if (by_power_cut) r.content = r.content.Prefix(r.synced);
      r.known_acked = 0;
      r.readable_from = config_.rules.unread_after_restart != 0 ? 0 : r.version;
    }
    if (config_.rules.durable_mark == 0) r.version = r.generation = 1;
    r.lease = {};
  }
  if (by_power_cut) ForgiveLosses(&next);
  Add({by_power_cut ? "loses power and starts again:" : "restarts:", server}, std::move(next));
}

// Nothing is forgiven: what a damaged replica has acknowledged must not go missing without an error.
void ChunkModel::Damage(const World& w, int server) {
  const int chunk = w.master.record.chunk_count - 1;
  if (w.replicas[chunk][server].state != ReplicaState::kOpen) return;
  World next = w;
  ++next.used.damages;
  Replica& r = next.replicas[chunk][server];
  r.lease = {};
  r.readable_from = 0;
  r.synced = static_cast<uint8_t>(r.content.Length());
  r.state = ReplicaState::kDamaged;
  Add({"finds a bad block:", server}, World(next));
  ++next.servers[server].incarnation;
  r.content = Content();
  r.synced = r.known_acked = 0;
  r.state = ReplicaState::kInDoubt;
  Add({"restarts, and finds its redo file damaged:", server}, std::move(next));
}

void ChunkModel::ForgiveLosses(World* after) const {
  for (int chunk = 0; chunk < kChunks; ++chunk) {
    const ChunkRecord& c = after->master.record.chunks[chunk];
    for (int op = 1; op <= Content::kMaxOperations; ++op) {
      bool left = false;
      for (int i = 0; i < kServers; ++i) {
        const Replica& r = after->replicas[chunk][i];
        if (after->servers[i].lost || !r.Held() || !r.content.Has(op)) continue;
        left |= (!c.sealed && Has(c.members, i)) || IsGood(*after, after->master.record, chunk, i);
      }
      if (!left) after->truth.acked[chunk] &= static_cast<Mask>(~Bit(op));
    }
  }
}

}  // namespace picket::model
