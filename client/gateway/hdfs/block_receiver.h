// writeBlock: reads the packets of one connection into its BlockWriter, and acknowledges them.
//
// I188  A packet is acknowledged only when every replica shows it to readers, and has synced it if it asks for that.
//       The last packet is acknowledged when the master has the sealed length.
// A lost connection seals and closes nothing. Runs on one executor.
#pragma once

#include "client/gateway/base/byte_stream.h"
#include "client/gateway/hdfs/hdfs_context.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

// kConnectionLost once the response has been sent, whatever the cause: the client was told in an acknowledgement.
Task<Status> ReceiveBlock(HdfsContext& hdfs, ByteStream& stream, const hadoop::WriteBlock& request);

}  // namespace picket::gateway
