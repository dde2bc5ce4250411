// The life of a replica after it was written: deletes and copies (docs/protocol/replication.md, "Collecting invalid replicas").
#include <algorithm>
#include <bit>

#include "tests/model/chunk_model.h"

namespace picket::model {
namespace {

Message DeleteOrder(const World& w, const Record& record, int chunk, int server) {
  Message order;
  order.kind = Kind::kDelete;
  order.chunk = static_cast<uint8_t>(chunk);
  order.server = static_cast<uint8_t>(server);
  order.version = w.replicas[chunk][server].version;
  order.instance = w.replicas[chunk][server].instance;
  order.epoch = record.epoch;
  order.losses = w.used.disk_losses;
  return order;
}

}  // namespace

void ChunkModel::DeleteSteps(const World& w, Who who) {
  const Bounds& b = config_.bounds;
  const Master& m = Of(w, who);
  const int chunk = m.record.chunk_count - 1;
  const ChunkRecord& c = m.record.chunks[chunk];
  const Attempt& recovery = m.recoveries[chunk];
  Mask counted = 0;  // and reported to this master
  for (int i = 0; i < b.replicas; ++i) {
    if (Counts(config_, w, m.record, chunk, i) && Has(m.registered, i)) counted |= Bit(i);
  }
  const Mask ordered = m.delete_ordered[chunk];
  const Mask spared = config_.rules.delete_pending != 0 ? counted & static_cast<Mask>(~ordered) : counted;
  for (int i = 0; i < b.replicas; ++i) {
    if (w.servers[i].lost || !w.replicas[chunk][i].Held() || !Has(m.registered, i)) continue;
    const bool takes_part = recovery.phase != Phase::kNone && Has(recovery.answered, i);
    const bool member = !c.sealed && Has(c.members, i);
    const bool stale = !member && !takes_part && !IsGood(w, m.record, chunk, i);
    if (stale && counted != 0 && w.used.deletes < b.stale_deletes) {
      World next = w;
      ++next.used.deletes;
      next.Send(DeleteOrder(w, m.record, chunk, i));
      Add({"the master orders a stale replica deleted:", i}, std::move(next));
    }
    const bool surplus =
        m.record.file == FileState::kClosed && Has(counted, i) && !Has(ordered, i) && std::popcount(spared) > b.goal;
    if (surplus && w.used.deletes < b.surplus_deletes) {
      World next = w;
      ++next.used.deletes;
      Of(&next, who).delete_ordered[chunk] |= Bit(i);
      next.Send(DeleteOrder(w, m.record, chunk, i));
      Add({"the master orders a surplus replica deleted:", i}, std::move(next));
    }
  }
  if (b.file_delete != 0 && who == Who::kMaster) DeleteFile(w, chunk);
}

void ChunkModel::DeleteFile(const World& w, int chunk) {
  const FileState file = w.master.record.file;
  if (file == FileState::kDeleted || file == FileState::kRecovery) return;
  World next = w;
  next.master.record.file = FileState::kDeleted;
  ++next.master.record.generation;
  next.master.grants = next.master.recoveries = {};
  for (int i = 0; i < config_.bounds.replicas; ++i) {
    if (w.servers[i].lost || !w.replicas[chunk][i].Held()) continue;
    next.Send(DeleteOrder(w, w.master.record, chunk, i));
  }
  Add({"the file is deleted, and its replicas ordered to be"}, std::move(next));
}

void ChunkModel::CopySteps(const World& w) {
  const Bounds& b = config_.bounds;
  if (w.used.clones >= b.clones) return;
  const Record& record = w.master.record;
  const int chunk = record.chunk_count - 1;
  const ChunkRecord& c = record.chunks[chunk];
  for (int source = 0; source < b.replicas; ++source) {
    const Replica& from = w.replicas[chunk][source];
    if (!Counts(config_, w, record, chunk, source)) continue;
    if (config_.rules.clone_version != 0 && (!c.sealed || from.version != c.current)) continue;
    for (int target = 0; target < b.replicas; ++target) {
      if (target == source || w.servers[target].lost || Counts(config_, w, record, chunk, target)) continue;
      World next = w;
      ++next.used.clones;
      Message copy;
      copy.kind = Kind::kCopy;
      copy.chunk = static_cast<uint8_t>(chunk);
      copy.server = static_cast<uint8_t>(target);
      copy.version = config_.rules.clone_version != 0 ? c.current : from.version;
      copy.generation = from.generation;
      copy.state = from.state;
      copy.epoch = record.epoch;
      copy.content = from.content;
      next.Send(copy);
      Add({"a copy is read for another server, from:", source, target}, std::move(next));
    }
  }
}

void ChunkModel::DeliverOfLifeCycle(const World& w, const Message& m) {
  const Rules& rules = config_.rules;
  const int i = m.server;
  const Replica& was = w.replicas[m.chunk][i];
  if (!AdmitsOrder(w, m)) return;
  const bool counts = Counts(config_, w, w.master.record, m.chunk, i);
  World next = w;
  next.servers[i].epoch = std::max(next.servers[i].epoch, m.epoch);
  Replica& r = next.replicas[m.chunk][i];
  if (m.kind == Kind::kDelete) {
    if (!was.Held() || (rules.delete_version != 0 && was.version != m.version)) return;
    if (rules.delete_instance != 0 && was.instance != m.instance) return;
    if (was.version > m.version) Violation("deleted: " + Name(i) + " is deleted above the order's version");
    CheckLastCopy(w, m);
    r.content = Content();
    r.Raise(was.version, was.generation, ReplicaState::kTombstone);
    r.known_acked = r.synced = 0;
    return Add({"deleted:", -1, -1, true, m}, std::move(next));
  }
  if (m.version < was.version) return;
  if (was.Held() && was.version == m.version) {
    const bool same = was.state == ReplicaState::kSealed && was.content == m.content;
    if (counts || (same && rules.clone_version != 0)) return;
  }
  r.content = m.content;
  r.Raise(m.version, m.generation, m.state);
  r.sealed_generation = m.generation;
  r.synced = r.known_acked = static_cast<uint8_t>(m.content.Length());
  r.readable_from = m.version;
  ++r.instance;
  Add({"the copy is stored:", -1, -1, true, m}, std::move(next));
}

void ChunkModel::CheckLastCopy(const World& w, const Message& order) {
  const Record& record = w.master.record;
  const int chunk = order.chunk;
  if (record.file == FileState::kDeleted || !Counts(config_, w, record, chunk, order.server)) return;
  for (int i = 0; i < kServers; ++i) {
    if (i != order.server && IsGood(w, record, chunk, i)) return;
  }
  // That a disk would take the others away since the order left, nobody could have known.
  const bool meant = order.kind == Kind::kCreate || w.replicas[chunk][order.server].instance == order.instance;
  if (meant && order.losses != w.used.disk_losses) return;
  Violation("deleted: the last replica that counts, at " + Name(order.server) + ", is deleted");
}

}  // namespace picket::model
