// What a chunkserver does with an order, and what the master does with an answer. Each is one step: a crash
// between persisting and answering is an answer that never arrives.
#include <algorithm>

#include "tests/model/chunk_model.h"

namespace picket::model {
namespace {

// Of the replica about itself; of BEGIN it tells what it was before.
Message AnswerOf(const World& w, Kind kind, const Message& order) {
  const Replica& r = w.replicas[order.chunk][order.server];
  Message out;
  out.kind = kind;
  out.chunk = order.chunk;
  out.server = order.server;
  out.version = order.version;
  out.incarnation = w.servers[order.server].incarnation;
  if (kind != Kind::kAdvanceAnswer && kind != Kind::kBeginAnswer) return out;
  out.content = r.content;
  out.known_acked = r.known_acked;
  out.sealed_generation = r.sealed_generation;
  return out;
}

// In this boot: it would answer the same again.
bool HasAnswered(const World& w, const Message& begin) {
  return std::ranges::any_of(w.network, [&](const Message& m) {
    return m.kind == Kind::kBeginAnswer && m.chunk == begin.chunk && m.server == begin.server &&
           m.version == begin.version && m.incarnation == w.servers[begin.server].incarnation;
  });
}

bool HasPrimary(const World& w, int chunk, uint8_t version) {
  return std::ranges::any_of(w.replicas[chunk], [&](const Replica& r) { return r.lease.version == version; });
}

}  // namespace

void ChunkModel::SetContent(World* w, int chunk, int server, Content content, const char* by) {
  Replica& r = w->replicas[chunk][server];
  for (int op = 1; op <= Content::kMaxOperations; ++op) {
    if (!Has(w->truth.acked[chunk], op) || !r.content.Has(op) || content.Has(op)) continue;
    if (Counts(config_, *w, w->master.record, chunk, server)) {
      Violation("acked-lost: acknowledged operation " + std::to_string(op) + " is removed from " + Name(server) +
                ", which counts, by " + by);
    }
  }
  r.content = content;
  const auto length = static_cast<uint8_t>(content.Length());
  r.known_acked = std::min(r.known_acked, length);
  r.synced = config_.rules.durable_answers != 0 ? length : std::min(r.synced, length);
}

void ChunkModel::Deliver(const World& w, const Message& m) {
  switch (m.kind) {
    case Kind::kAdvanceAnswer:
    case Kind::kSetAnswer:
    case Kind::kBeginAnswer:
    case Kind::kFinishAnswer:
      DeliverToMaster(w, m, Who::kMaster);
      if (w.HasOldMaster()) DeliverToMaster(w, m, Who::kOldMaster);
      return;
    case Kind::kForward:
      return PacketArrives(w, m);
    case Kind::kForwardAnswer:
      return PacketIsAnswered(w, m);
    case Kind::kSealAnswer:
      return;  // the first writer counts them itself
    case Kind::kDelete:
    case Kind::kCopy:
      return DeliverOfLifeCycle(w, m);
    default:
      return DeliverToReplica(w, m);
  }
}

bool ChunkModel::AdmitsOrder(const World& w, const Message& m) const {
  const Server& server = w.servers[m.server];
  return !server.lost && (m.epoch >= server.epoch || config_.rules.epoch_fence == 0);
}

// The fence, but for the epoch: the functions of chunkserver/fence/fence.cc of the same names.
bool ChunkModel::Admits(const World& w, const Message& m) const {
  const Rules& rules = config_.rules;
  const int i = m.server;
  const Replica& r = w.replicas[m.chunk][i];
  const bool clean = rules.unclean == 0 || m.incarnations[i] == w.servers[i].incarnation;
  if (m.kind == Kind::kCreate) return m.version > r.version || rules.create_above_mark == 0;
  const bool revives = m.kind == Kind::kBegin && (r.state == ReplicaState::kDamaged ||
                                                  (r.state == ReplicaState::kInDoubt && rules.revive_complete == 0));
  if (!r.Held() && !revives && !(r.state == ReplicaState::kCreating && m.kind == Kind::kAdvanceSet)) return false;
  switch (m.kind) {
    case Kind::kAdvance:
      if (config_.bounds.isolate_last != 0 && i == config_.bounds.replicas - 1) return false;
      // A mark in between was left by an attempt that died: the master asks again from there.
      return m.from <= r.version && r.version <= m.version && r.generation <= m.generation;
    case Kind::kAdvanceSet:
      if (r.generation > m.generation) return false;
      if (rules.exact_mark != 0) return r.version == m.from || r.version == m.version;
      return m.from <= r.version && r.version <= m.version;
    case Kind::kReconcile:
      return r.version == m.version;
    case Kind::kLease:
      return r.version == m.version && r.generation == m.generation && r.state == ReplicaState::kOpen && clean &&
             r.lease.version != m.version;
    case Kind::kBegin:
      if (rules.begin_from != 0 && r.version < m.from) return false;
      if (r.version == m.version) return r.state == ReplicaState::kRecovering && !HasAnswered(w, m);
      return r.version < m.version && r.generation <= m.generation;
    case Kind::kFinish:
      if (r.generation != m.generation) return false;
      if (rules.finish_once == 0) return rules.recovery_digest != 0 || r.content.Length() >= m.content.Length();
      return r.version == m.version && (r.state == ReplicaState::kRecovering || r.sealed_generation == m.generation);
    case Kind::kSeal:
      return r.version == m.version && r.generation == m.generation && r.state == ReplicaState::kOpen && clean &&
             r.content.Length() == m.position;
    default:
      return false;
  }
}

void ChunkModel::DeliverToReplica(const World& w, const Message& m) {
  const Rules& rules = config_.rules;
  const int i = m.server;
  const bool by_master = m.kind != Kind::kLease && m.kind != Kind::kSeal;
  if (w.servers[i].lost || (by_master && (w.Refused(rules) || !AdmitsOrder(w, m))) || !Admits(w, m)) return;
  World next = w;
  if (by_master) next.servers[i].epoch = std::max(next.servers[i].epoch, m.epoch);
  Replica& r = next.replicas[m.chunk][i];
  const auto length = static_cast<uint8_t>(r.content.Length());
  const bool raises = m.version > r.version;
  switch (m.kind) {
    case Kind::kAdvance:
      if (raises) {
        // A seal that is not committed is provisional: it is open again, and was made of acknowledged bytes.
        if (r.state == ReplicaState::kSealed) r.known_acked = length;
        r.Raise(m.version, m.generation, ReplicaState::kOpen);
      }
      if (rules.durable_answers != 0) r.synced = length;
      next.Send(AnswerOf(next, Kind::kAdvanceAnswer, m));
      return Add({"persisted, answered:", -1, -1, true, m}, std::move(next));
    case Kind::kCreate:
      CheckLastCopy(w, m);
      r.content = Content();
      r.Raise(m.version, m.generation, ReplicaState::kCreating);
      r.known_acked = r.synced = r.readable_from = 0;
      ++r.instance;
      return Add({"created, to be filled:", -1, -1, true, m}, std::move(next));
    case Kind::kAdvanceSet:
      if (raises) {
        if (r.state == ReplicaState::kSealed) r.known_acked = length;
        SetContent(&next, m.chunk, i, m.content, "a reconciliation");
        r.Raise(m.version, m.generation, ReplicaState::kOpen);
      }
      next.Send(AnswerOf(next, Kind::kSetAnswer, m));
      return Add({"made equal, persisted, answered:", -1, -1, true, m}, std::move(next));
    case Kind::kReconcile:
      SetContent(&next, m.chunk, i, m.content, "a reconciliation, late or early");
      next.Send(AnswerOf(next, Kind::kSetAnswer, m));
      return Add({"made equal, answered:", -1, -1, true, m}, std::move(next));
    case Kind::kLease:
      Judge(steps::MayLead(true, HasPrimary(w, m.chunk, m.version)));
      r.lease = {};
      r.lease.version = m.version;
      r.lease.members = m.members;
      r.lease.generation = m.generation;
      r.lease.incarnations = m.incarnations;
      r.readable_from = m.version;
      r.known_acked = length;  // the set is committed: what its members hold counts as acknowledged (D6)
      return Add({"is primary:", -1, -1, true, m}, std::move(next));
    case Kind::kBegin: {
      if (r.state == ReplicaState::kSealed && r.version == m.from) r.known_acked = length;
      Message answer = AnswerOf(next, Kind::kBeginAnswer, m);
      answer.content = answer.content.Prefix(m.position);  // as if it ended there
      answer.known_acked = std::min(answer.known_acked, m.position);
      answer.from = raises ? r.version : m.from;  // the mark before
      if (raises) r.Raise(m.version, m.generation, ReplicaState::kRecovering);
      if (rules.durable_answers != 0) r.synced = length;
      next.Send(answer);
      return Add({"persisted, answered:", -1, -1, true, m}, std::move(next));
    }
    case Kind::kFinish: {
      next.Send(AnswerOf(next, Kind::kFinishAnswer, m));
      if (rules.finish_once != 0 && r.state != ReplicaState::kRecovering) {
        return Add({"was done before, answered:", -1, -1, true, m}, std::move(next));
      }
      Judge(steps::MaySeal({r.version, r.generation}, {m.version, m.generation}));
      if (config_.bounds.overwrite == 0 || rules.recovery_digest != 0) {
        SetContent(&next, m.chunk, i, m.content, "a FINISH");
      }
      r.Raise(r.version, m.generation, ReplicaState::kSealed);
      r.sealed_generation = m.generation;
      return Add({"made equal, sealed, answered:", -1, -1, true, m}, std::move(next));
    }
    case Kind::kSeal: {
      Judge(steps::MaySeal({r.version, r.generation}, {m.version, m.generation}));
      r.Raise(m.version, m.generation, ReplicaState::kSealed);
      r.sealed_generation = m.generation;
      r.synced = r.known_acked = length;
      r.readable_from = m.version;
      Message answer = AnswerOf(next, Kind::kSealAnswer, m);
      answer.content = r.content;
      next.Send(answer);
      return Add({"sealed by its writer:", -1, -1, true, m}, std::move(next));
    }
    default:
      return;
  }
}

void ChunkModel::DeliverToMaster(const World& w, const Message& m, Who who) {
  const int i = m.server;
  const bool of_grant = m.kind == Kind::kAdvanceAnswer || m.kind == Kind::kSetAnswer;
  const bool first = m.kind == Kind::kAdvanceAnswer || m.kind == Kind::kBeginAnswer;
  const Attempt& was = (of_grant ? Of(w, who).grants : Of(w, who).recoveries)[m.chunk];
  // Late answers are matched by attempt, and ignored.
  if (was.to != m.version || was.phase != (first ? Phase::kAsking : Phase::kSetting)) return;
  if (first ? !Has(was.asked, i) || Has(was.answered, i) : !Has(was.answered, i) || Has(was.done, i)) return;
  if (!first && config_.rules.unclean != 0 && was.answers[i].incarnation != m.incarnation) return;
  World next = w;
  Attempt& attempt = (of_grant ? Of(&next, who).grants : Of(&next, who).recoveries)[m.chunk];
  if (first) {
    Answer& answer = attempt.answers[i];
    answer.content = m.content;
    answer.version_before = m.from;
    answer.incarnation = m.incarnation;
    answer.known_acked = m.known_acked;
    answer.sealed_generation = m.sealed_generation;
    attempt.answered |= Bit(i);
  } else {
    attempt.done |= Bit(i);
  }
  Add({who == Who::kMaster ? "the master receives:" : "the old master receives:", -1, -1, true, m}, std::move(next));
}

}  // namespace picket::model
