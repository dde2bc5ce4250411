#include "client/core/session/spare_channels.h"

#include <algorithm>

namespace picket {

std::unique_ptr<Channel> SpareChannels::Take(const proto::Hop& to) {
  const auto it = std::ranges::find_if(spares_, [&](const Spare& spare) {
    return spare.server == to.server() && spare.incarnation == to.incarnation();
  });
  if (it == spares_.end()) return nullptr;
  auto channel = std::move(it->channel);
  spares_.erase(it);
  if (!channel->connected()) return nullptr;
  return channel;
}

void SpareChannels::Keep(const proto::Hop& to, std::unique_ptr<Channel> channel) {
  if (!channel->connected()) return;
  if (spares_.size() == kMaxSpare) spares_.pop_front();
  spares_.push_back({to.server(), to.incarnation(), std::move(channel)});
}

std::shared_ptr<SpareChannels::Shared> SpareChannels::Join(const proto::Hop& to) {
  const auto it = offered_.find(to.server());
  if (it == offered_.end()) return nullptr;
  auto shared = it->second.lock();
  if (!shared || shared->failed || shared->to.incarnation() != to.incarnation()) return nullptr;
  return ++shared->joined <= kMaxJoined ? shared : nullptr;
}

uint64_t SpareChannels::PutBytes(uint64_t server) const {
  const auto found = put_bytes_.find(server);
  return found == put_bytes_.end() ? 0 : found->second;
}

void SpareChannels::PutEnded(uint64_t server, uint64_t bytes) {
  if ((put_bytes_[server] -= bytes) == 0) put_bytes_.erase(server);
}

}  // namespace picket
