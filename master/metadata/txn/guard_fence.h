// What a mutation needs in order to judge a file that its handler found before a wait (docs/protocol/fencing.md).
// A path needs no such call, because resolving it for a change judges its guard.
// Each answer holds until the next suspension. Runs on the master's executor.
#pragma once

#include "common/base/error.h"
#include "common/base/ids.h"
#include "proto/client_master.pb.h"
#include "proto/rpc.pb.h"

namespace picket {

class GuardFence {
 public:
  virtual ~GuardFence() = default;

  // `request` has the method's type. REQUIRES: the caller's sequencers have just been found genuine and held.
  virtual Status Check(proto::Method method, const google::protobuf::MessageLite& request, const proto::Caller& caller,
                       InodeId file) const = 0;
};

}  // namespace picket
