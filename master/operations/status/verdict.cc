#include "master/operations/status/verdict.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/clock_offset.h"
#include "common/base/mutation.h"
#include "common/obs/units.h"
#include "common/security/certificate_start.h"
#include "master/operations/admin/gateway_list.h"
#include "master/operations/status/check_results.h"
#include "master/operations/status/chunk_checks.h"
#include "master/operations/status/group_checks.h"
#include "master/operations/status/overload_checks.h"
#include "master/operations/status/server_checks.h"

namespace picket {
namespace {

constexpr uint64_t kMinMetadataFreeBytes = uint64_t{2} << 30;
constexpr Nanos kCaNotice = 24h * 180;
constexpr Nanos kMaxBackupAge = 24h * 7;
constexpr Nanos kBackupAllowance = 10min;  // for taking one

std::string ExpiryText(Nanos left) {
  return left > 0ns ? "expires in " + RoughDuration(left) : "expired " + RoughDuration(-left) + " ago";
}

void JudgeSafeMode(const ClusterFacts& facts, CheckResults& results) {
  if (facts.safe_mode.empty()) return;
  results.Report("safe_mode", facts.safe_mode);
  proto::CheckResult& check = results["safe_mode"];
  switch (facts.safe_mode_cause) {
    case ClusterFacts::SafeModeCause::kStartup:
      return check.set_remedy("Wait: it ends by itself when the replicas are reported and counted.");
    case ClusterFacts::SafeModeCause::kOperator:
      return check.set_remedy("When the work that needed it is done, leave safe mode: 'picket admin safemode leave'.");
    case ClusterFacts::SafeModeCause::kLostChunks:
      return check.set_remedy(
          "Every chunkserver has reported, and chunks are still missing. Bring back the disks that held them, or go on "
          "without them: 'picket admin safemode force-exit'.");
    case ClusterFacts::SafeModeCause::kAbsentServers:
      return;  // the check's own remedy
  }
}

void JudgeMaster(const ClusterFacts& facts, CheckResults& results) {
  const proto::ClusterReportResponse& master = facts.activity.cluster();
  results["active_master"].set_summary(
      fmt::format("{} is active in epoch {}", master.address(), master.epoch().number()));
  results.Report("active_master", facts.not_active);
  if (!facts.read_only.empty()) results.Report("metadata_writable", "the master is read-only: " + facts.read_only);
  if (facts.read_only.empty()) results.Report("metadata_writable", facts.disk_problem);
  results.Report("history", facts.history_lost);
  JudgeSafeMode(facts, results);
  results.Report("metadata_scrub", facts.metadata_scrub);
  results.Report("audit_log", facts.audit_log);
  if (facts.metadata_free_bytes && *facts.metadata_free_bytes < kMinMetadataFreeBytes) {
    results.Report("metadata_space", fmt::format("the disk of master {} has {} free", master.address(),
                                                 FormatSizeRounded(*facts.metadata_free_bytes)));
  }
}

void JudgeGateways(const ClusterFacts& facts, CheckResults& results) {
  uint64_t with_s3 = 0;
  for (const proto::KnownGateway& gateway : facts.gateways) {
    if (gateway.state() == proto::KnownGateway::RUNNING) {
      if (gateway.info().s3_port() != 0) ++with_s3;
      continue;
    }
    results.Report("gateways",
                   fmt::format("gateway {} {} {} ago", GatewayAddress(gateway.info()).ToString(),
                               gateway.state() == proto::KnownGateway::STOPPED ? "was stopped" : "went silent",
                               RoughDuration(Nanos(facts.now_ns - gateway.since_ns()))));
  }
  const uint64_t running = facts.gateways.size() - results["gateways"].failures();
  const std::string s3 = with_s3 == 0 ? "" : fmt::format(", {} with S3", with_s3);
  results["gateways"].set_summary(facts.gateways.empty()
                                      ? "the cluster has no gateway"
                                      : CountOf(running, "gateway is", "gateways are") + " running" + s3);
  if (results["gateways"].failures() == 0 && !facts.gateway_problems.empty()) {
    results["gateways"].set_remedy("Open the way from that gateway's machine to the chunkservers' ports.");
    results["gateways"].set_command("picket admin report");
  }
  for (const std::string& problem : facts.gateway_problems) results.Report("gateways", problem);
}

// Returns how long the first of them lasts. ACME's clients renew when a third of the lifetime is left, so the notice is
// shorter than that.
Nanos JudgeS3Certificates(const ClusterFacts& facts, CheckResults& results) {
  constexpr Nanos kLongestNotice = 24h * 30;
  const uint64_t other_failures = results["certificates"].failures();
  Nanos first = Nanos::max();
  for (const auto& [gateway, certificate] : facts.s3_certificates) {
    const int64_t until_ns = std::max<int64_t>(certificate.valid_until_ns(), 0);
    const Nanos lifetime(until_ns - std::clamp<int64_t>(certificate.valid_from_ns(), 0, until_ns));
    const Nanos left(until_ns - facts.now_ns);
    first = std::min(first, left);
    const std::string& problem = certificate.problem();
    if (problem.empty() && left >= std::min(lifetime / 4, kLongestNotice)) continue;
    results.Report("certificates", fmt::format("the s3_certificate of {} {}{}", gateway, ExpiryText(left),
                                               problem.empty() ? "" : ": " + problem));
  }
  if (other_failures == 0 && results["certificates"].failures() > 0) {
    results["certificates"].set_remedy(
        "Put a valid certificate into that gateway's s3_certificate; it needs no restart.");
    results["certificates"].set_command("picket gateway ls");
  }
  return first;
}

void JudgeCertificates(const ClusterFacts& facts, CheckResults& results) {
  if (!facts.ca_expires_ns) results["certificates"].set_summary("security is off");
  if (facts.ca_expires_ns && Nanos(*facts.ca_expires_ns - facts.now_ns) < kCaNotice) {
    results.Report("ca", "the cluster's CA " + ExpiryText(Nanos(*facts.ca_expires_ns - facts.now_ns)));
  }
  if (!facts.unsaved_authority.empty()) {
    results.Report("saved_key",
                   fmt::format("a restore needs the key of the new CA {}, and no copy of it has been confirmed",
                               facts.unsaved_authority.substr(0, 16)));
  }
  Nanos first = Nanos::max();
  for (const ClusterFacts::Certificate& certificate : facts.certificates) {
    const Nanos left(certificate.expires_ns - facts.now_ns);
    first = std::min(first, left);
    if (pki::BeginsAfter(certificate.issued_ns, facts.now_ns)) {
      const Nanos wait = Nanos(certificate.issued_ns - facts.now_ns) - pki::kBackdating;
      results.Report("certificates", fmt::format("the certificate of {} begins only in {}, so HTTPS clients refuse it",
                                                 certificate.holder, RoughDuration(wait)));
      results["certificates"].set_remedy(
          "Check the master's clock. If it is right and the safe clock is not ahead of it, a running server gets a new "
          "certificate within a minute, and a monitor with its next command.");
      results["certificates"].set_command("picket admin clock");
      continue;
    }
    // Renewal begins at half of the lifetime.
    if (left >= Nanos(certificate.expires_ns - certificate.issued_ns) / 3) continue;
    results.Report("certificates", fmt::format("the certificate of {} {}", certificate.holder, ExpiryText(left)));
  }
  first = std::min(first, JudgeS3Certificates(facts, results));
  if (first != Nanos::max()) results["certificates"].set_summary("the next certificate " + ExpiryText(first));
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
  for (const std::string& finding : facts.wrong_clocks) results.Report("clocks", finding);
  if (results["clocks"].failures() == 0) {
    results["clocks"].set_summary(fmt::format("the clocks agree within {} s", kMaxClockOffsetMs / 1000));
  }
  if (results["versions"].failures() == 0) results["versions"].set_summary("all servers run " + master.software());
}

void JudgeBackups(const ClusterFacts& facts, CheckResults& results) {
  const ClusterFacts::Backups& backups = facts.backups;
  // The standbys of a group hold copies of the metadata.
  const bool has_standby = std::ranges::any_of(
      facts.group.members(), [&facts](const auto& member) { return member.address() != facts.group.self().address(); });
  Nanos age = std::chrono::milliseconds(facts.activity.cluster().uptime_ms());
  std::string last = "no metadata backup since this master became active " + RoughDuration(age) + " ago";
  if (backups.last_ns != 0) {
    const Nanos since_last(facts.now_ns - backups.last_ns);
    last = "the last metadata backup was taken " + RoughDuration(since_last) + " ago";
    // Another master may know of a newer one, and a schedule needs time after a start.
    age = has_standby || backups.period > 0ns ? std::min(age, since_last) : since_last;
  }
  results.Report(
      "snapshot_schedules",
      fmt::format("{} failed to take a snapshot", CountOf(facts.failing_schedules, "schedule has", "schedules have")),
      facts.failing_schedules);
  results.Report("locks", facts.suspended_locks);
  for (const std::string& problem : facts.volume_problems) results.Report("volumes", problem);
  const auto behind = [](size_t count) { return CountOf(count, "mirror is", "mirrors are") + " late or failing"; };
  results.Report("mirrors", behind(facts.mirrors_behind), facts.mirrors_behind);
  results.Report("user_mirrors", behind(facts.user_mirrors_behind), facts.user_mirrors_behind);
  results.Report("archive", facts.archive.problem);
  if (facts.archive.problem.empty()) results["archive"].set_summary(facts.archive.summary);
  if (backups.last_ns == 0 && !has_standby && !PICKET_MUTANT(verdict_first_backup)) {
    results.Report("first_backup", "the only master knows of no backup of its metadata");
  } else {
    results["backup"].set_summary(last);
  }
  if (backups.period == 0ns) {
    if (age > kMaxBackupAge) results.Report("backup", last);
  } else if (!backups.failure.empty()) {
    results.Report("scheduled_backup", "the scheduled backup failed: " + backups.failure);
  } else if ((age - kBackupAllowance) / 2 > backups.period) {
    results.Report("scheduled_backup", fmt::format("{}, but one is due every {}", last, RoughDuration(backups.period)));
  }
}

void JudgeBackgroundWork(const ClusterFacts& facts, CheckResults& results) {
  proto::CheckResult& tasks = results["background_tasks"];
  if (facts.repair_is_off) {
    results.Report("background_tasks", "repair is off: repair_max_clones is 0");
    tasks.set_remedy("Set repair_max_clones above 0, and restart the master.");
  }
  // The tasks stop by design while the master cannot change anything, which is a check of its own.
  if (facts.not_active.empty() && facts.read_only.empty() && facts.history_lost.empty()) {
    for (const BackgroundTasks::Trouble& trouble : facts.task_troubles) {
      results.Report("background_tasks", trouble.text);
      if (tasks.failures() > 1) continue;
      if (trouble.too_slow) {
        tasks.set_remedy("Let it catch up: delete less for a while, or give the master a faster disk.");
        tasks.set_command("picket cluster status");
      } else if (!trouble.command.empty()) {
        tasks.set_remedy("Remove what the work waits for; it then goes on by itself.");
        tasks.set_command(trouble.command);
      }
    }
  }
  if (tasks.failures() == 0 && !facts.server_task_troubles.empty()) {
    tasks.set_remedy("Remove the cause on that chunkserver, which then tries again by itself.");
    tasks.set_command("journalctl -u 'picket-chunkserver*'");
  }
  for (const std::string& trouble : facts.server_task_troubles) results.Report("background_tasks", trouble);
  results.Report("safe_clock", facts.deletion_delay);
  results["s3_expiry"].set_summary(facts.expiry_summary);
  for (const std::string& problem : facts.expiry_problems) results.Report("s3_expiry", problem);
  for (const std::string& problem : facts.scrub_problems) results.Report("scrub", problem);
}

void JudgeWorkOfStandbys(const ClusterFacts& facts, CheckResults& results) {
  for (const proto::GroupStatusResponse& standby : facts.standbys) {
    const auto report = [&](checks::Id id, const std::string& problem) {
      if (!problem.empty()) results.Report(id, fmt::format("standby {}: {}", standby.self().address(), problem));
    };
    if (results["metadata_scrub"].failures() == 0 && !standby.scrub_failure().empty()) {
      results["metadata_scrub"].set_command("journalctl -u picket-master");
    }
    report("metadata_scrub", standby.scrub_failure());
    report("scrub", standby.scrub_delay());
    if (results["background_tasks"].failures() == 0 && !standby.task_troubles().empty()) {
      results["background_tasks"].set_remedy("Remove the cause on that standby, which then tries again by itself.");
    }
    for (const std::string& trouble : standby.task_troubles()) report("background_tasks", trouble);
  }
}

}  // namespace

proto::ClusterStatusResponse JudgeCluster(const ClusterFacts& facts) {
  CheckResults results;
  JudgeMaster(facts, results);
  JudgeServers(facts, results);
  JudgeData(facts, results);
  JudgeGroup(facts, results);
  JudgeGateways(facts, results);
  JudgeOverload(facts, results);
  JudgeCertificates(facts, results);
  JudgePeers(facts, results);
  JudgeBackups(facts, results);
  JudgeBackgroundWork(facts, results);
  JudgeWorkOfStandbys(facts, results);
  proto::ClusterStatusResponse response = std::move(results).Finish();
  StateMargin(facts, &response);
  return response;
}

}  // namespace picket
