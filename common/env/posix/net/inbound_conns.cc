#include "common/env/posix/net/inbound_conns.h"

#include <sys/resource.h>

#include <algorithm>
#include <cstdint>
#include <utility>

namespace picket::posix {

size_t DescriptorLimit() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : SIZE_MAX;
}

size_t InboundConns::Capacity(size_t descriptors) {
  constexpr size_t kOpenAtStart = 32;
  constexpr size_t kMin = 4;
  constexpr size_t kMax = 16'000;  // below RpcServer::kMaxConnections, which refuses instead of making room
  return std::clamp((descriptors - std::min(descriptors, kOpenAtStart)) / 2, kMin, kMax);
}

InboundConns::Handle InboundConns::Add(Conn* conn, size_t descriptors) {
  descriptors_ += descriptors;
  const Mono now = env_.Now();
  const TimerId timer = env_.At(now + kFirstFrameTimeout, [conn] { conn->Drop("it sent no request in time"); });
  // A dead environment sets no timer.
  std::list<Entry>& list = timer != 0 ? silent_ : used_;
  return list.insert(list.end(), Entry{conn, now, timer, descriptors});
}

void InboundConns::Touch(Handle handle) {
  used_.splice(used_.end(), handle->timer != 0 ? silent_ : used_, handle);
  if (handle->timer != 0) env_.Cancel(std::exchange(handle->timer, 0));
  handle->since = env_.Now();
}

void InboundConns::Remove(Handle handle) {
  descriptors_ -= handle->descriptors;
  env_.Cancel(handle->timer);
  (handle->timer != 0 ? silent_ : used_).erase(handle);
}

bool InboundConns::Evict() {
  const Mono idle_before = env_.Now() - (silent_.empty() ? kIdleGrace : kSilentGrace);
  for (const Entry& entry : silent_.empty() ? used_ : silent_) {
    if (entry.since > idle_before) break;
    if (entry.conn->Busy()) continue;
    entry.conn->Drop("it was idle while other connections waited");
    return true;
  }
  return false;
}

}  // namespace picket::posix
