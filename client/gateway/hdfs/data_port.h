// The data transfer protocol: the gateway in the role of a DataNode. Runs on one executor.
#pragma once

#include <memory>

#include "client/gateway/base/byte_stream.h"
#include "client/gateway/hdfs/hdfs_context.h"

namespace picket::gateway {

inline constexpr size_t kMaxDataRequestBytes = 64 << 10;

Task<> ServeData(HdfsContext* hdfs, std::shared_ptr<ByteStream> stream);

}  // namespace picket::gateway
