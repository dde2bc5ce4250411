// The SASL handshake of the data transfer protocol, after which a connection is encrypted with AES-CTR.
//
// It gives no access. Java shares connections between users, so each operation is judged by its own block token.
// Runs on one executor.
#pragma once

#include "client/gateway/auth/pending_peers.h"
#include "client/gateway/base/context.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

inline constexpr std::string_view kDataSaslMagic = "\xde\xad\xbe\xef";

// From the magic number on. A failure has been reported to the client and to the log.
Task<Status> AcceptDataHandshake(Context& context, ByteStream& stream, PendingPeer& peer);
// The client's side. The caller sets the deadline.
Task<Status> StartDataHandshake(Env& env, ByteStream& stream, const hadoop::Token& block_token);

}  // namespace picket::gateway
