// Grants: mint, ask, make equal under a version of its own, commit, lease (docs/protocol/replication.md, "Pipeline recovery").
#include <algorithm>
#include <bit>

#include "tests/model/chunk_model.h"

namespace picket::model {
namespace {

bool HasWriter(FileState file) { return file == FileState::kFirstWriter || file == FileState::kSecondWriter; }

// The attempt is the only valid one still: nothing was minted since, and the same writer has the file.
bool IsNewest(const Record& record, int chunk, const Attempt& grant) {
  return grant.to == record.chunks[chunk].minted && grant.generation == record.generation && HasWriter(record.file) &&
         (!record.chunks[chunk].sealed || grant.reopens);
}

}  // namespace

bool ChunkModel::Mint(World* w, Who who, int chunk) {
  if (!MayCommit(who)) return false;
  Record& record = Of(w, who).record;
  ChunkRecord& c = record.chunks[chunk];
  int version = c.minted + 1;
  int counter = version - config_.bounds.outsider;
  if (config_.bounds.epoch_versions != 0) {
    version = std::max(version, record.epoch * 8);
    counter = version - record.epoch * 8;
  }
  if (counter > config_.bounds.mints) return false;
  uint8_t& highest = w->truth.highest_minted[chunk];
  Judge(steps::MayMint(version <= highest));
  c.minted = static_cast<uint8_t>(version);
  highest = std::max(highest, c.minted);
  if (config_.bounds.restore != 0) ++record.revision;
  return true;
}

Mask ChunkModel::Participants(const World& w, const Master& m, int chunk) const {
  const ChunkRecord& c = m.record.chunks[chunk];
  if (!c.sealed && config_.rules.membership != 0 && config_.rules.grant_members_only != 0) return c.members;
  Mask out = 0;
  for (int i = 0; i < config_.bounds.replicas; ++i) {
    if (config_.rules.delete_pending != 0 && Has(m.delete_ordered[chunk], i)) continue;
    if (c.sealed && !Has(m.registered, i)) continue;
    if (!c.sealed || IsGood(w, m.record, chunk, i)) out |= Bit(i);
  }
  return out;
}

bool ChunkModel::IsGood(const World& w, const Record& record, int chunk, int server) const {
  return Counts(config_, w, record, chunk, server) || IsBetween(w, record, chunk, server);
}

Mask ChunkModel::Sources(const World& w, const Master& m, int chunk, const Attempt& attempt, Mask among) const {
  const ChunkRecord& c = m.record.chunks[chunk];
  // What was sealed tells a good replica by its content, whatever boot of its server.
  if (config_.rules.unclean == 0 || c.sealed) return among;
  Mask clean = 0;
  for (int i = 0; i < kServers; ++i) {
    if (Has(among, i) && attempt.answers[i].incarnation == c.incarnations[i]) clean |= Bit(i);
  }
  if (clean != 0) return clean;
  int longest = -1;
  for (int i = 0; i < kServers; ++i) {
    if (Has(c.members, i) && !w.servers[i].lost && !Has(attempt.answered, i)) return 0;
    if (!Has(among, i)) continue;
    if (longest < 0 || attempt.answers[i].content.Length() > attempt.answers[longest].content.Length()) longest = i;
  }
  return longest < 0 ? Mask{0} : Bit(longest);
}

std::vector<Content> ChunkModel::CommonContents(const Attempt& attempt, Mask sources) const {
  std::vector<Content> out;
  int shortest = -1;
  const auto applied = [&](int i) {
    const Answer& a = attempt.answers[i];
    return config_.rules.applied_prefix != 0 ? a.content.Length() : int{a.known_acked};
  };
  for (int i = 0; i < kServers; ++i) {
    if (!Has(sources, i)) continue;
    if (config_.bounds.overwrite != 0) out.push_back(attempt.answers[i].content);
    if (shortest < 0 || applied(i) < applied(shortest)) shortest = i;
  }
  // Of contents that differ without differing in length, any will do.
  if (config_.bounds.overwrite == 0) out.push_back(attempt.answers[shortest].content.Prefix(applied(shortest)));
  return out;
}

void ChunkModel::CheckFloor(int sealed, const Attempt& attempt, Mask among, Content target) {
  if (target.Length() < sealed) Violation("integrity: less is left than was sealed; the chunk is stopped");
  for (int i = 0; i < kServers; ++i) {
    if (!Has(among, i) || attempt.answers[i].known_acked <= target.Length()) continue;
    Violation("integrity: less is left than " + Name(i) + " knows to be acknowledged; the chunk is stopped");
  }
}

void ChunkModel::BeginGrant(const World& w, Who who) {
  const Master& m = Of(w, who);
  const int chunk = m.record.chunk_count - 1;
  const ChunkRecord& c = m.record.chunks[chunk];
  if (!HasWriter(m.record.file) || (c.sealed && m.record.file != FileState::kSecondWriter)) return;
  World next = w;
  if (!Mint(&next, who, chunk)) return;
  Attempt& grant = Of(&next, who).grants[chunk];
  grant = {};
  grant.phase = Phase::kAsking;
  grant.to = Of(next, who).record.chunks[chunk].minted;
  grant.from = c.current;
  grant.generation = m.record.generation;
  grant.reopens = c.sealed;
  grant.asked = Participants(w, m, chunk);
  Message advance;
  advance.kind = Kind::kAdvance;
  advance.chunk = static_cast<uint8_t>(chunk);
  advance.from = grant.from;
  advance.version = grant.to;
  advance.generation = grant.generation;
  advance.epoch = m.record.epoch;
  for (int i = 0; i < kServers; ++i) {
    if (!Has(grant.asked, i)) continue;
    advance.server = static_cast<uint8_t>(i);
    next.Send(advance);
  }
  Add({"the master mints a version and sends ADVANCE", -1, grant.to}, std::move(next));
}

void ChunkModel::GoOnWithGrant(const World& w, Who who) {
  const int chunk = Of(w, who).record.chunk_count - 1;
  const Attempt& grant = Of(w, who).grants[chunk];
  if (grant.phase == Phase::kAsking && grant.answered != 0) DecideGrant(w, who, chunk);
  if (grant.phase == Phase::kAsking && grant.answered == 0 && w.used.damages > 0) ReviveForGrant(w, who, chunk);
  if (grant.phase == Phase::kSetting && (grant.done & grant.answered) == grant.answered) CommitGrant(w, who, chunk);
}

// The attempt ends with a BEGIN under its version, after which damaged replicas answer the next one.
void ChunkModel::ReviveForGrant(const World& w, Who who, int chunk) {
  const Attempt& grant = Of(w, who).grants[chunk];
  World next = w;
  Of(&next, who).grants[chunk] = {};
  Message begin;
  begin.kind = Kind::kBegin;
  begin.chunk = static_cast<uint8_t>(chunk);
  begin.from = grant.from;
  begin.version = grant.to;
  begin.generation = grant.generation;
  begin.epoch = Of(w, who).record.epoch;
  begin.position = Content::kMaxLength;
  for (int i = 0; i < kServers; ++i) {
    if (!Has(grant.asked, i)) continue;
    if (w.replicas[chunk][i].Held()) return;
    begin.server = static_cast<uint8_t>(i);
    next.Send(begin);
  }
  Add({"the master revives the damaged replicas", -1, grant.to}, std::move(next));
}

void ChunkModel::DecideGrant(const World& w, Who who, int chunk) {
  const Master& m = Of(w, who);
  const Attempt& grant = m.grants[chunk];
  const Bounds& b = config_.bounds;
  if (config_.rules.step_condition != 0 && !IsNewest(m.record, chunk, grant)) return;
  const Mask sources = Sources(w, m, chunk, grant, grant.answered);
  if (sources == 0) return;
  bool equal = (grant.answered & ~sources) == 0;
  const Answer& first = grant.answers[std::countr_zero(sources)];
  for (int i = 0; i < kServers; ++i) equal &= !Has(grant.answered, i) || grant.answers[i].content == first.content;

  const int missing = b.min_write - std::popcount(grant.answered);
  if (missing <= 0) {
    if (equal) return CommitGrant(w, who, chunk);
    for (const Content target : CommonContents(grant, sources)) MakeEqual(w, who, chunk, target, 0);
    return;
  }
  // The source is made final first, and nobody is created if it does not answer.
  if (missing > 1 || w.used.joiners >= b.joiners || w.servers[std::countr_zero(sources)].lost) return;
  for (int joiner = 0; joiner < b.replicas; ++joiner) {
    if (w.servers[joiner].lost || Has(grant.asked, joiner)) continue;
    // What an unsealed chunk has the master knows: its members. Of a sealed one the servers tell it.
    const bool unknown = m.record.chunks[chunk].sealed && !Has(m.registered, joiner);
    if (config_.rules.joiner_spares_good != 0 && (unknown || IsGood(w, m.record, chunk, joiner))) continue;
    for (const Content target : CommonContents(grant, sources)) MakeEqual(w, who, chunk, target, Bit(joiner));
  }
}

void ChunkModel::MakeEqual(const World& w, Who who, int chunk, Content target, Mask joiner) {
  const Rules& rules = config_.rules;
  World next = w;
  Attempt& grant = Of(&next, who).grants[chunk];
  const uint8_t decided_at = grant.to;
  Message set;
  set.chunk = static_cast<uint8_t>(chunk);
  set.epoch = Of(w, who).record.epoch;
  set.generation = grant.generation;
  set.content = target;
  if (rules.reconcile_version != 0) {
    if (!Mint(&next, who, chunk)) return;
    grant.to = Of(next, who).record.chunks[chunk].minted;
    set.kind = Kind::kAdvanceSet;
    set.from = rules.exact_mark != 0 ? decided_at : grant.from;
  } else {
    set.kind = Kind::kReconcile;
  }
  CheckFloor(Of(w, who).record.chunks[chunk].floor, grant, grant.answered, target);
  grant.phase = Phase::kSetting;
  grant.done = 0;
  grant.answered |= joiner;
  set.version = grant.to;
  for (int i = 0; i < kServers; ++i) {
    if (!Has(grant.answered, i)) continue;
    set.server = static_cast<uint8_t>(i);
    if (Has(joiner, i)) {
      if (IsGood(w, Of(w, who).record, chunk, i)) {
        Violation("deleted: a joiner takes the place of a good replica, at " + Name(i));
      }
      ++next.used.joiners;
      grant.answers[i] = {};
      grant.answers[i].incarnation = w.servers[i].incarnation;
      Message create = set;
      create.kind = Kind::kCreate;
      create.version = decided_at;
      create.from = 0;
      create.content = Content();
      create.losses = w.used.disk_losses;
      next.Send(create);
    }
    grant.answers[i].content = target;
    next.Send(set);
  }
  Add({joiner != 0 ? "the master has the replicas made equal, with a joiner:"
                   : "the master finds different contents and has them made equal",
       joiner != 0 ? std::countr_zero(joiner) : -1, grant.to},
      std::move(next));
}

// Who has said that it has the mark.
Mask ChunkModel::RaisedTo(const World& w, int chunk, uint8_t version) {
  Mask out = 0;
  for (const Message& m : w.network) {
    const bool answer = m.kind == Kind::kAdvanceAnswer || m.kind == Kind::kSetAnswer || m.kind == Kind::kBeginAnswer;
    if (answer && m.chunk == chunk && m.version == version) out |= Bit(m.server);
  }
  return out;
}

void ChunkModel::CommitGrant(const World& w, Who who, int chunk) {
  if (!MayCommit(who)) return;
  const Attempt grant = Of(w, who).grants[chunk];
  const Record& record = Of(w, who).record;
  if (record.file == FileState::kDeleted) return;
  if (config_.rules.commit_condition != 0 && !IsNewest(record, chunk, grant)) return;
  const ChunkRecord& was = record.chunks[chunk];
  Judge(steps::MayCommit(was.current, grant.to, grant.to <= was.minted, Count(grant.answered),
                         Count(RaisedTo(w, chunk, grant.to))));
  World next = w;
  Master& m = Of(&next, who);
  ChunkRecord& c = m.record.chunks[chunk];
  // By default an old primary that was left out keeps its lease, and goes on taking packets.
  if (config_.bounds.lease_wait != 0) {
    for (Replica& r : next.replicas[chunk]) r.lease = {};
    std::erase_if(next.network, [&](const Message& sent) { return sent.kind == Kind::kLease && sent.chunk == chunk; });
  }
  c.current = grant.to;
  c.members = grant.answered;
  c.sealed = false;
  c.content = Content();
  Message lease;
  lease.kind = Kind::kLease;
  lease.chunk = static_cast<uint8_t>(chunk);
  lease.version = grant.to;
  lease.generation = grant.generation;
  lease.members = grant.answered;
  for (int i = 0; i < kServers; ++i) {
    if (!Has(grant.answered, i)) continue;
    c.incarnations[i] = grant.answers[i].incarnation;
    lease.incarnations[i] = grant.answers[i].incarnation;
  }
  // The writer goes on from here: all that the members have counts as acknowledged (D6).
  const Content content = grant.answers[std::countr_zero(grant.answered)].content;
  for (int op = 1; op <= Content::kMaxOperations; ++op) {
    if (content.Has(op)) next.truth.acked[chunk] |= Bit(op);
  }
  if (record.file == FileState::kFirstWriter) next.truth.first_writer_version[chunk] = grant.to;
  if (config_.bounds.restore != 0) ++m.record.revision;
  m.grants[chunk] = {};
  for (int primary = 0; primary < kServers; ++primary) {
    if (!Has(grant.answered, primary)) continue;
    World granted = next;
    for (int i = 0; i < kServers; ++i) {
      if (i != primary && (config_.rules.one_primary != 0 || !Has(grant.answered, i))) continue;
      lease.server = static_cast<uint8_t>(i);
      granted.Send(lease);
    }
    Add({"the master commits the grant; primary:", primary, grant.to}, std::move(granted));
  }
}

}  // namespace picket::model
