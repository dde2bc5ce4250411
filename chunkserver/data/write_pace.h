// Which servers keep writers waiting. A writer sees only that its whole chain is slow; who passes its bytes on sees which
// member that is, and tells the master with the next heartbeat. A hint for new chunks, never a verdict.
//
// 1. Late is who takes kMuchSlower times as long as another member for the same bytes, and kFelt longer.
// 2. Slow is who is late kInARow times in a row, each begun after the one before had ended, or ended kFelt later: one
//    hiccup is one, however many packets it held up. Writes with and without a sync are counted apart.
// Pure: the caller brings the time. Bounded by the servers of the cluster.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "common/base/ids.h"
#include "common/env/task.h"

namespace picket::cs {

class WritePace {
 public:
  static constexpr Nanos kFelt = 100ms;
  static constexpr int kInARow = 3;
  static constexpr Nanos kFarBehind = 2s;  // one such put is enough: writers would wait too long for three

  // From `begun` on, `server` took `time` for what another member did in `usual`. A write that overlaps the
  // last late one counts only if it ends `apart` later.
  void Took(ServerId server, bool sync, Mono begun, Nanos time, Nanos usual, Nanos apart = kFelt);
  struct Done {
    ServerId server;
    Mono ended;
  };
  // The members of one put: this server, and then at least one to which it was forwarded.
  void PutTook(std::span<const Done> members, bool sync, Mono begun, uint64_t bytes);
  void OnSlow(std::function<void()> found) { found_ = std::move(found); }
  // Those found slow since the last call.
  std::set<ServerId> TakeSlow() { return std::exchange(slow_, {}); }

 private:
  static constexpr Nanos kQueueMemory = 30s;

  void Found(ServerId server);

  struct Late {
    int times = 0;
    Mono ended;
  };
  std::map<std::pair<ServerId, bool>, Late> late_;
  std::map<ServerId, Mono> queued_until_;
  std::set<ServerId> slow_;
  std::function<void()> found_;
};

}  // namespace picket::cs
