#include "client/gateway/auth/pending_peers.h"

#include <algorithm>
#include <bit>

#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::gateway {

void PendingPeers::Add(ByteStream* stream) {
  by_address_[stream->peer_host()].push_back(stream);
  if (++size_ <= limit_ || PICKET_MUTANT(gateway_pending_limit)) return;
  // Among equals, the oldest connection has the earliest deadline.
  const auto busiest = std::ranges::max_element(by_address_, {}, [](const auto& entry) {
    return std::pair(entry.second.size(), -entry.second.front()->deadline().time_since_epoch());
  });
  ByteStream* const oldest = busiest->second.front();
  if (std::has_single_bit(++displaced_)) {
    PICKET_LOG(env_, kWarning,
               "a connection from {} is closed, because {} others have not authenticated either; check that client, or "
               "raise max_connections",
               oldest->peer_host(), limit_);
  }
  Remove(oldest);
  oldest->Close();
}

void PendingPeers::Remove(ByteStream* stream) {
  const auto found = by_address_.find(stream->peer_host());
  if (found == by_address_.end()) return;
  size_ -= found->second.remove(stream);
  if (found->second.empty()) by_address_.erase(found);
}

Task<Result<SaslStep>> PendingPeer::Step(SaslMechanism& mechanism, std::string response) {
  const Nanos left = stream_.deadline() - all_.env_.Now();
  stream_.NeverExpire();
  auto step = co_await mechanism.Step(std::move(response));
  stream_.ExpireAfter(left);
  co_return step;
}

Task<> PendingPeer::Linger() {
  while (bytes_left_ > 0) {
    const auto discarded = co_await stream_.ReadSome(bytes_left_);
    if (!discarded) break;
    Spend(discarded->size());
  }
}

}  // namespace picket::gateway
