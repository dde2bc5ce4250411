// HBase's WAL sends each packet to every node of its block, but a file has one writer. The block's token therefore
// names the gateway that writes, and the others forward their connections to it. In the same way, the
// loops of that gateway forward them to the one loop that the block belongs to.
//
// I265  The connections of a block share one write session, and all their acknowledgements come from its gateway.
// Runs on one executor.
#pragma once

#include "client/gateway/base/byte_stream.h"
#include "client/gateway/hdfs/hdfs_context.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

void SetWritingGateway(const proto::GatewayInfo& gateway, hadoop::LocatedBlock* block);
// By another gateway, or by another loop of this one.
bool IsWrittenElsewhere(const HdfsContext& hdfs, const hadoop::WriteBlock& request);
// Copies bytes both ways until either side ends. Fails only before the first. Connects only to a gateway that the
// master lists, whatever the token says. That connection is encrypted if the client's is.
Task<Status> ForwardBlock(HdfsContext& hdfs, ByteStream& client, hadoop::WriteBlock request);

}  // namespace picket::gateway
