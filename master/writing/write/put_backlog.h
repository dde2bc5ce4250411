// How far each chunkserver is behind with the whole files that are reserved on it. A file waits for its slowest member,
// so a server with a slow link or disk collects old reservations. Pure: the caller passes the time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "common/base/ids.h"
#include "common/env/task.h"

namespace picket {

class PutBacklog {
 public:
  // Files that have waited less than this on average are no backlog.
  static constexpr Nanos kNoticeable = 250ms;
  // Added for a server that is marked slow, because it has no backlog as long as it is avoided.
  static constexpr uint64_t kOfSlowServer = 64 << 10;

  struct Put {
    uint64_t bytes = 0;
    Mono reserved;
  };
  void Add(ServerId server, const Put& put) {
    Sums& sums = servers_[server];
    sums.kib += KiB(put);
    sums.kib_ms += KiB(put) * Milliseconds(put.reserved);
  }
  // REQUIRES: the same values were added.
  void Remove(ServerId server, const Put& put) {
    Sums& sums = servers_.at(server);
    sums.kib_ms -= KiB(put) * Milliseconds(put.reserved);
    sums.kib -= KiB(put);
    if (sums.kib == 0) servers_.erase(server);
  }
  // The sum of size times age over the server's files, in KiB × s.
  uint64_t Of(ServerId server, Mono now) const {
    const auto found = servers_.find(server);
    if (found == servers_.end()) return 0;
    const uint64_t waited = found->second.kib * Milliseconds(now) - found->second.kib_ms;
    return waited / found->second.kib < static_cast<uint64_t>(kNoticeable / 1ms) ? 0 : waited / 1000;
  }

 private:
  struct Sums {
    uint64_t kib = 0;
    uint64_t kib_ms = 0;  // may wrap around; differences stay exact
  };
  // The size is the client's claim.
  static uint64_t KiB(const Put& put) { return std::clamp<uint64_t>(put.bytes >> 10, 4, 4096); }
  static uint64_t Milliseconds(Mono time) { return static_cast<uint64_t>((time - Mono()) / 1ms); }

  std::map<ServerId, Sums> servers_;
};

}  // namespace picket
