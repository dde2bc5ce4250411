// Decides when chunks are converted or decoded for their policy, and on which servers.
//
// 1. Nothing begins in safe mode, or while repair is copying chunks that lack replicas or fragments.
// 2. The work is bounded in the cluster and on each server.
// 3. After a failure the chunk waits longer each time and the server is avoided. Failures in a row pause everything.
// 4. A chunk gets another code by being decoded and converted again, because a coded chunk never changes (I376).
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/upkeep/coding/conversion.h"
#include "master/upkeep/coding/conversion_status.h"
#include "master/writing/write/chunk_copier.h"

namespace picket {

class ConversionPool {
 public:
  struct Options {
    size_t max = 16;  // 0: nothing is converted
    size_t max_per_server = 2;
    std::function<std::string()> pause_reason;  // empty if work may begin
  };

  ConversionPool(Env& env, const ServerTable& servers, const ChunkView& view, Conversion& conversion,
                 ChunkCopier& copier, ConversionStatus& status, Options options)
      : env_(env),
        servers_(servers),
        view_(view),
        conversion_(conversion),
        copier_(copier),
        status_(status),
        options_(std::move(options)),
        freed_(env) {}

  bool enabled() const { return options_.max > 0; }
  Task<> WaitWhilePaused();
  // Waits for a free slot, and then begins the work on that chunk. False if the chunk must wait after a failure.
  Task<bool> Start(InodeId file, uint64_t index, ChunkId chunk);
  // Why work on the chunk does not begin although it is due; empty if it is only queued.
  std::string WhyDelayed(ChunkId chunk) const;
  // What the cluster lacked for some chunk since the last call.
  std::string TakeLack() { return std::exchange(lack_, {}); }
  // Whether some chunk has been left undone since the last call.
  bool TakeLeftUndone() { return std::exchange(left_undone_, false); }

  static constexpr Nanos kRecheckInterval = 1s;
  static constexpr Nanos kMaxPause = 30s;
  static constexpr Nanos kMaxChunkBackoff = 10min;
  static constexpr Nanos kAvoidTime = 1min;
  static constexpr size_t kMaxBackoffs = 4096;

 private:
  using Place = std::pair<InodeId, uint64_t>;
  struct Backoff {
    unsigned failures = 0;
    Mono until;
    std::string cause;
  };

  Task<> Work(Place place);
  // True if the chunk needs another step.
  Task<Result<bool>> Step(Place place);
  // The servers that the step occupies; for a conversion, the target of each index. Empty while they are busy.
  Result<std::vector<ServerId>> ChooseServers(const Conversion::Subject& subject);
  Result<std::vector<ServerId>> PlaceOn(const Conversion::Subject& subject,
                                        const std::vector<PlacementCandidate>& candidates,
                                        std::vector<ServerId> exclude) const;
  // The servers, without the space that their last heartbeats may not have counted as used yet.
  std::vector<PlacementCandidate> CandidatesAfterWork() const;
  void NoteOutcome(const Conversion::Subject& subject, const Status& outcome);
  void NoteFailure(ChunkId chunk, const Error& error);
  void SetActiveState() { status_.state = running_.empty() ? "idle" : "running"; }

  Env& env_;
  const ServerTable& servers_;
  const ChunkView& view_;
  Conversion& conversion_;
  ChunkCopier& copier_;
  ConversionStatus& status_;
  const Options options_;
  std::set<Place> running_;
  std::map<ServerId, size_t> load_;
  std::map<ServerId, Mono> avoided_until_;
  std::map<ChunkId, Backoff> backoffs_;
  Backoff pause_;
  bool left_undone_ = false;
  std::string lack_;
  Signal freed_;
};

}  // namespace picket
