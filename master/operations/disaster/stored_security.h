// Reads the SecurityState that a chunkserver has stored. The cluster secret is enough, so it also works without TLS.
#pragma once

#include "common/env/env.h"
#include "common/identity/cluster_secret.h"
#include "proto/archive.pb.h"
#include "proto/security.pb.h"

namespace picket {

struct SecurityOfServer {
  proto::SecurityState state;
  proto::ArchiveDirectory directory;
};

// kCorrupt if the response cannot be decrypted.
Task<Result<SecurityOfServer>> ReadStoredSecurity(Env* env, const ClusterSecret* secret, Endpoint server,
                                                  Nanos timeout);

}  // namespace picket
