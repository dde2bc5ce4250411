// What restored metadata must take over from the SecurityState of a chunkserver. Pure.
//
// Every step only closes something. A chunkserver cannot make the master trust a CA or admit a user.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proto/security.pb.h"

namespace picket {

using Revocations = std::vector<proto::SecurityState::Revocation>;

// Those of `theirs` that `ours` lacks, and has not dropped on purpose.
Revocations MissedRevocations(const proto::SecurityState& ours, const proto::SecurityState& theirs, int64_t now_ns);

// `ours` with the missed revocations, the removed access keys and the stricter mode. If `theirs` is newer, also with
// its encryption of data, and without the CA that it has retired. Nothing if that changes nothing.
std::optional<proto::SecurityState> MergeSecurity(const proto::SecurityState& ours, const proto::SecurityState& theirs,
                                                  int64_t now_ns);

// Whether it covers all that the principal had, and not one certificate.
inline bool RevokesAll(const proto::SecurityState::Revocation& revocation) { return revocation.first_serial() == 0; }

// The row as that revocation would have left it.
proto::Principal AfterRevocation(proto::Principal row, const proto::SecurityState::Revocation& revocation);

// Such as "user 'ann', certificate 17 of host 'gateway' and 3 more".
std::string DescribeRevocations(const Revocations& revocations);

}  // namespace picket
