// The production Kv: etcd's v3 API over gRPC, with or without TLS. It sends no user name or password.
//
// It needs etcd 3.4.20, 3.5.7 or newer. Older versions refuse every transaction at the quota, even reads and deletes.
#pragma once

#include <memory>

#include "common/env/kv.h"

namespace picket {

// A KvFactory. Does no I/O until the first call. A response above 64 MiB fails the call with kUnavailable, so give
// large reads a limit. A member without a leader refuses calls at once. A compaction at a future revision and a
// transaction beyond etcd's limits (by default 128 operations and 1.5 MiB) are kInvalidArgument.
std::unique_ptr<Kv> ConnectEtcd(Env& env, const Endpoint& endpoint);
// The same over TLS 1.2 or 1.3. etcd's certificate must name the endpoint's host; a refused handshake is kUnavailable.
// Each new connection uses what `tls` holds at that time.
KvFactory EtcdOverTls(std::shared_ptr<const TlsCredentials> tls);

}  // namespace picket
