// Which changes of etcd's members keep its quorum (I299, I300).
#pragma once

#include <span>

#include "master/operations/etcd/etcd_admin.h"

namespace picket {

// Null if there is none.
const EtcdMember* FindLearner(std::span<const EtcdMember> members);
// The leader if possible. Null if there is none besides `except`.
const EtcdMember* FindHealthyVoter(std::span<const EtcdMember> members, uint64_t except = 0);
// MAJOR.MINOR.PATCH; empty if no member has told its version.
std::string OldestEtcdVersion(std::span<const EtcdMember> members);
// Two voters stop when either fails, so the second member stays a learner until a third wants to join.
bool WantsAnotherVoter(std::span<const EtcdMember> members);
// kConflict while a voter is down, or runs a release without learners.
Status CheckCanGrow(std::span<const EtcdMember> members);
// kConflict unless a majority of the other voters is healthy. The learner replaces the only voter.
Status CheckQuorumWithout(std::span<const EtcdMember> members, const EtcdMember& leaving);

}  // namespace picket
