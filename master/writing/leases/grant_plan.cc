#include "master/writing/leases/grant_plan.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket {
namespace {

using State = MemberAnswer::State;

std::string Bytes(uint64_t n) { return std::to_string(n) + " bytes"; }

bool HasSealedContent(const GrantSituation& s, const MemberAnswer& m) {
  return m.length == s.sealed_length && DigestOfCrcs(m.block_crcs) == *s.sealed_digest;
}

}  // namespace

GrantPlan PlanGrant(const GrantSituation& s) {
  GrantPlan plan;
  std::vector<size_t> clean, unclean;
  std::vector<ServerId> silent, failed;
  bool clean_equal = false;
  for (size_t i = 0; i < s.members.size(); ++i) {
    const MemberAnswer& m = s.members[i];
    if (m.state == State::kAnswered) {
      if (s.sealed_digest && !HasSealedContent(s, m) && !PICKET_MUTANT(reopen_content)) continue;
      (m.clean || s.sealed_digest || PICKET_MUTANT(unclean_replica) ? clean : unclean).push_back(i);
      plan.set.push_back(i);
    } else if (m.state == State::kWaiting) {
      silent.push_back(m.server);
    } else if (m.state == State::kFailed) {
      failed.push_back(m.server);
    }
  }

  if (clean.empty()) {
    // Nobody's word is good alone: the longest may be shorter than what an absent one holds.
    plan.waiting_for = silent;
    plan.waiting_for.insert(plan.waiting_for.end(), failed.begin(), failed.end());
    if (!plan.waiting_for.empty()) {
      plan.why = "every chunkserver in the pipeline has restarted or is not responding";
      return plan;
    }
    if (unclean.empty()) {
      plan.step = GrantPlan::Step::kNotEnough;
      plan.why = s.sealed_digest ? "no chunkserver with a valid replica has responded"
                                 : "no chunkserver in the pipeline has a usable replica";
      return plan;
    }
    plan.source = MostOf(s.members, KeptPower(s.members, unclean));
    plan.length = s.members[plan.source].length;
  } else {
    if (s.patient && !silent.empty()) {
      plan.waiting_for = silent;
      plan.why = "no response yet";
      return plan;
    }
    const CommonContent common = FindCommonContent(s.members, clean);
    plan.source = common.source;
    plan.length = common.length;
    clean_equal = common.equal;
  }
  const MemberAnswer& source = s.members[plan.source];
  plan.block_crcs.assign(source.block_crcs.begin(),
                         source.block_crcs.begin() + static_cast<ptrdiff_t>(BlocksIn(plan.length)));

  uint64_t acked = s.writer_acked;
  if (!PICKET_MUTANT(reopen_floor)) acked = std::max(acked, s.sealed_length);
  for (size_t i : plan.set) acked = std::max(acked, s.members[i].known_acked);
  if (plan.length < acked && !PICKET_MUTANT(acked_length)) {
    plan.step = GrantPlan::Step::kIntegrity;
    plan.contradiction = !clean.empty();
    plan.why = Bytes(acked) + " were acknowledged or sealed, but " +
               (clean.empty() ? "all its chunkservers have restarted and kept only " + Bytes(plan.length)
                              : "the replicas agree on only " + Bytes(plan.length));
    return plan;
  }

  if (plan.set.size() < s.min_replicas) {
    plan.joiners = s.min_replicas - plan.set.size();
    if (plan.joiners > s.joiner_candidates) {
      plan.step = GrantPlan::Step::kNotEnough;
      plan.why = "too few chunkservers: a write needs " + std::to_string(s.min_replicas) +
                 " (min_write_replicas), but " + std::to_string(plan.set.size()) +
                 " responded and no other can take a replica";
      return plan;
    }
  }
  const bool equal = unclean.empty() && plan.joiners == 0 && clean_equal;
  plan.step = equal ? GrantPlan::Step::kCommit : GrantPlan::Step::kReconcile;
  return plan;
}

std::vector<ServerId> LeaveOut(const std::vector<GrantParticipant>& participants, size_t joiners, size_t min_replicas) {
  size_t in_service = 0;
  std::vector<ServerId> out, can_stay;
  for (const GrantParticipant& p : participants) {
    if (p.duty == Duty::kInService) {
      in_service += p.up ? 1 : 0;
      continue;
    }
    out.push_back(p.server);
    if (p.up && p.duty != Duty::kLetGo) can_stay.push_back(p.server);
  }
  size_t stay = in_service == 0 ? 1 : 0;
  if (in_service + stay + joiners < min_replicas) stay = min_replicas - in_service - joiners;
  can_stay.resize(std::min(stay, can_stay.size()));
  std::erase_if(out, [&](ServerId id) { return std::ranges::find(can_stay, id) != can_stay.end(); });
  return out;
}

bool MayBeMember(Duty duty, bool joins) {
  if (PICKET_MUTANT(member_in_service)) return true;
  return duty == Duty::kInService || (duty != Duty::kLetGo && !joins);
}

}  // namespace picket
