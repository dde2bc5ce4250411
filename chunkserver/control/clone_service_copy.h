// The state of one copy that CloneService is making. Only its source files include this.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "chunkserver/control/clone_service.h"
#include "common/rpc/deadline.h"

namespace picket::cs {

// Each has its own limit: a writer must not wait for repairs, nor a repair for conversions.
enum class CopyKind : uint8_t { kRepair, kForWriter, kConversion };

inline CopyKind KindOfCopy(const proto::CloneReplicaRequest& order, const FragmentBuild* build) {
  if (order.of_chunk() != 0) return CopyKind::kForWriter;
  return build != nullptr && build->converts() ? CopyKind::kConversion : CopyKind::kRepair;
}

struct CloneService::Copy final : ProgressSink {
  Copy(Env& e, proto::CloneReplicaRequest o, BuildPtr b, Deadline until)
      : env(e),
        order(std::move(o)),
        build(std::move(b)),
        deadline(std::move(until)),
        limit(order.bytes_per_second()),
        stop(e),
        ended(e) {}

  // Bytes have arrived. Now and then, both the copy and the master start their timeouts again.
  void OnProgress(uint64_t) override {
    constexpr Nanos kReportEvery = 5s;  // a client may be waiting for the master's word that the copy progresses
    if (!deadline.Expired(env.Now())) deadline.Restart(env.Now(), kReportEvery);
  }
  ChunkId chunk() const { return ChunkId(order.chunk()); }
  ChunkId original() const { return ChunkId(order.of_chunk() != 0 ? order.of_chunk() : order.chunk()); }
  bool has_lost_blocks() const { return salvager && salvager->stepped_over_loss(); }
  Version version() const { return Version(order.version()); }
  AttemptId attempt() const { return AttemptId(order.header().attempt()); }
  CopyKind kind() const { return KindOfCopy(order, build.get()); }
  // A writer's copy goes on past blocks that no source has intact.
  bool steps_over_losses() const { return salvager && kind() == CopyKind::kForWriter; }
  bool stores() const { return !build || build->stores(); }
  // The repair of a small file, which comes in one frame and goes to the put log.
  bool FitsRecord() const {
    const bool plain = !build && !salvager && order.of_chunk() == 0 && order.inode() != kFragmentInode.value;
    return plain && order.length() > 0 && order.length() <= kMaxFramePayload && order.length() < order.chunk_size();
  }
  uint64_t FrameSize(uint64_t at) const {
    if (salvager) return salvager->StepSize(original(), at);
    return build ? build->StepSize(at) : std::min<uint64_t>(kMaxFramePayload, order.length() - at);
  }

  Env& env;
  const proto::CloneReplicaRequest order;
  const BuildPtr build;                // null: the frames are those of the order's source
  std::shared_ptr<Salvager> salvager;  // of an order with `salvage`: the frames come from it
  Deadline deadline;                   // of the last order that waits for it
  RateLimiter limit;                   // the order's own
  InstanceId instance;                 // none: no replica was made for it
  uint64_t length = 0;                 // put so far
  std::vector<uint32_t> crcs;          // of those bytes, if they are not stored
  proto::CloneReplicaResponse response;

  std::optional<Error> stopped;
  Signal stop;
  std::shared_ptr<OneShot<Result<Frame>>> fetching;  // what is waited for from the source
  Nanos fetch_time = 0ns;                            // of the last frame

  std::optional<Answer> answer;
  Signal ended;
};

}  // namespace picket::cs
