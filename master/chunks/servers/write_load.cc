#include "master/chunks/servers/write_load.h"

namespace picket {

void WriteLoad::Began(ChunkId chunk, ServerId server, Mono now) {
  Pipeline& pipeline = pipelines_[chunk];
  pipeline.members.push_back(server);
  pipeline.begun = now;
  ++counts_[server];
}

void WriteLoad::Ended(ChunkId chunk) {
  const auto ended = pipelines_.extract(chunk);
  if (ended.empty()) return;
  for (const ServerId server : ended.mapped().members) {
    if (--counts_[server] == 0) counts_.erase(server);
  }
}

void WriteLoad::Expire(Mono now) {
  if (now < next_expiry_) return;
  auto next = pipelines_.lower_bound(expire_from_);
  for (size_t looked = 0; next != pipelines_.end() && looked < kExpiredAtOnce; ++looked) {
    const auto& [chunk, pipeline] = *next++;
    if (now - pipeline.begun >= kCountsFor) Ended(chunk);
  }
  expire_from_ = next == pipelines_.end() ? ChunkId() : next->first;
  if (next == pipelines_.end()) next_expiry_ = now + kCountsFor / 10;
}

uint32_t WriteLoad::Of(ServerId server) const {
  const auto found = counts_.find(server);
  return found == counts_.end() ? 0 : found->second;
}

}  // namespace picket
