#include "master/status/verdict.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/etcd_version.h"
#include "common/base/printable.h"
#include "common/obs/health_checks.h"
#include "common/obs/units.h"
#include "master/admin/gateway_list.h"

namespace picket {
namespace {

constexpr double kNearlyFullShare = 0.9;
constexpr double kLittleHeadroomShare = 0.85;
constexpr uint64_t kMinMetadataFreeBytes = uint64_t{2} << 30;
constexpr int64_t kMaxClockOffsetMs = 10'000;
constexpr Nanos kCaNotice = 24h * 180;
constexpr Nanos kMaxBackupAge = 24h * 7;
constexpr Nanos kBackupAllowance = 10min;  // for taking one
constexpr Nanos kOldCensus = 1min;
constexpr size_t kMaxFindingBytes = 1024;

// "1 chunk has", "2 chunks have".
std::string CountOf(uint64_t count, std::string_view one, std::string_view several) {
  return fmt::format("{} {}", count, count == 1 ? one : several);
}

std::string RoughDuration(std::chrono::duration<double> duration) {
  if (duration < 2min) return fmt::format("{:.0f} s", std::max(duration / 1s, 0.0));
  if (duration < 2h) return fmt::format("{:.0f} min", duration / 1min);
  return duration < 48h ? fmt::format("{:.0f} h", duration / 1h) : fmt::format("{:.0f} days", duration / 24h);
}

std::string ExpiryText(Nanos left) {
  return left > 0ns ? "expires in " + RoughDuration(left) : "expired " + RoughDuration(-left) + " ago";
}

class CheckResults {
 public:
  CheckResults() {
    for (const checks::Definition& definition : checks::kAll) {
      proto::CheckResult& check = *response_.add_checks();
      check.set_name(std::string(definition.name));
      check.set_severity(std::string(definition.severity));
      check.set_alert(std::string(definition.alert));
      check.set_remedy(std::string(definition.remedy));
      check.set_command(std::string(definition.command));
    }
  }

  proto::CheckResult& operator[](checks::Id id) { return *response_.mutable_checks(static_cast<int>(id.index)); }

  // Does nothing if `finding` is empty or `failures` is 0.
  void Report(checks::Id id, std::string_view finding, uint64_t failures = 1) {
    if (finding.empty() || failures == 0) return;
    proto::CheckResult& check = (*this)[id];
    check.set_failures(check.failures() + failures);
    if (check.findings_size() < kMaxFindingsPerCheck) {
      check.add_findings(Printable(AbbreviatedMessage(finding, kMaxFindingBytes)));
    } else {
      check.set_findings(kMaxFindingsPerCheck - 1,
                         fmt::format("and {} more", check.failures() - kMaxFindingsPerCheck + 1));
    }
  }

  proto::ClusterStatusResponse Finish() && {
    const auto fails = [this](std::string_view severity) {
      return std::ranges::any_of(response_.checks(), [severity](const proto::CheckResult& check) {
        return check.failures() > 0 && check.severity() == severity;
      });
    };
    response_.set_verdict(fails(checks::kCritical) ? "critical" : fails(checks::kWarning) ? "degraded" : "healthy");
    return std::move(response_);
  }

 private:
  proto::ClusterStatusResponse response_;
};

void JudgeMaster(const ClusterFacts& facts, CheckResults& results) {
  const proto::ClusterReportResponse& master = facts.activity.cluster();
  results["active_master"].set_summary(
      fmt::format("{} is active in epoch {}", master.address(), master.epoch().number()));
  results.Report("active_master", facts.not_active);
  if (!facts.read_only.empty()) results.Report("metadata_writable", "the master is read-only: " + facts.read_only);
  results.Report("history", facts.history_lost);
  results.Report("safe_mode", facts.safe_mode);
  results.Report("metadata_scrub", facts.metadata_scrub);
  results.Report("audit_log", facts.audit_log);
  if (facts.metadata_free_bytes && *facts.metadata_free_bytes < kMinMetadataFreeBytes) {
    results.Report("metadata_space", fmt::format("the disk of master {} has {} free", master.address(),
                                                 FormatSizeRounded(*facts.metadata_free_bytes)));
  }
}

void JudgeChunkservers(const ClusterFacts& facts, CheckResults& results) {
  const proto::ActivityResponse& all = facts.activity;
  results["chunkservers"].set_summary(CountOf(all.live_servers(), "chunkserver is live", "chunkservers are live"));
  if (all.live_servers() == 0) {
    results.Report("any_chunkserver", "no chunkserver is live");
  } else if (facts.servers_in_service < facts.servers_for_a_write) {
    results.Report("write_replicas",
                   fmt::format("{} live and in service, but a write at the default replication needs {}",
                               CountOf(facts.servers_in_service, "chunkserver is", "chunkservers are"),
                               facts.servers_for_a_write));
  }
  for (const auto& missed : all.servers()) {
    const proto::Hop& hop = missed.report().hop();
    const Endpoint address(hop.host(), static_cast<uint16_t>(hop.port()));
    results.Report("chunkservers", fmt::format("chunkserver {} is {}", address.ToString(), missed.report().state()));
    // 'picket admin report' lists only those that have registered with this master.
    if (all.missed_servers() == 1 || hop.incarnation() == 0) {
      results["chunkservers"].set_command("picket explain " + ToHex(hop.server()));
    }
  }
  const uint32_t unnamed = all.missed_servers() - static_cast<uint32_t>(all.servers_size());
  results.Report("chunkservers", fmt::format("and {} more", unnamed), unnamed);
  for (const std::string& problem : facts.disk_problems) results.Report("disks", problem);
}

void JudgePorts(const ClusterFacts& facts, CheckResults& results) {
  for (const auto& [name, problem] : facts.unreachable) {
    results.Report("ports", fmt::format("{} is running, but the active master cannot reach it: {}", name, problem));
  }
  if (facts.untested_ports == 0) return;
  results["ports"].set_summary(CountOf(facts.untested_ports, "port is", "ports are") +
                               " still being tested; ask again in a minute");
}

void JudgeSpace(const proto::ActivityResponse& all, CheckResults& results) {
  if (all.total_bytes() == 0) return;
  const double fill = 1 - static_cast<double>(all.free_bytes()) / static_cast<double>(all.total_bytes());
  results["space"].set_summary(
      fmt::format("{} of {} are free", FormatSizeRounded(all.free_bytes()), FormatSizeRounded(all.total_bytes())));
  if (all.free_bytes() == 0) results.Report("space_left", "no chunkserver has free space");
  if (fill >= kNearlyFullShare) results.Report("space", fmt::format("the disks are {:.0f}% full", fill * 100));
  if (fill > kLittleHeadroomShare) {
    results.Report("space_headroom",
                   fmt::format("{:.0f}% of the space is free, which may be too little for a repair", (1 - fill) * 100));
  }
}

void JudgeChunks(const ClusterFacts& facts, CheckResults& results) {
  const auto report = [&results](checks::Id id, uint64_t count, std::string_view what) {
    results.Report(id, fmt::format("{} {}", CountOf(count, "chunk has", "chunks have"), what), count);
  };
  const bool any_coded = facts.census && facts.census->coding.coded().chunks() > 0;
  // The repair queue leaves out the chunks whose repair is delayed or blocked.
  report("last_replica", std::max(facts.chunks_with_last_replica, any_coded ? facts.census->without_spare_fragment : 0),
         any_coded ? "one replica left, or no spare fragment" : "one replica left");
  if (facts.blocked_repairs > 0) {
    results.Report("repair",
                   fmt::format("{} cannot be {}", CountOf(facts.blocked_repairs, "chunk", "chunks"),
                               any_coded ? "re-replicated or rebuilt" : "re-replicated"),
                   facts.blocked_repairs);
    results["replication"].set_remedy("Remove what blocks the repair, which then starts by itself.");
    if (any_coded) {
      results["repair"].set_remedy(
          "Start or add chunkservers: each fragment of a coded chunk needs its own. Lowering the replication helps "
          "only files that are not coded.");
    }
  }
  if (!facts.census) return results["replication"].set_summary("the chunks are still being counted");
  using proto::Health;
  const auto& chunks = facts.census->chunks;
  const uint64_t unadopted = facts.census->awaiting_adoption;
  if (unadopted > 0) {
    report("chunks_readable", unadopted,
           "no readable replica, but may be among the replicas and fragments that are newer than the master's "
           "metadata");
    results["chunks_readable"].set_remedy("Adopt the newer replicas and fragments before you delete anything.");
    results["chunks_readable"].set_command("picket admin adopt --dry-run");
  }
  report("chunks_readable", chunks[Health::MISSING] + chunks[Health::LOST] - unadopted,
         any_coded ? "no readable replica, or too few fragments" : "no readable replica");
  report("chunks_readable", chunks[Health::CONTRADICTORY], "replicas that contradict each other");
  report("replication", chunks[Health::UNDER_GOAL], any_coded ? "too few replicas or fragments" : "too few replicas");
  report("open_chunks", chunks[Health::STUCK], "only replicas that need a lease recovery");
  const uint64_t blocked = facts.census->blocked_conversions;
  results.Report(
      "coding",
      fmt::format("{} cannot be erasure coded: {}", CountOf(blocked, "chunk", "chunks"), facts.census->coding_lack),
      blocked);
  const uint64_t ahead = facts.census->ahead;
  results.Report("metadata_current", CountOf(ahead, "replica is", "replicas are") + " newer than the master's metadata",
                 ahead);
  if (chunks[Health::HEALTHY] + chunks[Health::BEING_WRITTEN] < facts.census->total) return;
  results["replication"].set_summary(facts.census_age < kOldCensus
                                         ? "every chunk has its replicas"
                                         : "every chunk had its replicas " + RoughDuration(facts.census_age) + " ago");
}

void JudgeStandbys(const ClusterFacts& facts, CheckResults& results) {
  const proto::GroupStatusResponse& group = facts.group;
  if (group.group().empty()) return results["standbys"].set_summary("a single master, without fail-over");
  uint64_t ready = 0;
  for (const auto& member : group.members()) {
    if (member.address() == group.self().address()) continue;
    if (member.role() == "unreachable") {
      results.Report("standbys", fmt::format("master {} is down or cannot reach etcd", member.address()));
    } else if (!member.problem().empty()) {
      results.Report("standbys", fmt::format("master {} cannot take over: {}", member.address(), member.problem()));
    } else if (facts.unreachable.contains("master " + member.address())) {
      results.Report("standbys", fmt::format("master {} could not serve: its port is unreachable", member.address()));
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

void JudgeGateways(const ClusterFacts& facts, CheckResults& results) {
  for (const proto::KnownGateway& gateway : facts.gateways) {
    if (gateway.state() == proto::KnownGateway::RUNNING) continue;
    results.Report("gateways",
                   fmt::format("gateway {} {} {} ago", GatewayAddress(gateway.info()).ToString(),
                               gateway.state() == proto::KnownGateway::STOPPED ? "was stopped" : "went silent",
                               RoughDuration(Nanos(facts.now_ns - gateway.since_ns()))));
  }
  const uint64_t running = facts.gateways.size() - results["gateways"].failures();
  results["gateways"].set_summary(facts.gateways.empty() ? "the cluster has no gateway"
                                                         : CountOf(running, "gateway is", "gateways are") + " running");
}

void JudgeCertificates(const ClusterFacts& facts, CheckResults& results) {
  if (!facts.ca_expires_ns) results["certificates"].set_summary("security is off");
  if (facts.ca_expires_ns && Nanos(*facts.ca_expires_ns - facts.now_ns) < kCaNotice) {
    results.Report("ca", "the cluster's CA " + ExpiryText(Nanos(*facts.ca_expires_ns - facts.now_ns)));
  }
  Nanos first = Nanos::max();
  for (const ClusterFacts::Certificate& certificate : facts.certificates) {
    const Nanos left(certificate.expires_ns - facts.now_ns);
    first = std::min(first, left);
    // Renewal begins at half of the lifetime.
    if (left >= Nanos(certificate.expires_ns - certificate.issued_ns) / 3) continue;
    results.Report("certificates", fmt::format("the certificate of {} {}", certificate.holder, ExpiryText(left)));
  }
  if (!facts.certificates.empty()) results["certificates"].set_summary("the next certificate " + ExpiryText(first));
}

void JudgePeers(const ClusterFacts& facts, CheckResults& results) {
  const proto::ClusterReportResponse& master = facts.activity.cluster();
  for (const ClusterFacts::Peer& peer : facts.peers) {
    if (peer.clock_offset_ms > kMaxClockOffsetMs || peer.clock_offset_ms < -kMaxClockOffsetMs) {
      const std::chrono::duration<double, std::milli> offset(peer.clock_offset_ms);
      results.Report("clocks", fmt::format("the clock of {} is {} {} that of master {}", peer.name,
                                           RoughDuration(std::chrono::abs(offset)),
                                           peer.clock_offset_ms > 0 ? "ahead of" : "behind", master.address()));
    }
    if (peer.software == master.software()) continue;
    results.Report("versions",
                   fmt::format("{} runs {}, and the active master runs {}", peer.name,
                               peer.software.empty() ? "an earlier release" : peer.software, master.software()));
  }
  if (results["clocks"].failures() == 0) {
    results["clocks"].set_summary(fmt::format("the clocks agree within {} s", kMaxClockOffsetMs / 1000));
  }
  if (results["versions"].failures() == 0) results["versions"].set_summary("all servers run " + master.software());
}

void JudgeBackups(const ClusterFacts& facts, CheckResults& results) {
  const ClusterFacts::Backups& backups = facts.backups;
  Nanos age = std::chrono::milliseconds(facts.activity.cluster().uptime_ms());
  std::string last = "no metadata backup since this master became active " + RoughDuration(age) + " ago";
  if (backups.last_ns != 0) {
    const Nanos since_last(facts.now_ns - backups.last_ns);
    last = "the last metadata backup was taken " + RoughDuration(since_last) + " ago";
    age = std::min(age, since_last);  // another master may have a newer one
  }
  results["backup"].set_summary(last);
  if (backups.period == 0ns) {
    if (age > kMaxBackupAge) results.Report("backup", last);
  } else if (!backups.failure.empty()) {
    results.Report("scheduled_backup", "the scheduled backup failed: " + backups.failure);
  } else if ((age - kBackupAllowance) / 2 > backups.period) {
    results.Report("scheduled_backup", fmt::format("{}, but one is due every {}", last, RoughDuration(backups.period)));
  }
}

}  // namespace

proto::ClusterStatusResponse JudgeCluster(const ClusterFacts& facts) {
  CheckResults results;
  JudgeMaster(facts, results);
  JudgeChunkservers(facts, results);
  JudgeSpace(facts.activity, results);
  JudgeChunks(facts, results);
  JudgePorts(facts, results);
  JudgeStandbys(facts, results);
  JudgeEtcd(facts, results);
  JudgeEtcdVersions(facts, results);
  JudgeGateways(facts, results);
  JudgeCertificates(facts, results);
  JudgePeers(facts, results);
  JudgeBackups(facts, results);
  return std::move(results).Finish();
}

}  // namespace picket
