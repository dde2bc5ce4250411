#include "chunkserver/control/activity.h"

#include <algorithm>

#include "common/base/printable.h"
#include "common/rpc/methods.h"
#include "common/rpc/user_load.h"
#include "proto/events.pb.h"

namespace picket::cs {

std::string DescribeActivity(const RpcStats& stats, ReplicaStore& store, RefusalLog* refusals, Mono now,
                             int64_t clock_offset_ms) {
  proto::ServerActivity activity;
  for (const auto& [method, counted] : stats) {
    const bool carries_data = counted.sent_bytes + counted.received_bytes > 0;
    // The master's orders carry a proof as their payload, and it counts the copies between servers itself.
    if (!carries_data || MethodRule::Of(method).NeedsSecret(ServerKind::kChunkserver) || method == proto::READ_REPLICA)
      continue;
    activity.set_read_bytes(activity.read_bytes() + counted.sent_bytes);
    activity.set_written_bytes(activity.written_bytes() + counted.received_bytes);
    activity.set_requests(activity.requests() + counted.answered.count());
  }
  const auto in_use = std::ranges::count_if(store.disks(), [](const DiskPtr& disk) { return !disk->gone; });
  activity.set_disks(static_cast<uint32_t>(in_use));
  activity.set_clock_offset_ms(clock_offset_ms);
  activity.set_load(EncodeLoad(store.Usage()));
  for (const DiskPtr& disk : store.disks()) {
    const auto slowness = disk->queue->Slowness();
    if (!slowness) continue;
    auto* const slow = activity.add_slow_disks();
    slow->set_path(Printable(disk->dir));
    slow->set_request_ms(static_cast<uint32_t>(*slowness / 1ms));
  }
  refusals->Offer(now, &activity);
  return activity.SerializeAsString();
}

}  // namespace picket::cs
