// How quickly chunkservers answer reads: which of a chunk's replicas to ask last, and when to ask a second one
// although the first has not failed ("The Tail at Scale", HDFS-5776). Never a verdict about a server.
//
// 1. Kept of each server: the smoothed time of its answers, small and large reads apart. What is older than kForget
//    says nothing, so that a server which was slow is tried again.
// 2. Slow is who takes kMuchSlower times as long as the quickest of the same replicas, and kNoise longer.
// 3. A second server is asked when the first is silent for several times as long as the quickest takes. At most one
//    read in kReadsPerHedge has that, or a cluster that is slow altogether would get more to do.
// Pure: the caller brings the time. Bounded.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "client/core/session/location_cache.h"
#include "common/base/ids.h"
#include "common/env/task.h"

namespace picket {

class ReadPace {
 public:
  static constexpr Nanos kForget = 30s;
  static constexpr Nanos kNoise = 10ms;
  static constexpr int kMuchSlower = 4;
  static constexpr Nanos kSoonestHedge = 20ms;
  static constexpr int kReadsPerHedge = 20;
  static constexpr int kMostHedges = 5;          // saved up
  static constexpr size_t kMaxServers = 1024;
  static constexpr uint64_t kSmallRead = 64 << 10;

  // An answer took that long, or there was none for so long.
  void Took(ServerId server, uint64_t size, Nanos time, Mono now);
  // Of these replicas, those that are slow for reads of that size. `cost`: reading elsewhere is so many times the work.
  std::vector<ServerId> Slow(const std::vector<ReplicaPlace>& replicas, uint64_t size, Mono now, int cost = 1) const;

  // For how long to wait for the first of these replicas before another one is asked. nullopt: nothing is known of them.
  std::optional<Nanos> HedgeAfter(const std::vector<ReplicaPlace>& replicas, uint64_t size, Mono now) const;
  // The lowest latency among these replicas, if any is known.
  std::optional<Nanos> Quickest(const std::vector<ReplicaPlace>& replicas, uint64_t size, Mono now) const;
  // A read begins.
  void Read() { hedges_ = std::min(hedges_ + 1, kMostHedges * kReadsPerHedge); }
  // False: too many reads asked a second server lately.
  bool TakeHedge();

 private:
  struct Figure {
    Nanos smoothed{};
    Mono newest;
  };
  using Key = std::pair<ServerId, bool>;  // and whether it is of large reads
  const Figure* Find(ServerId server, uint64_t size, Mono now) const;

  std::map<Key, Figure> figures_;
  int hedges_ = kMostHedges * kReadsPerHedge;  // in parts of one
};

}  // namespace picket
