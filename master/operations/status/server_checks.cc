#include "master/operations/status/server_checks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/obs/units.h"

namespace picket {
namespace {

constexpr double kNearlyFullShare = 0.9;
constexpr double kLittleHeadroomShare = 0.85;
constexpr uint32_t kMuchDamage = 3;  // replicas; a good disk may have a bad sector now and then

// A server is named by its ID, because its address may belong to its replacement by now.
void JudgeMissedServers(const ClusterFacts& facts, CheckResults& results) {
  const proto::ActivityResponse& all = facts.activity;
  const size_t missed_count = all.missed_servers() - facts.without_disk.size();  // see JudgeDisks
  size_t unnamed = missed_count;
  uint64_t replaced = 0;
  for (const auto& missed : all.servers()) {
    const proto::Hop& hop = missed.report().hop();
    if (facts.without_disk.contains(ServerId(hop.server()))) continue;
    --unnamed;
    const std::string id = ToHex(hop.server());
    const std::string address = Endpoint(hop.host(), static_cast<uint16_t>(hop.port())).ToString();
    std::string finding = fmt::format("chunkserver {} at {} is {}", id, address, missed.report().state());
    if (facts.successors.contains(ServerId(hop.server()))) {
      // There is nothing to do about it, unless its disk may have a chunk that is missing.
      if (facts.census && facts.census->chunks[proto::Health::MISSING] == 0) continue;
      finding += "; a new server has replaced it at that address";
      ++replaced;
    }
    results.Report("chunkservers", finding);
    // 'picket admin report' lists only those that have registered with this master.
    const bool needs_action = !facts.successors.contains(ServerId(hop.server()));
    if (missed_count == 1 || (needs_action && hop.incarnation() == 0))
      results["chunkservers"].set_command("picket explain " + id);
  }
  results.Report("chunkservers", fmt::format("and {} more", unnamed), unnamed);
  for (const std::string& name : facts.vanished_servers) {
    results.Report("chunkservers", name + " does not answer, and has stopped sending heartbeats");
  }
  for (const std::string& finding : facts.ended_servers) results.Report("chunkservers", finding);
  if (results["chunkservers"].failures() == 0 && !facts.unreported_servers.empty()) {
    results["chunkservers"].set_remedy("Remove the cause that the server logs; it then reports by itself.");
    results["chunkservers"].set_command("journalctl -u 'picket-chunkserver*'");
  }
  for (const std::string& name : facts.unreported_servers) {
    results.Report("chunkservers", name + " has registered, but does not finish the report of its replicas");
  }
  if (replaced == 0 || replaced < results["chunkservers"].failures()) return;
  results["chunkservers"].set_remedy(
      "Wait: the master forgets a replaced server once it is dead and no chunk is missing.");
  results["chunkservers"].set_command("picket fsck /");
}

// A server without a disk is reported only here: it counts as dead, but starting it would not help.
void JudgeDisks(const ClusterFacts& facts, CheckResults& results) {
  for (const auto& [id, finding] : facts.without_disk) results.Report("disks", finding);
  for (const std::string& problem : facts.disk_problems) results.Report("disks", problem);
  if (facts.without_disk.empty() || !facts.disk_problems.empty()) return;
  results["disks"].set_remedy(
      "Mount or repair the disk; the server then uses it again by itself. For a new disk, run 'sudo picket cluster "
      "replace-disk' on its machine. If the server is gone for good, decommission it by its ID.");
  results["disks"].set_command("picket explain " + ToString(facts.without_disk.begin()->first));
}

void JudgeDamage(const ClusterFacts& facts, CheckResults& results) {
  for (const auto& [server, damage] : facts.damage) {
    if (damage.replicas() < kMuchDamage) continue;
    const int64_t last_ns = std::clamp<int64_t>(damage.last_ns(), 0, std::max<int64_t>(facts.now_ns, 0));
    results.Report(
        "damaged_disks",
        fmt::format("{} has found {} damaged replicas in {} within 30 days, the last {} ago", server, damage.replicas(),
                    Printable(damage.path()), RoughDuration(Nanos(facts.now_ns - last_ns))));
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
  JudgeMissedServers(facts, results);
  JudgeDisks(facts, results);
}

void JudgePorts(const ClusterFacts& facts, CheckResults& results) {
  for (const auto& [name, problem] : facts.unreachable) {
    results.Report("ports", fmt::format("{} is running, but the active master cannot reach it: {}", name, problem));
  }
  if (facts.untested_ports == 0) return;
  results["ports"].set_summary(CountOf(facts.untested_ports, "port is", "ports are") +
                               " still being tested; ask again in a minute");
}

void JudgeWrites(const ClusterFacts& facts, CheckResults& results) {
  for (const std::string& failure : facts.probe_failures) results.Report("write_probe", failure);
  if (facts.probes_passed) {
    results["write_probe"].set_summary(fmt::format("test writes have succeeded on {} of {} so far",
                                                   *facts.probes_passed,
                                                   CountOf(facts.servers_in_service, "chunkserver", "chunkservers")));
  }
  // Writers fail for these causes too, and the path from their hosts is then not to blame.
  if (!facts.probe_failures.empty() || results["disks"].failures() > 0 || results["space_left"].failures() > 0) return;
  for (const std::string& failure : facts.writer_failures) results.Report("client_writes", failure);
  // The probes excuse a server that stalls, so only real writes show one that does so all the time.
  for (const std::string& name : facts.stalling_servers) {
    if (facts.unreachable.contains(name)) continue;
    results.Report("client_writes", name + " sends heartbeats, but keeps failing to create replicas in time");
    results["client_writes"].set_remedy("Look for a slow disk, swapping or an overloaded link on that chunkserver.");
  }
}

void JudgeSpace(const ClusterFacts& facts, CheckResults& results) {
  const proto::ActivityResponse& all = facts.activity;
  if (all.total_bytes() <= facts.unwritable_bytes) return;
  const uint64_t total = all.total_bytes() - facts.unwritable_bytes;
  const double fill = 1 - static_cast<double>(all.free_bytes()) / static_cast<double>(total);
  results["space"].set_summary(
      fmt::format("{} of {} are free", FormatSizeRounded(all.free_bytes()), FormatSizeRounded(total)));
  if (fill >= kNearlyFullShare) results.Report("space", fmt::format("the disks are {:.0f}% full", fill * 100));
  if (fill > kLittleHeadroomShare) {
    results.Report("space_headroom",
                   fmt::format("{:.0f}% of the space is free, which may be too little for a repair", (1 - fill) * 100));
  }
}

// Space in total says nothing about a write, which needs it on several servers. Too few servers are another check.
void JudgeRoomForWrites(const ClusterFacts& facts, CheckResults& results) {
  const auto report = [&](checks::Id id, const std::string& consequence) {
    std::string text = fmt::format("{} of {} in service can store another chunk of {}, {}", facts.servers_with_room,
                                   CountOf(facts.servers_in_service, "chunkserver", "chunkservers"),
                                   FormatSizeRounded(facts.default_chunk_size), consequence);
    for (const std::string& server : facts.full_servers) text += "; " + server;
    results.Report(id, text);
  };
  const size_t not_full = facts.servers_with_room + facts.unwritable_servers.size();
  if (facts.activity.total_bytes() > facts.unwritable_bytes && facts.activity.free_bytes() == 0) {
    results.Report("space_left", "no chunkserver has free space");
  } else if (not_full < std::min(facts.servers_for_a_write, facts.servers_in_service) && !PICKET_MUTANT(verdict_room)) {
    report("space_left", fmt::format("and a write needs {}", facts.servers_for_a_write));
  } else if (not_full < std::min(facts.default_replication, facts.servers_in_service) && !PICKET_MUTANT(verdict_room)) {
    report("space", fmt::format("so new files get fewer than {} replicas", facts.default_replication));
  }
}

// More space would not help these servers, so the checks of the space leave them out.
void JudgeUnwritableServers(const ClusterFacts& facts, CheckResults& results) {
  if (facts.unwritable_servers.empty() || facts.servers_with_room >= facts.default_replication) return;
  if (results["disks"].failures() == 0 && results["encryption"].failures() == 0) {
    for (const std::string& server : facts.unwritable_servers) results.Report("disks", "chunkserver " + server);
  }
  if (facts.servers_with_room >= facts.servers_for_a_write) return;
  const checks::Id id = facts.servers_with_room == 0 ? checks::Id("any_chunkserver") : checks::Id("write_replicas");
  results.Report(
      id, fmt::format("{} of {} in service can store a chunk, and a write needs {}; {}", facts.servers_with_room,
                      CountOf(facts.servers_in_service, "chunkserver", "chunkservers"), facts.servers_for_a_write,
                      fmt::join(facts.unwritable_servers, "; ")));
  results[id].set_remedy(results["encryption"].failures() > 0
                             ? "Give these servers disks that are writable and encrypted, or add chunkservers."
                             : "Make the disks of these servers writable again, or add chunkservers.");
}

}  // namespace

void JudgeServers(const ClusterFacts& facts, CheckResults& results) {
  JudgeChunkservers(facts, results);
  JudgeDamage(facts, results);
  facts.encryption.Judge(results);
  JudgePorts(facts, results);
  JudgeSpace(facts, results);
  JudgeRoomForWrites(facts, results);
  JudgeUnwritableServers(facts, results);
  JudgeWrites(facts, results);
}

}  // namespace picket
