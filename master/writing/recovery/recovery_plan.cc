#include "master/writing/recovery/recovery_plan.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket {
namespace {

using State = MemberAnswer::State;

struct Sorted {
  std::vector<size_t> clean, unclean;
  std::vector<ServerId> silent, failed, gone;
};

bool HasTheSealedContent(const RecoverySituation& s, const MemberAnswer& m) {
  if (!s.sealed_digest || s.limit || s.accept_loss || PICKET_MUTANT(recovery_sealed_content)) return true;
  return m.length == s.floor && DigestOfCrcs(m.block_crcs) == *s.sealed_digest;
}

Sorted Sort(const RecoverySituation& s) {
  Sorted out;
  for (size_t i = 0; i < s.members.size(); ++i) {
    const MemberAnswer& m = s.members[i];
    switch (m.state) {
      case State::kWaiting: out.silent.push_back(m.server); break;
      case State::kFailed: out.failed.push_back(m.server); break;
      case State::kGone: out.gone.push_back(m.server); break;
      case State::kAnswered:
        if (!HasTheSealedContent(s, m)) {
          out.gone.push_back(m.server);
        } else {
          (m.clean ? out.clean : out.unclean).push_back(i);
        }
    }
  }
  return out;
}

RecoveryPlan Wait(RecoveryPlan plan, std::vector<ServerId> servers, std::string why) {
  plan.step = RecoveryPlan::Step::kWait;
  plan.waiting_for = std::move(servers);
  plan.why = std::move(why);
  return plan;
}

RecoveryPlan Contradiction(RecoveryPlan plan, std::string why) {
  plan.step = RecoveryPlan::Step::kIntegrity;
  plan.why = std::move(why);
  return plan;
}

// Those of `clean` that are sealed under the highest sealing generation; none is sealed: none.
std::vector<size_t> NewestSealed(const RecoverySituation& s, const std::vector<size_t>& clean) {
  std::vector<size_t> newest;
  Generation highest;
  for (size_t i : clean) {
    const Generation generation = s.members[i].sealed_generation;
    if (!generation || (generation < highest && !PICKET_MUTANT(recovery_sealed_generation))) continue;
    if (generation > highest && !PICKET_MUTANT(recovery_sealed_generation)) newest.clear();
    highest = std::max(highest, generation);
    newest.push_back(i);
  }
  return newest;
}

RecoveryPlan Finish(const RecoverySituation& s, RecoveryPlan plan) {
  const std::vector<uint32_t>& crcs = s.members[plan.source].block_crcs;
  plan.block_crcs.assign(crcs.begin(), crcs.begin() + static_cast<ptrdiff_t>(BlocksIn(plan.length)));
  plan.digest = DigestOfCrcs(plan.block_crcs);
  plan.step = plan.length == 0 ? RecoveryPlan::Step::kDrop : RecoveryPlan::Step::kFinish;
  return plan;
}

template <class T>
std::vector<T> Join(std::vector<T> a, const std::vector<T>& b) {
  a.insert(a.end(), b.begin(), b.end());
  return a;
}

// An operator has accepted that acknowledged bytes are missing: the most that is left.
RecoveryPlan PlanOfWhatIsLeft(const RecoverySituation& s, const Sorted& who, RecoveryPlan plan) {
  const std::vector<ServerId> missing = Join(who.silent, who.failed);
  if (!missing.empty() || s.more_may_report)
    return Wait(std::move(plan), missing, "all live chunkservers must respond first");
  if (plan.set.empty()) return Wait(std::move(plan), who.gone, "no chunkserver in the pipeline has a usable replica");
  plan.source = MostOf(s.members, plan.set);
  plan.length = s.members[plan.source].length;
  return Finish(s, std::move(plan));
}

}  // namespace

RecoveryPlan PlanRecovery(const RecoverySituation& s) {
  RecoveryPlan plan;
  const Sorted who = Sort(s);
  plan.set = Join(who.clean, who.unclean);
  std::ranges::sort(plan.set);
  if (s.accept_loss) return PlanOfWhatIsLeft(s, who, std::move(plan));

  if (who.clean.empty()) {
    // Nobody's word is good alone: the longest may be shorter than what an absent one holds.
    const std::vector<ServerId> missing = Join(who.silent, who.failed);
    if ((!missing.empty() || s.more_may_report) && !PICKET_MUTANT(recovery_waits_for_members)) {
      return Wait(std::move(plan), missing, "every chunkserver in the pipeline has restarted or is not responding");
    }
    if (who.unclean.empty()) {
      return Wait(std::move(plan), Join(missing, who.gone), "no chunkserver in the pipeline has a usable replica");
    }
    plan.source = MostOf(s.members, KeptPower(s.members, who.unclean));
    plan.length = s.members[plan.source].length;
    if (plan.length == 0 && !who.gone.empty() && !PICKET_MUTANT(recovery_drop_needs_clean)) {
      return Wait(std::move(plan), who.gone, "only restarted chunkservers have responded, and they have no data");
    }
  } else {
    const bool enough = who.clean.size() >= s.min_replicas;
    const bool disk_error = !enough && !s.disk_errors.empty() && !PICKET_MUTANT(recovery_disk_error);
    std::vector<ServerId> missing = who.silent;
    if (!enough && s.refusals_may_pass) {
      missing = Join(who.silent, who.failed);
    } else if (disk_error) {
      missing = Join(who.silent, s.disk_errors);
    }
    const bool wait = enough ? s.patient && !missing.empty() : !missing.empty() || s.more_may_report;
    if (wait && !PICKET_MUTANT(recovery_waits_for_members)) {
      std::string why = enough
                            ? "a response is expected soon"
                            : "fewer than min_write_replicas chunkservers have responded, not counting restarted ones";
      if (disk_error) why += "; repair the disk, or stop its chunkserver to continue without it after dead_after";
      return Wait(std::move(plan), missing, std::move(why));
    }
    if (const std::vector<size_t> sealed = NewestSealed(s, who.clean); !sealed.empty()) {
      plan.source = sealed[0];
      plan.length = s.members[plan.source].length;
      for (size_t i : sealed) {
        if (s.members[i].block_crcs == s.members[plan.source].block_crcs && s.members[i].length == plan.length) continue;
        return Contradiction(std::move(plan), "replicas that were sealed in the same write session differ");
      }
    } else {
      const CommonContent common = FindCommonContent(s.members, who.clean);
      plan.source = common.source;
      plan.length = common.length;
    }
  }

  uint64_t acked = s.floor;
  for (size_t i : plan.set) acked = std::max(acked, s.members[i].known_acked);
  if (s.limit) acked = std::min(acked, *s.limit);
  if (plan.length < acked && !PICKET_MUTANT(recovery_acked_length)) {
    std::string why = std::to_string(acked) + " bytes were acknowledged, but the replicas agree on only " +
                      std::to_string(plan.length);
    return Contradiction(std::move(plan), std::move(why));
  }
  return Finish(s, std::move(plan));
}

}  // namespace picket
