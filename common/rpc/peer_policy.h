// When a peer counts as slow or as failed, and when another one is asked (docs/protocol/reads.md).
#pragma once

#include <cstdint>

#include "common/rpc/liveness.h"

namespace picket::peer_policy {

// A measurement or a failure counts for so long.
inline constexpr Nanos kMemory = 30s;
inline constexpr Nanos kUnreachableFor = kMemory / 2;

// A peer is slow if it takes so many times as long as another one for the same work.
inline constexpr int kMuchSlower = 4;
// The same for an input of a decoding, which is compared with the slowest of the others.
inline constexpr int kLateInputFactor = 3;
// A reader hedges or changes servers only to save this much. Staying keeps the disk's reads sequential.
inline constexpr Nanos kWorthChanging = 20ms;
inline constexpr Nanos kLatencyNoise = kWorthChanging / 2;
// Reads up to this size are measured apart from larger ones.
inline constexpr uint64_t kSmallRead = 64 << 10;

// Hedged reads ("The Tail at Scale", HDFS-5776) are limited, or they would add load to a cluster that is slow
// altogether.
inline constexpr int kReadsPerHedge = 20;
inline constexpr int kHedgeBurst = 5;

// The least time without progress after which a server counts as silent.
inline constexpr Nanos kSilence = 1s;
inline constexpr Nanos kRescueAfter = kSilence / 2;
// A second request for a piece of a coded chunk costs k pieces, so the liveness probe gets its time first.
inline constexpr Nanos kCodedSilence = LivenessMonitor::kProbeAfter + LivenessMonitor::kMinProbeTimeout;
// By then the liveness monitor has failed a read from a server that is stopped or unreachable.
inline constexpr Nanos kProvenAliveAfter = kCodedSilence + 500ms;
// Two servers that are silent and have not failed are most likely busy, and so is the third.
inline constexpr int kBusyFactor = 8;
inline constexpr Nanos kReadTimeout = 8s;

}  // namespace picket::peer_policy
