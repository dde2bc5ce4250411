#include "master/operations/machines/etcd_rules.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/etcd_version.h"
#include "common/base/mutation.h"

namespace picket {

const EtcdMember* FindLearner(std::span<const EtcdMember> members) {
  const auto found = std::ranges::find_if(members, &EtcdMember::learner);
  return found == members.end() ? nullptr : &*found;
}

const EtcdMember* FindHealthyVoter(std::span<const EtcdMember> members, uint64_t except) {
  const EtcdMember* found = nullptr;
  for (const EtcdMember& member : members) {
    if (member.learner || !member.healthy() || member.id == except) continue;
    if (found == nullptr || member.leader) found = &member;
  }
  return found;
}

std::string OldestEtcdVersion(std::span<const EtcdMember> members) {
  std::optional<EtcdRelease> oldest;
  for (const EtcdMember& member : members) {
    auto release = EtcdRelease::Parse(member.version);
    if (release && (!oldest || release->numbers < oldest->numbers)) oldest = std::move(release);
  }
  return oldest ? oldest->text : "";
}

bool WantsAnotherVoter(std::span<const EtcdMember> members) {
  return std::ranges::count(members, false, &EtcdMember::learner) > 1 || PICKET_MUTANT(second_stays_learner);
}

Status CheckCanGrow(std::span<const EtcdMember> members) {
  for (const EtcdMember& member : members) {
    if (const auto old = ShortcomingOfEtcd(member.version); old && old->prevents_joins) {
      return Fail(Error(Code::kConflict, fmt::format("no master can join while the etcd member at {} has {}",
                                                     member.Location(), old->text))
                      .WithNextStep(fmt::format("install {} there, and restart picket-etcd", kEtcdVersionsNeeded)));
    }
    if (member.learner || member.healthy()) continue;
    return Fail(Error(Code::kConflict, fmt::format("no master can join while the etcd member at {} {}",
                                                   member.Location(), member.problem))
                    .WithNextStep(fmt::format("start it, or run 'picket cluster remove {}'", member.name)));
  }
  return {};
}

Status CheckQuorumWithout(std::span<const EtcdMember> members, const EtcdMember& leaving) {
  if (leaving.learner || PICKET_MUTANT(removal_keeps_quorum)) return {};
  const bool only_voter = std::ranges::count(members, false, &EtcdMember::learner) == 1;
  size_t voters = 0;
  size_t healthy = 0;
  std::string cause = "it has no other member";
  for (const EtcdMember& member : members) {
    if (member.id == leaving.id || (member.learner && !only_voter)) continue;
    ++voters;
    if (member.healthy()) {
      ++healthy;
    } else {
      cause = fmt::format("the member at {} {}", member.Location(), member.problem);
    }
  }
  if (2 * healthy > voters) return {};
  return Fail(Error(Code::kConflict,
                    fmt::format("etcd would lose its quorum without the master at {}, because {}", leaving.name, cause))
                  .WithNextStep("first start or remove what is down, or add a master; see 'picket cluster status'"));
}

}  // namespace picket
