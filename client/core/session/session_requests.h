// Requests that writers of every kind put to the master alike, but for their signature: inode, generation and
// holder are the session's to add. Pure.
#pragma once

#include <set>
#include <string>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "proto/client_master.pb.h"
#include "proto/data.pb.h"

namespace picket {

// A chunk that is there, opened again with all its bytes.
proto::GrantRequest ReopenRequest(const proto::ChunkLocation& chunk, std::string reason);
// The same chunk after the set of `old` broke, without those that failed.
proto::GrantRequest GoOnRequest(const proto::WriteGrant& old, const std::set<ServerId>& failed, const Error& cause);
// `sealed` is what every member of the set of `grant` answered.
proto::CommitSealRequest SealedRequest(const proto::WriteGrant& grant, uint64_t length, const proto::SealResponse& sealed,
                                       bool durable);

}  // namespace picket
