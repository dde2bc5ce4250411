// Prepares expiry rules for a bucket's row. Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "proto/lifecycle.pb.h"

namespace picket {

// Refuses rules that cannot be enforced whole, and fills in the other fields for the next batch.
Status AdmitLifecycle(Env& env, const MetaStore& store, const proto::Caller& caller, const Entry& bucket,
                      proto::Lifecycle* lifecycle);

}  // namespace picket
