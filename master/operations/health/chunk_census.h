// How many chunks are how, for the figures: a walk over all records in bounded steps, begun when somebody asks and the
// last count is old. It takes a fifth of the executor's time at most, and then rests four times as long as it took,
// or much longer if nothing has changed. Runs on the master's executor.
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/servers/report_progress.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/safe_mode.h"
#include "master/operations/health/health_view.h"
#include "master/upkeep/coding/data_changes.h"

namespace picket {

struct ChunkTotals {
  uint64_t total = 0;  // without garbage and fragments
  uint64_t under_goal = 0;
  uint64_t missing = 0;
  uint64_t misplaced = 0;  // see ChunkFinding
  uint64_t garbage = 0;
  uint64_t ahead = 0;  // replicas that this history did not make (D14)
  proto::CodingProgress coding;

  void Add(const ChunkFinding& chunk) {
    ++total;
    if (chunk.misplaced()) ++misplaced;
    if (chunk.lacking() > 0) ++under_goal;
    if (chunk.missing()) ++missing;
    ahead += chunk.ahead;
  }
};

class ChunkCensus {
 public:
  // A file's chunk that survives the fewest losses.
  struct Endangered {
    InodeId inode;
    ChunkId chunk;
    proto::Health::State state = proto::Health::UNDER_GOAL;
    uint32_t replicas = 0;
    uint32_t goal = 0;
    bool coded = false;  // then these two count fragments
    size_t margin = 0;   // the fewest losses that make it unreadable
  };
  // Of one level of failure domains.
  struct Level {
    uint32_t margin = 0;     // the least of any chunk
    uint64_t chunks = 0;     // that have this margin; 0 only if there is no chunk
    uint64_t misplaced = 0;  // at this level
  };
  struct Counts : ChunkTotals {
    std::array<Level, kMarginLevels.size()> levels{};
    size_t dead_servers = 0;  // when the count began
    size_t servers = 0;       // ServersFingerprint at that time
    size_t fingerprint = 0;
    uint64_t unreadable = 0;
    size_t highest_unmet_goal = 0;  // of the chunks that lack replicas or fragments
    uint64_t open_under_goal = 0;   // the unsealed ones among them, which are in no queue of the repair
    uint64_t due_conversions = 0;   // nothing but the converter holds them up
    uint64_t undeleted = 0;         // garbage chunks that live servers still have
    ChunkId first_undeleted;
    uint64_t written_off = 0;                      // see HealthView::IsWrittenOff
    std::array<uint64_t, kHealthStates> chunks{};  // by proto::Health::State
    uint64_t above_goal = 0;
    uint64_t in_one_rack = 0;
    uint64_t lacking_fragments = 0;
    uint64_t on_last_copy = 0;         // they have lost replicas or fragments, and the next loss makes them unreadable
    uint64_t awaiting_adoption = 0;    // of the missing chunks
    uint64_t blocked_conversions = 0;  // the cluster is too small for their policy
    std::string coding_lack;           // for one of them
    std::vector<Endangered> endangered;  // the worst first, at most kMaxEndangered
    Mono begun;
    Mono ended;
  };

  ChunkCensus(Env& env, const DataChanges& changes, const ChunkTable& chunks, const ServerTable& servers,
              const SafeMode& safe_mode, const HealthView& health)
      : env_(env),
        changes_(changes),
        chunks_(chunks),
        safe_mode_(safe_mode),
        health_(health),
        reports_(env, servers),
        ended_(env) {}

  // The last whole count; the very first one is waited for, as long as `patience`. Nothing: it takes longer, or the
  // disk fails.
  Task<std::optional<Counts>> Ask(Nanos patience);
  // The same, but it also waits for a later count, until that has run for `patience`.
  Task<std::optional<Counts>> AskFresh(Nanos patience);
  // AskFresh, but where counting is cheap, it waits for a count that has every change from before this call.
  Task<> CatchUp(Nanos patience);
  // Since the last count began. REQUIRES: last().
  bool AnythingHasChanged() const { return last_->fingerprint != Fingerprint(); }
  bool ServersHaveChanged() const { return last_->servers != ServersFingerprint(); }
  // A count of its own, at full speed, which does not replace the last one. Nothing: it has not ended by `until`.
  Task<Result<std::optional<Counts>>> CountNow(Mono until) { return Walk(until); }
  // A count of its own if one can be expected within `patience`, and otherwise Ask.
  Task<Result<std::optional<Counts>>> AskCurrent(Nanos patience);
  // Begins a count if nobody has asked for a long time, so that the last one is never very old. To be called regularly.
  void KeepRecent();
  const std::optional<Counts>& last() const { return last_; }
  // Why there is no recent count; empty if there is one.
  std::string Problem() const;

  static constexpr Nanos kRecent = 1min;  // KeepRecent waits so long, at least,
  static constexpr int kIdleRests = 10;   // or so many times as long as the last walk took
  static constexpr size_t kMaxEndangered = 50;
  static constexpr size_t kStep = 256;  // chunks looked at between two turns
  static constexpr Nanos kFresh = 5s;   // a count is given out that long, at least
  static constexpr Nanos kReportPause = 200ms;
  static constexpr int kRests = 4;             // times as long as a step, or a walk, took
  static constexpr int kUnchangedRests = 100;  // the same, while nothing changes

 private:
  static Task<> Run(ChunkCensus* self);
  // Without a deadline it rests between its steps.
  Task<Result<std::optional<Counts>>> Walk(std::optional<Mono> until);
  // Between two steps of a walk. False: its time is up.
  Task<bool> Pause(Mono step_begun, std::optional<Mono> until);
  Counts NewCounts() const;
  void BeginIfRested();
  // Differs whenever a file, a chunk, a replica or the state of a server has changed.
  size_t Fingerprint() const;
  // Differs when a server has died, come back or been decommissioned.
  size_t ServersFingerprint() const;
  Nanos IdlePause() const { return std::max(kRecent, kIdleRests * took_); }

  Env& env_;
  const DataChanges& changes_;
  const ChunkTable& chunks_;
  const SafeMode& safe_mode_;
  const HealthView& health_;
  ReportProgress reports_;
  std::optional<Counts> last_;
  Mono next_;               // no walk begins before
  Mono begun_;              // the latest walk
  size_t fingerprint_ = 0;  // at that time
  Mono confirmed_;          // when the fingerprint last showed that the count still holds
  Nanos took_{};            // the last walk that ended
  std::string failure_;     // of that walk
  bool running_ = false;
  Signal ended_;
};

}  // namespace picket
