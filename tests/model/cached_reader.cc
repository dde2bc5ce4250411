// A reader that asks the master once and keeps the locations. Later grants do not wait for any lease, so it may read
// from an old primary that still takes packets, or from any other member that was left out.
#include "tests/model/chunk_model.h"

namespace picket::model {

void ChunkModel::ReaderAsks(const World& w) {
  const Record& record = w.master.record;
  if (config_.bounds.cached_reader == 0 || w.reader.version != 0 || record.file == FileState::kDeleted) return;
  const ChunkRecord& c = record.chunks[0];
  World next = w;
  next.reader = {.version = c.current, .acked = w.truth.acked[0]};
  for (int i = 0; i < config_.bounds.replicas; ++i) {
    if (c.sealed ? IsGood(w, record, 0, i) : Has(c.members, i)) next.reader.listed |= Bit(i);
  }
  Add({"a reader caches the locations of version", -1, c.current}, std::move(next));
}

std::string ChunkModel::CheckCachedReader(const World& w) const {
  if (w.reader.version == 0) return {};
  for (int i = 0; i < config_.bounds.replicas; ++i) {
    const Replica& r = w.replicas[0][i];
    if (!Has(w.reader.listed, i) || w.servers[i].lost || !r.Held()) continue;
    // The replica's check, as in FenceRead. It does not look at any lease.
    if (r.readable_from == 0 && (r.state != ReplicaState::kSealed || r.version != w.reader.version)) continue;
    if (w.reader.version < r.readable_from || w.reader.version > r.version) continue;
    if (std::string why = CheckCachedRead(w, i); !why.empty()) return why;
  }
  return {};
}

std::string ChunkModel::CheckCachedRead(const World& w, int server) const {
  const Bounds& b = config_.bounds;
  const Replica& r = w.replicas[0][server];
  // An overwrite lies below the known-acknowledged length, so it is visible as soon as it is applied.
  const bool whole = (r.state == ReplicaState::kSealed && r.version == w.reader.version) || b.overwrite != 0 ||
                     config_.rules.read_acknowledged == 0;
  const Content seen = whole ? r.content : r.content.Prefix(r.known_acked);
  // These faults can lose what was acknowledged without a sync.
  const bool lossy = w.used.power_cuts + w.used.disk_losses > 0;
  for (int op = 1; op <= Content::kMaxOperations; ++op) {
    if (Has(w.truth.cut[0], op)) continue;
    const bool acked = Has(w.truth.acked[0], op);
    const auto failure = [&](const char* invariant, const char* what) {
      return std::string(invariant) + ": " + Name(server) + " " + what + " " + std::to_string(op);
    };
    if (acked && !r.content.Has(op)) {
      if (Has(w.reader.acked, op)) return failure("cached-reads", "serves without the earlier operation");
      if (b.expect_fresh != 0) return failure("cached-stale", "serves without the later operation");
    }
    if (!seen.Has(op) || lossy) continue;
    if (b.overwrite != 0) {
      const bool left_out = !IsGood(w, w.master.record, 0, server);
      if (!acked && left_out && b.expect_acknowledged != 0) return failure("cached-unacknowledged", "shows overwrite");
      continue;
    }
    if (!acked) return failure("cached-reads", "shows the unacknowledged operation");
    for (int i = 0; i < b.replicas; ++i) {
      if (!Counts(config_, w, w.master.record, 0, i)) continue;
      if (w.replicas[0][i].content.PositionOf(op) == seen.PositionOf(op)) continue;
      return failure("cached-reads", "disagrees with a current replica on the position of operation");
    }
  }
  return {};
}

}  // namespace picket::model
