// Lease recovery: a fresh generation, BEGIN, content and length, FINISH, commit (docs/protocol/replication.md, "Lease recovery").
#include <algorithm>

#include "tests/model/chunk_model.h"

namespace picket::model {

void ChunkModel::GoOnWithRecovery(const World& w, Who who) {
  const int chunk = Of(w, who).record.chunk_count - 1;
  const Attempt& recovery = Of(w, who).recoveries[chunk];
  if (recovery.phase == Phase::kAsking && recovery.answered != 0) DecideRecovery(w, who, chunk);
  if (recovery.phase == Phase::kSetting && recovery.done != 0) CommitRecovery(w, who, chunk);
}

void ChunkModel::BeginRecovery(const World& w, Who who) {
  const int chunk = Of(w, who).record.chunk_count - 1;
  const FileState file = Of(w, who).record.file;
  if (file == FileState::kClosed || file == FileState::kDeleted) return;
  if (w.used.recoveries >= config_.bounds.recoveries) return;
  World next = w;
  ++next.used.recoveries;
  Recover(w, std::move(next), who, chunk);
}

// A closed file loses its last operation: a recovery with a limit, which stays until the file is closed again.
void ChunkModel::Truncate(const World& w) {
  const int chunk = w.master.record.chunk_count - 1;
  const Content content = w.master.record.chunks[chunk].content;
  if (w.used.truncations >= config_.bounds.truncations || w.master.record.file != FileState::kClosed) return;
  if (content.Length() < 2) return;
  World next = w;
  ++next.used.truncations;
  next.master.record.keep = static_cast<uint8_t>(content.Length() - 1);
  const Mask last = Bit(content.At(content.Length() - 1));
  next.truth.cut[chunk] |= last;
  next.truth.acked[chunk] &= static_cast<Mask>(~last);
  Recover(w, std::move(next), Who::kMaster, chunk);
}

void ChunkModel::Recover(const World& w, World next, Who who, int chunk) {
  if (!Mint(&next, who, chunk)) return;
  Master& m = Of(&next, who);
  const ChunkRecord& c = m.record.chunks[chunk];
  ++m.record.generation;
  m.record.file = FileState::kRecovery;
  Attempt& recovery = m.recoveries[chunk];
  recovery = {};
  recovery.phase = Phase::kAsking;
  recovery.to = c.minted;
  recovery.from = c.current;
  recovery.generation = m.record.generation;
  if (config_.rules.begin_from == 0) {
    recovery.asked = static_cast<Mask>(Bit(config_.bounds.replicas) - 1);
  } else {
    recovery.asked = c.sealed ? Participants(w, Of(w, who), chunk) : c.members;
  }
  Message begin;
  begin.kind = Kind::kBegin;
  begin.chunk = static_cast<uint8_t>(chunk);
  begin.from = recovery.from;
  begin.version = recovery.to;
  begin.generation = recovery.generation;
  begin.epoch = m.record.epoch;
  begin.position = m.record.keep;
  for (int i = 0; i < kServers; ++i) {
    if (!Has(recovery.asked, i)) continue;
    begin.server = static_cast<uint8_t>(i);
    next.Send(begin);
  }
  Add({"the master begins a recovery and sends BEGIN", -1, recovery.to}, std::move(next));
}

// Of those that answered, who may be a source of content.
Mask ChunkModel::ValidIn(const Attempt& recovery, const ChunkRecord& c) const {
  if (config_.rules.membership != 0 && config_.rules.recovery_members_only != 0) {
    return recovery.answered & (c.sealed ? recovery.asked : c.members);
  }
  // By comparison of versions: the highest mark wins.
  uint8_t highest = 0;
  for (int i = 0; i < kServers; ++i) {
    if (Has(recovery.answered, i)) highest = std::max(highest, recovery.answers[i].version_before);
  }
  Mask out = 0;
  for (int i = 0; i < kServers; ++i) {
    if (Has(recovery.answered, i) && recovery.answers[i].version_before == highest) out |= Bit(i);
  }
  return out;
}

void ChunkModel::DecideRecovery(const World& w, Who who, int chunk) {
  const Master& m = Of(w, who);
  const Rules& rules = config_.rules;
  const Attempt& recovery = m.recoveries[chunk];
  const ChunkRecord& c = m.record.chunks[chunk];
  const Mask valid = ValidIn(recovery, c);
  const Mask sources = Sources(w, m, chunk, recovery, valid);
  if (sources == 0) return;

  int newest = -1;
  Mask sealed = 0;
  for (int i = 0; i < kServers; ++i) {
    if (!Has(rules.seal_membership != 0 ? sources : recovery.answered, i)) continue;
    const Answer& a = recovery.answers[i];
    if (a.sealed_generation == 0) continue;
    sealed |= Bit(i);
    if (newest >= 0 && rules.newest_seal == 0 && a.content != recovery.answers[newest].content) {
      return;  // "sealed replicas must agree": never ends
    }
    if (newest < 0 || a.sealed_generation > recovery.answers[newest].sealed_generation) newest = i;
  }
  std::vector<Content> targets;
  if (newest >= 0) {
    targets.push_back(recovery.answers[newest].content);
  } else {
    targets = CommonContents(recovery, sources);
  }
  for (const Content target : targets) {
    World next = w;
    CheckFloor(std::min(c.floor, m.record.keep), recovery, valid, target);
    Attempt& attempt = Of(&next, who).recoveries[chunk];
    attempt.target = target;
    attempt.phase = Phase::kSetting;
    attempt.done = 0;
    Message finish;
    finish.kind = Kind::kFinish;
    finish.chunk = static_cast<uint8_t>(chunk);
    finish.version = attempt.to;
    finish.generation = attempt.generation;
    finish.epoch = m.record.epoch;
    finish.content = target;
    for (int i = 0; i < kServers; ++i) {
      // Also to members that have not answered yet: they are finished when they do (D8).
      const bool made_equal = rules.recovery_digest != 0 && Has(recovery.asked, i) &&
                              (rules.membership == 0 || c.sealed || Has(c.members, i));
      if (!Has(sources | sealed, i) && !made_equal) continue;
      finish.server = static_cast<uint8_t>(i);
      next.Send(finish);
    }
    Add({"the master decides what the chunk contains and sends FINISH", -1, attempt.to}, std::move(next));
  }
}

void ChunkModel::CommitRecovery(const World& w, Who who, int chunk) {
  if (!MayCommit(who)) return;
  const Attempt recovery = Of(w, who).recoveries[chunk];
  const Record& record = Of(w, who).record;
  if (recovery.generation != record.generation || record.file != FileState::kRecovery) return;
  if (config_.rules.commit_condition != 0 && recovery.to != record.chunks[chunk].minted) return;
  const ChunkRecord& was = record.chunks[chunk];
  Judge(steps::MayCommit(was.current, recovery.to, recovery.to <= was.minted, Count(recovery.done),
                         Count(RaisedTo(w, chunk, recovery.to))));
  World next = w;
  Master& m = Of(&next, who);
  ChunkRecord& c = m.record.chunks[chunk];
  c.current = recovery.to;
  c.members = 0;
  c.sealed = true;
  c.content = recovery.target;
  c.floor = static_cast<uint8_t>(recovery.target.Length());
  if (config_.bounds.restore != 0) ++m.record.revision;
  m.record.file = FileState::kClosed;
  m.record.keep = Content::kMaxLength;
  m.recoveries[chunk] = {};
  // Readers see all of a sealed chunk.
  for (int op = 1; op <= Content::kMaxOperations; ++op) {
    if (recovery.target.Has(op)) next.truth.acked[chunk] |= Bit(op);
  }
  if (config_.bounds.overwrite != 0 && config_.rules.recovery_digest == 0) {
    // Length only: whoever finished is taken for equal.
    for (int i = 0; i < kServers; ++i) {
      for (int j = 0; j < i; ++j) {
        const Replica& a = w.replicas[chunk][i];
        const Replica& b = w.replicas[chunk][j];
        if (Has(recovery.done, i) && Has(recovery.done, j) && a.version == c.current && b.version == c.current &&
            a.content != b.content) {
          Violation("seal-digest: a recovery sealed different contents");
        }
      }
    }
  }
  for (int claim = 0; claim <= config_.bounds.claim; ++claim) {
    World closed = next;
    Record& after = Of(&closed, who).record;
    if (claim != 0) {
      if (config_.rules.claimant_generation != 0) ++after.generation;
      after.file = FileState::kSecondWriter;
      closed.truth.second_generation = after.generation;
    }
    Add({claim != 0 ? "the master commits the recovery and opens the claimant's session"
                    : "the master commits the recovery; the file is closed",
         -1, recovery.to},
        std::move(closed));
  }
}

}  // namespace picket::model
