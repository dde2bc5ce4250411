#include "chunkserver/data/write_pace.h"

#include <algorithm>

#include "common/rpc/peer_policy.h"

namespace picket::cs {

void WritePace::Took(ServerId server, bool sync, Mono begun, Nanos time, Nanos usual, Nanos apart) {
  const std::pair key(server, sync);
  const auto before = late_.find(key);
  if (before != late_.end() && begun < before->second.ended && begun + time - before->second.ended < apart) return;
  if (time >= usual * peer_policy::kMuchSlower && time >= usual + kFelt) {
    Late& late = late_[key];
    late.ended = begun + time;
    if (++late.times < kInARow) return;
    Found(server);
  }
  late_.erase(key);
}

void WritePace::Found(ServerId server) {
  if (slow_.insert(server).second && found_) found_();
}

void WritePace::PutTook(std::span<const Done> members, bool sync, Mono begun, uint64_t bytes) {
  // The others' times include this server's link, so they are compared with each other.
  const Done first = std::ranges::min(members.subspan(1), {}, &Done::ended);
  const Nanos quickest = first.ended - begun;
  // If even that one took a second for each MiB, the times are those of queues on full links.
  if (quickest >= 1s * std::max<int64_t>(static_cast<int64_t>(bytes >> 20), 1)) {
    std::erase_if(queued_until_, [begun](const auto& queued) { return queued.second + kQueueMemory < begun; });
    for (const Done& member : members.subspan(1)) queued_until_[member.server] = member.ended + kQueueMemory;
    return;
  }
  // On such links, a put that happens to find one queue empty is no measure for the others.
  if (const auto queued = queued_until_.find(first.server); queued != queued_until_.end() && begun < queued->second) return;
  for (const Done& member : members) {
    const Nanos time = member.ended - begun;
    // Puts that queued behind each other on one connection show a single burst, however far apart they end.
    Took(member.server, sync, begun, time, quickest, /*apart=*/Nanos::max());
    if (time >= kFarBehind && time >= quickest * peer_policy::kMuchSlower * 2) Found(member.server);
  }
}

}  // namespace picket::cs
