// The two writers, by way of whoever believes to be primary: packets down the chain, acknowledgements, seals.
#include <algorithm>
#include <bit>

#include "tests/model/chunk_model.h"

namespace picket::model {

// The replica's fence: the checks of chunkserver/fence/fence.cc, in their order.
bool ChunkModel::AdmitsPacket(const World& w, const Message& m) const {
  const Rules& rules = config_.rules;
  const Replica& r = w.replicas[m.chunk][m.server];
  if (w.servers[m.server].lost) return false;
  if (!r.Held()) return rules.no_create_by_packet == 0;
  if (r.state != ReplicaState::kOpen) return false;
  if (m.version < r.version && rules.version_fence != 0) return false;
  if (m.version > r.version && rules.no_raise_by_packet != 0) return false;
  if (m.generation < r.generation && rules.generation_fence != 0) return false;
  if (m.generation > r.generation) return false;
  return rules.unclean == 0 || m.incarnations[m.server] == w.servers[m.server].incarnation;
}

// In a packet with a flush, `members` are the hops after its receiver, and `from` is set: all earlier members
// have applied it. In the answer, `from` is set if the last member shows it.
void ChunkModel::PassFlushOn(World* w, Message packet) const {
  packet.server = static_cast<uint8_t>(std::countr_zero(packet.members));
  packet.members &= ~Bit(packet.server);
  packet.from = 1;
  w->Send(packet);
}

// Any member that has the packet may hear of it, at any later time.
void ChunkModel::FlushIsAnswered(const World& w, const Message& m) {
  for (int i = 0; i < config_.bounds.replicas; ++i) {
    const Replica& r = w.replicas[m.chunk][i];
    if (!r.Held() || !r.content.Has(m.operation) || r.known_acked > r.content.PositionOf(m.operation)) continue;
    World next = w;
    next.replicas[m.chunk][i].known_acked = static_cast<uint8_t>(r.content.PositionOf(m.operation) + 1);
    Add({"a member shows what was flushed:", i, -1, true, m}, std::move(next));
  }
}

void ChunkModel::PacketArrives(const World& w, const Message& m) {
  if (!AdmitsPacket(w, m)) return;
  if (m.members != 0 && config_.rules.flush_applies_first == 0) {
    World early = w;
    PassFlushOn(&early, m);
    Add({"forwarded before it is applied:", -1, -1, true, m}, std::move(early));
  }
  World next = w;
  Replica& r = next.replicas[m.chunk][m.server];
  const steps::Marks marks{r.version, r.generation};
  if (!r.Held()) {
    r = {};
    r.Raise(m.version, m.generation, ReplicaState::kOpen);
    if (w.master.record.file == FileState::kDeleted) Violation("created: a late writer creates a deleted chunk again");
  }
  r.version = std::max(r.version, m.version);
  const int length = r.content.Length();
  if (length < m.position || (length > m.position && r.content.At(m.position) != m.operation)) return;
  Judge(steps::MayApply(marks, {m.version, m.generation}));
  if (length == m.position) r.content.Append(m.operation);  // else a repeat: answered again
  r.readable_from = m.version;
  r.known_acked = std::max(r.known_acked, static_cast<uint8_t>(std::min<int>(m.known_acked, r.content.Length())));
  Message answer;
  answer.kind = Kind::kForwardAnswer;
  answer.chunk = m.chunk;
  answer.server = m.server;
  answer.primary = m.primary;
  answer.version = m.version;
  answer.operation = m.operation;
  if (m.members != 0) {
    PassFlushOn(&next, m);
  } else if (m.from != 0) {
    // The last member shows it at once, so from here on it must last as if it were acknowledged.
    r.known_acked = std::max(r.known_acked, static_cast<uint8_t>(m.position + 1));
    if (!Has(w.truth.cut[m.chunk], m.operation)) next.truth.acked[m.chunk] |= Bit(m.operation);
    answer.from = 1;
  }
  next.Send(answer);
  Add({"applied:", -1, -1, true, m}, std::move(next));
}

void ChunkModel::PacketIsAnswered(const World& w, const Message& m) {
  if (m.from != 0) return FlushIsAnswered(w, m);
  const Replica& was = w.replicas[m.chunk][m.primary];
  const int op = m.operation;
  if (was.lease.version != m.version || !was.content.Has(op)) return;
  if (Has(w.truth.acked[m.chunk] | w.truth.cut[m.chunk], op)) return;
  if (Has(was.lease.applied_at[op - 1], m.server)) return;
  World next = w;
  Replica& primary = next.replicas[m.chunk][m.primary];
  Mask& applied_at = primary.lease.applied_at[op - 1];
  applied_at |= Bit(m.server);
  const bool everywhere = (applied_at & primary.lease.members) == primary.lease.members;
  const char* text = "the primary receives:";
  if (everywhere || (config_.rules.ack_every_member == 0 && std::popcount(applied_at) >= 2)) {
    const Mask members = primary.lease.members;
    Judge(steps::MayAcknowledge(true, Count(members), Count(applied_at & members)));
    next.truth.acked[m.chunk] |= Bit(op);
    int known = 0;
    while (known < primary.content.Length() && Has(next.truth.acked[m.chunk], primary.content.At(known))) ++known;
    primary.known_acked = std::max(primary.known_acked, static_cast<uint8_t>(known));
    text = "the primary receives, and acknowledges to the client:";
  }
  Add({text, -1, -1, true, m}, std::move(next));
}

void ChunkModel::WriterSteps(const World& w) {
  const Bounds& b = config_.bounds;
  const int chunk = w.master.record.chunk_count - 1;
  for (int i = 0; i < b.replicas; ++i) {
    const Replica& r = w.replicas[chunk][i];
    // Whoever has a lease for its mark believes to be primary, for however long.
    if (w.servers[i].lost || r.state != ReplicaState::kOpen) continue;
    if (r.lease.version == 0 || r.lease.version != r.version) continue;
    for (int op = 1; op <= b.ops + b.ops2; ++op) Write(w, chunk, i, op);
  }
  if (w.used.seals[chunk] < b.seals) SendSeal(w, chunk);
}

void ChunkModel::Write(const World& w, int chunk, int at, int op) {
  const Bounds& b = config_.bounds;
  const Replica& was = w.replicas[chunk][at];
  const bool first = op <= b.ops;
  const int generation = first ? 1 : w.truth.second_generation;
  if (generation == 0 || Has(w.truth.acked[chunk] | w.truth.cut[chunk], op)) return;
  if (config_.rules.generation_fence != 0 && generation != was.generation) return;
  for (int before = first ? 1 : b.ops + 1; before < op && b.any_order == 0; ++before) {
    if (!was.content.Has(before)) return;
  }
  const bool there = was.content.Has(op);
  if (there ? was.lease.applied_at[op - 1] != 0 : was.content.Length() >= Content::kMaxLength - 1) return;
  World next = w;
  Replica& primary = next.replicas[chunk][at];
  Message packet;
  packet.kind = Kind::kForward;
  packet.chunk = static_cast<uint8_t>(chunk);
  packet.version = primary.lease.version;
  packet.generation = static_cast<uint8_t>(generation);
  packet.primary = static_cast<uint8_t>(at);
  packet.operation = static_cast<uint8_t>(op);
  packet.position = static_cast<uint8_t>(there ? primary.content.PositionOf(op) : primary.content.Length());
  packet.known_acked = primary.known_acked;
  packet.incarnations = primary.lease.incarnations;
  // A version is no secret, as readers learn it: an old writer may have the newest one.
  Judge(steps::MayApply({was.version, was.generation}, {packet.version, packet.generation}));
  if (!there) primary.content.Append(op);
  primary.readable_from = primary.lease.version;
  primary.lease.applied_at[op - 1] = Bit(at);
  if (b.flush != 0) packet.members = primary.lease.members & ~Bit(at);
  if (packet.members != 0) PassFlushOn(&next, packet);
  for (int i = 0; i < kServers && b.flush == 0; ++i) {
    if (i == at || !(Has(primary.lease.members, i) || config_.bounds.stray != 0)) continue;
    packet.server = static_cast<uint8_t>(i);
    next.Send(packet);
  }
  const bool alone = primary.lease.members == Bit(at);
  if (alone) next.truth.acked[chunk] |= Bit(op);
  Add({alone ? "a writer's operation is applied at the primary, and acknowledged"
             : "a writer's operation is applied at the primary",
       at, op},
      std::move(next));
}

// The first writer has everything acknowledged that it sent, and seals under the version that it was granted last.
void ChunkModel::SendSeal(const World& w, int chunk) {
  int acked = 0;
  for (int op = 1; op <= config_.bounds.ops; ++op) {
    if (Has(w.truth.acked[chunk], op)) {
      ++acked;
      continue;
    }
    const auto has = [&](const Replica& r) { return r.content.Has(op); };
    if (std::ranges::any_of(w.replicas[chunk], has)) return;
  }
  const uint8_t version = w.truth.first_writer_version[chunk];
  const auto grant = std::ranges::find_if(w.network, [&](const Message& sent) {
    return sent.kind == Kind::kLease && sent.chunk == chunk && sent.version == version;
  });
  if (acked == 0 || grant == w.network.end()) return;
  World next = w;
  ++next.used.seals[chunk];
  Message seal;
  seal.kind = Kind::kSeal;
  seal.chunk = static_cast<uint8_t>(chunk);
  seal.version = version;
  seal.generation = 1;
  seal.position = static_cast<uint8_t>(acked);
  seal.incarnations = grant->incarnations;
  for (int i = 0; i < kServers; ++i) {
    if (!Has(grant->members, i)) continue;
    seal.server = static_cast<uint8_t>(i);
    next.Send(seal);
  }
  Add({"the first writer sends SEAL", -1, version}, std::move(next));
}

}  // namespace picket::model
