// What must hold at every step, whichever it is.
#include <algorithm>

#include "tests/model/chunk_model.h"

namespace picket::model {

std::string Action::ToString() const {
  std::string out = text;
  if (server >= 0) out += " " + Name(server);
  if (number >= 0) out += " (" + std::to_string(number) + ")";
  if (has_message) out += " " + message.ToString();
  return out;
}

void ChunkModel::Successors(const World& w, std::vector<Step>* out) {
  out_ = out;
  for (const Message& message : w.network) Deliver(w, message);
  WriterSteps(w);
  MasterFaults(w);
  ServerFaults(w);
  // An operator decides; until then this master does nothing.
  if (w.Refused(config_.rules)) return;
  for (const Who who : {Who::kMaster, Who::kOldMaster}) {
    if (who == Who::kOldMaster && !w.HasOldMaster()) continue;
    BeginGrant(w, who);
    GoOnWithGrant(w, who);
    BeginRecovery(w, who);
    GoOnWithRecovery(w, who);
    DeleteSteps(w, who);
  }
  ReaderAsks(w);
  CopySteps(w);
  FileSteps(w);
  Truncate(w);
}

std::string ChunkModel::Check(const World& before, const Step& step) const {
  const World& after = step.next;
  if (!step.violation.empty()) return step.violation;
  const Record& old_record = before.master.record;
  const Record& record = after.master.record;
  const bool restored = before.used.restores != after.used.restores;
  for (int chunk = 0; chunk < old_record.chunk_count; ++chunk) {
    const uint8_t minted = record.chunks[chunk].minted;
    if (minted < old_record.chunks[chunk].minted && !restored && config_.rules.durable_mint != 0) {
      return "version-reuse: the highest minted version goes back";
    }
    for (int i = 0; i < config_.bounds.replicas; ++i) {
      const Replica& was = before.replicas[chunk][i];
      const Replica& is = after.replicas[chunk][i];
      if (after.servers[i].lost || (is.version == was.version && is.generation == was.generation)) continue;
      const steps::Verdict verdict = steps::MayRaise({was.version, was.generation}, {is.version, is.generation},
                                                     is.version <= after.truth.highest_minted[chunk]);
      if (!verdict) return std::string(verdict.invariant) + ", of " + Name(i) + ": " + verdict.why;
    }
  }
  if (after.Refused(config_.rules)) return {};
  for (int chunk = 0; chunk < record.chunk_count; ++chunk) {
    if (record.file == FileState::kClosed && !record.chunks[chunk].sealed) {
      return "open-chunk: a closed file has an open chunk";
    }
    if (std::string why = CheckCounted(after, chunk); !why.empty()) return why;
    if (chunk >= old_record.chunk_count || restored) continue;
    if (std::string why = CheckNoneCeased(before, after, chunk); !why.empty()) return why;
  }
  if (std::string why = CheckCachedReader(after); !why.empty()) return why;
  return CheckReaders(after);
}

std::string ChunkModel::CheckCounted(const World& w, int chunk) const {
  const Record& record = w.master.record;
  const ChunkRecord& c = record.chunks[chunk];
  if (record.file == FileState::kDeleted) return {};
  for (int op = 1; op <= Content::kMaxOperations && c.sealed; ++op) {
    if (!Has(w.truth.acked[chunk], op) || c.content.Has(op)) continue;
    return "acked-lost: the chunk is sealed without acknowledged operation " + std::to_string(op);
  }
  for (int i = 0; i < config_.bounds.replicas; ++i) {
    if (!Counts(config_, w, record, chunk, i)) continue;
    const Replica& r = w.replicas[chunk][i];
    for (int op = 1; op <= Content::kMaxOperations; ++op) {
      if (config_.bounds.tolerate_lacking == 0 && Has(w.truth.acked[chunk], op) && !r.content.Has(op)) {
        return "acked-lost: " + Name(i) + " counts, and lacks acknowledged operation " + std::to_string(op);
      }
    }
    for (int j = 0; j < i && c.sealed; ++j) {
      const Replica& other = w.replicas[chunk][j];
      if (r.state != ReplicaState::kSealed || other.state != ReplicaState::kSealed || r.content == other.content)
        continue;
      if (Counts(config_, w, record, chunk, j)) return "seal-digest: two sealed replicas that count differ";
    }
  }
  return {};
}

std::string ChunkModel::CheckNoneCeased(const World& before, const World& after, int chunk) const {
  const Record& old_record = before.master.record;
  const Record& record = after.master.record;
  const ChunkRecord& was = old_record.chunks[chunk];
  const ChunkRecord& is = record.chunks[chunk];
  const bool fault = before.used.power_cuts != after.used.power_cuts || before.used.restarts != after.used.restarts ||
                     before.used.disk_losses != after.used.disk_losses || before.used.damages != after.used.damages;
  const bool committed = is.current != was.current || record.file != old_record.file || is.members != was.members ||
                         is.sealed != was.sealed;
  if (config_.bounds.tolerate_stale != 0 || fault || committed) return {};
  for (int i = 0; i < config_.bounds.replicas; ++i) {
    if (!Counts(config_, before, old_record, chunk, i) || Counts(config_, after, record, chunk, i)) continue;
    // By an order that was given when it did not count, or was one too many.
    const ReplicaState state = after.replicas[chunk][i].state;
    if (state == ReplicaState::kTombstone || state == ReplicaState::kCreating || IsBetween(after, record, chunk, i))
      continue;
    return "stale: " + Name(i) + " ceases to count without a commit";
  }
  return {};
}

std::string ChunkModel::CheckReaders(const World& w) const {
  const Record& record = w.master.record;
  if (config_.bounds.reads == 0 || record.file == FileState::kDeleted) return {};
  const Rules& rules = config_.rules;
  const bool faults = w.used.power_cuts + w.used.restarts + w.used.disk_losses + w.used.restores > 0;
  for (int chunk = 0; chunk < record.chunk_count; ++chunk) {
    const ChunkRecord& c = record.chunks[chunk];
    bool anybody = false;
    for (int i = 0; i < config_.bounds.replicas; ++i) {
      const Replica& r = w.replicas[chunk][i];
      // A seal under a later mark than the reader's may never be committed.
      const bool whole = r.state == ReplicaState::kSealed && r.version == c.current;
      if (w.servers[i].lost || !r.Held() || (r.readable_from == 0 && !whole)) continue;
      // A reader has just asked the master, and goes where it was sent.
      const bool listed = c.sealed ? IsGood(w, record, chunk, i) : Has(c.members, i);
      const bool served =
          rules.readable_from != 0 ? r.readable_from <= c.current && c.current <= r.version : r.version == c.current;
      if (!listed || !served) continue;
      anybody = true;
      const Content seen = whole || rules.read_acknowledged == 0 ? r.content : r.content.Prefix(r.known_acked);
      for (int op = 1; op <= Content::kMaxOperations; ++op) {
        const bool acked = Has(w.truth.acked[chunk], op);
        const bool cut = Has(w.truth.cut[chunk], op);
        if (acked && !r.content.Has(op)) {
          return "reads: " + Name(i) + " serves, and lacks acknowledged operation " + std::to_string(op);
        }
        if (seen.Has(op) && !acked && !cut && !faults) {
          return "reads: " + Name(i) + " shows operation " + std::to_string(op) + ", which is not acknowledged";
        }
      }
    }
    // Readers wait for a truncation.
    const bool truncated = record.keep != Content::kMaxLength;
    if (config_.bounds.reads > 1 && !anybody && !faults && !truncated) return "reads: nobody serves";
  }
  return {};
}

}  // namespace picket::model
