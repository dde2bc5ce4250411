#include "master/operations/status/group_checks.h"

#include <fmt/format.h>

#include "common/base/etcd_version.h"
#include "common/obs/units.h"

namespace picket {
namespace {

void JudgeStandbys(const ClusterFacts& facts, CheckResults& results) {
  const proto::GroupStatusResponse& group = facts.group;
  if (group.group().empty()) return results["standbys"].set_summary("a single master, without fail-over");
  if (!group.self().problem().empty() && facts.not_active.empty() && facts.history_lost.empty()) {
    results.Report("standbys", fmt::format("master {}: {}", group.self().address(), group.self().problem()));
  }
  uint64_t ready = 0;
  for (const auto& member : group.members()) {
    if (member.address() == group.self().address()) continue;
    if (member.role() == "unreachable") {
      results.Report("standbys", fmt::format("master {} is down or cannot reach etcd", member.address()));
    } else if (!member.problem().empty()) {
      results.Report("standbys", fmt::format("master {} cannot take over: {}", member.address(), member.problem()));
    } else if (facts.unreachable.contains("master " + member.address())) {
      results.Report("standbys", fmt::format("master {} could not serve: its port is unreachable", member.address()));
    } else if (const auto silent = facts.silent_standbys.find(member.address());
               silent != facts.silent_standbys.end()) {
      results.Report("standbys", fmt::format("master {} does not answer: {}", member.address(), silent->second));
    } else {
      ++ready;
    }
  }
  for (const std::string& address : facts.joining_masters) {
    results.Report(
        "standbys",
        fmt::format("master {} was admitted but is not running; finish 'picket cluster join' there", address));
  }
  if (ready == 0) return results.Report("failover", "no standby is ready to take over");
  results["standbys"].set_summary(CountOf(ready, "standby is", "standbys are") + " ready to take over");
}

// Comes after the other findings about etcd, whose remedy is the more urgent one.
void JudgeEtcdVersions(const ClusterFacts& facts, CheckResults& results) {
  for (const auto& member : facts.group.etcd_members()) {
    const auto old = ShortcomingOfEtcd(member.version());
    if (!old) continue;
    if (results["etcd"].failures() == 0) {
      results["etcd"].set_remedy(fmt::format("Upgrade one member at a time to {}.", kEtcdVersionsNeeded));
      results["etcd"].set_command("etcd --version");
    }
    results.Report("etcd", fmt::format("the etcd member at {} has {}", member.address(), old->text));
  }
}

void JudgeEtcd(const ClusterFacts& facts, CheckResults& results) {
  if (facts.group.group().empty()) return;
  uint64_t healthy = 0;
  uint64_t voters = 0;
  for (const auto& member : facts.group.etcd_members()) {
    if (!member.learner()) ++voters;
    if (member.problem().empty()) {
      ++healthy;
    } else {
      results.Report("etcd", fmt::format("the etcd member at {} {}", member.address(), member.problem()));
    }
  }
  if (!facts.group.etcd_managed()) {
    results["etcd"].set_command("systemctl status etcd");
  } else if (voters > 0 && voters < 3 && results["failover"].failures() == 0) {
    results.Report("failover", fmt::format("etcd has {}, and needs 3 to survive the loss of any machine",
                                           CountOf(voters, "voting member", "voting members")));
  }
  for (const std::string& warning : facts.group.warnings()) results.Report("etcd", warning);
  if (healthy > 0) results["etcd"].set_summary(CountOf(healthy, "etcd member answers", "etcd members answer"));
  // The master rejects changes at three quarters.
  if (const uint64_t used = facts.group.etcd_used_bytes(); used > facts.etcd_quota / 2) {
    results.Report("etcd_space", fmt::format("etcd uses {} of its quota of {}", FormatSizeRounded(used),
                                             FormatSizeRounded(facts.etcd_quota)));
  }
}

}  // namespace

void JudgeGroup(const ClusterFacts& facts, CheckResults& results) {
  JudgeStandbys(facts, results);
  JudgeEtcd(facts, results);
  JudgeEtcdVersions(facts, results);
}

}  // namespace picket
