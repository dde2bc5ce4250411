// What a lock's next holder needs to know about orders to chunkservers that were sent under that lock
// (master/writing/leases/fenced_orders.h). Runs on the master's executor.
#pragma once

#include <string>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket {

class SentOrders {
 public:
  virtual ~SentOrders() = default;

  // Whether an order that was sent under the lock of that file, or of that path, may still take effect.
  virtual bool AnyUnder(InodeId lock, const std::string& path) const = 0;
  // Returns when none can. kWaitingFor names a chunkserver that does not answer.
  virtual Task<Status> Settle(InodeId lock, std::string path, Mono deadline) = 0;
};

}  // namespace picket
