// The clients of Hadoop RPC and data transfer that do not authenticate. A gateway without credentials serves them all.
// Runs on one executor.
#pragma once

#include <string>

#include "client/gateway/base/context.h"

namespace picket::gateway {

// kPermissionDenied outside hadoop_networks.
Status CheckHadoopClient(const Options& options, const std::string& address);
// The user whom such a client names, in a connection context or in a block's pool. kPermissionDenied outside
// hadoop_users.
Task<Result<CallContext>> HadoopUser(Context& context, std::string name);

}  // namespace picket::gateway
