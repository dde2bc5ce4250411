#include "master/operations/status/chunk_checks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <vector>

#include "common/base/mutation.h"

namespace picket {
namespace {

constexpr Nanos kOldCensus = 1min;

bool AllHaveTheirReplicas(const ChunkCensus::Counts& census) {
  return census.chunks[proto::Health::HEALTHY] + census.chunks[proto::Health::BEING_WRITTEN] >= census.total;
}

// Of a count from the repair queue. Deleted files are repaired too, for their last readers, but are no cause for alarm.
uint64_t WithoutDeletedFiles(const ClusterFacts& facts, uint64_t queued) {
  if (!facts.census) return queued;
  if (!AllHaveTheirReplicas(*facts.census)) {
    const auto& chunks = facts.census->chunks;
    const uint64_t complete = chunks[proto::Health::HEALTHY] + chunks[proto::Health::BEING_WRITTEN];
    return std::min<uint64_t>(queued, facts.census->total - complete);
  }
  return queued - std::min(queued, facts.census->written_off);
}

void JudgeChunks(const ClusterFacts& facts, CheckResults& results) {
  const auto report = [&results](checks::Id id, uint64_t count, std::string_view what) {
    results.Report(id, fmt::format("{} {}", CountOf(count, "chunk has", "chunks have"), what), count);
  };
  const bool any_coded = facts.census && facts.census->coding.coded().chunks() > 0;
  // The repair queue leaves out the chunks whose repair is delayed or blocked.
  const uint64_t queued_last = WithoutDeletedFiles(facts, facts.chunks_with_last_replica);
  report("last_replica", std::max(queued_last, facts.census ? facts.census->on_last_copy : 0),
         any_coded ? "one replica left, or no spare fragment" : "one replica left");
  if (const uint64_t unrepairable = WithoutDeletedFiles(facts, facts.blocked_repairs); unrepairable > 0) {
    results.Report("repair",
                   fmt::format("{} cannot be {}", CountOf(unrepairable, "chunk", "chunks"),
                               any_coded ? "re-replicated or rebuilt" : "re-replicated"),
                   unrepairable);
    if (any_coded) {
      results["repair"].set_remedy(
          "Start or add chunkservers: each fragment of a coded chunk needs its own. Lowering the replication helps "
          "only files that are not coded.");
    }
    if (facts.census && unrepairable <= facts.census->unreadable) {
      results["repair"].set_remedy("These chunks have no source: follow the remedy of chunks_readable.");
    }
  }
  if (!facts.census) return results["replication"].set_summary("unknown until the chunks are counted");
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
  uint64_t under_goal = PICKET_MUTANT(verdict_under_goal) ? 0 : chunks[Health::UNDER_GOAL];
  if (PICKET_MUTANT(verdict_false_alarm)) under_goal += chunks[Health::HEALTHY];
  report("replication", under_goal, any_coded ? "too few replicas or fragments" : "too few replicas");
  report("open_chunks", chunks[Health::STUCK], "only replicas that need a lease recovery");
  const uint64_t blocked = facts.census->blocked_conversions;
  results.Report(
      "coding",
      fmt::format("{} cannot be erasure coded: {}", CountOf(blocked, "chunk", "chunks"), facts.census->coding_lack),
      blocked);
  const uint64_t ahead = facts.census->ahead;
  results.Report("metadata_current", CountOf(ahead, "replica is", "replicas are") + " newer than the master's metadata",
                 ahead);
  if (!AllHaveTheirReplicas(*facts.census) || facts.census_is_outdated) return;
  results["replication"].set_summary(facts.census_age < kOldCensus
                                         ? "every chunk has its replicas"
                                         : "every chunk had its replicas " + RoughDuration(facts.census_age) + " ago");
}

// Waiting is the remedy only if the repair can succeed.
void AdviseOnRepair(const ClusterFacts& facts, CheckResults& results) {
  const size_t needed = facts.census ? facts.census->highest_unmet_goal : 0;
  proto::CheckResult& check = results["replication"];
  if (needed > facts.servers_in_service) {
    check.set_remedy(fmt::format(
        "Start or add chunkservers: the chunks need {}, and {} in service. Or store the files with fewer replicas or "
        "fragments.",
        needed, CountOf(facts.servers_in_service, "is", "are")));
    check.set_command("picket admin report");
  } else if (facts.blocked_repairs > 0) {
    check.set_remedy("Remove what blocks the repair, which then starts by itself.");
  } else if (needed > 0 && facts.repair_is_off) {
    check.set_remedy("Set repair_max_clones above 0, and restart the master.");
  } else if (needed > 0 && !facts.safe_mode.empty() && facts.safe_mode_cause != ClusterFacts::SafeModeCause::kStartup) {
    check.set_remedy("End safe mode, in which nothing is repaired.");
    check.set_command("picket admin safemode get");
  } else if (needed > 0 && facts.repair_starts_in > 0ns) {
    check.set_remedy(fmt::format(
        "Wait for the repair, which starts by itself in {} at the earliest: a new master first gives the chunkservers "
        "time to register.",
        RoughDuration(facts.repair_starts_in)));
  } else if (needed > 0 && facts.census->open_under_goal == facts.census->chunks[proto::Health::UNDER_GOAL]) {
    check.set_remedy("Wait: a chunk that is open for writing is repaired when it is closed, or else within minutes.");
    check.set_command("picket fsck /");
  }
}

void JudgePlacement(const ChunkCensus::Counts& census, CheckResults& results) {
  if (PICKET_MUTANT(verdict_placement)) return;
  for (size_t i = 0; i < census.levels.size(); ++i) {
    const uint64_t count = census.levels[i].misplaced;
    results.Report(
        "placement",
        fmt::format("{} too many replicas or fragments {} one {}", CountOf(count, "chunk has", "chunks have"),
                    i == kRackLevel ? "in" : "on", kMarginLevels[i]),
        count);
  }
  results["placement"].set_failures(census.misplaced);  // a chunk can fail at several levels
}

// REQUIRES: the data survives the loss of a server.
std::string SurvivalText(const ChunkCensus::Counts& census) {
  std::vector<std::string> survived;  // "any 2 hosts"
  std::vector<std::string> fatal;     // "a rack"
  for (size_t i = 0; i < census.levels.size(); ++i) {
    const uint32_t losses = census.levels[i].margin;
    if (losses == 0) {
      fatal.push_back(fmt::format("a {}", kMarginLevels[i]));
    } else {
      survived.push_back(fmt::format("any {} {}{}", losses, kMarginLevels[i], losses == 1 ? "" : "s"));
    }
  }
  std::string text = "All data survives the loss of " + survived.front();
  for (size_t i = 1; i < survived.size(); ++i) text += (i + 1 == survived.size() ? " and " : ", ") + survived[i];
  if (!fatal.empty()) text += fmt::format(", but not of {}", fmt::join(fatal, " or "));
  return text + ".";
}

std::string MarginText(const ChunkCensus::Counts& census) {
  if (census.total == 0) return "The cluster stores no data yet.";
  if (census.unreadable > 0) {
    return fmt::format("Some data cannot be read now: {} of {}.", census.unreadable,
                       CountOf(census.total, "chunk", "chunks"));
  }
  const ChunkCensus::Level& servers = census.levels[kServerLevel];
  if (servers.margin == 0) {
    return fmt::format("The loss of one server can lose data: {} of {} would not survive it.", servers.chunks,
                       CountOf(census.total, "chunk", "chunks"));
  }
  return SurvivalText(census);
}

// No chunk outlasts the metadata (I763). Returns whether that lowers the margin.
bool LimitByMetadata(const ClusterFacts& facts, ChunkCensus::Counts* census) {
  bool limited = false;
  for (const auto& [index, sites] : {std::pair(kHostLevel, facts.metadata_hosts), {kRackLevel, facts.metadata_racks}}) {
    const auto losses = static_cast<uint32_t>(std::max<size_t>(sites, 1) - 1);
    ChunkCensus::Level& level = census->levels[index];
    if (losses >= level.margin || PICKET_MUTANT(verdict_margin_metadata)) continue;
    level.margin = losses;
    level.chunks = census->total;
    limited = true;
  }
  return limited;
}

}  // namespace

void JudgeData(const ClusterFacts& facts, CheckResults& results) {
  results.Report("census", facts.census_problem);
  if (facts.census_is_outdated && facts.census_problem.empty()) {
    results.Report("census",
                   "servers or replicas have changed since the last count, so the state of the data is not known yet");
  }
  JudgeChunks(facts, results);
  AdviseOnRepair(facts, results);
  if (facts.census) JudgePlacement(*facts.census, results);
  results.Report("open_chunks", "lease recovery cannot close " + CountOf(facts.waiting_recoveries, "file", "files"),
                 facts.waiting_recoveries);
  if (facts.waiting_recoveries > 0) {
    results["open_chunks"].set_remedy(
        "Start the chunks' servers. If a file has no replica left, close it with 'picket chunk mend PATH'.");
  }
}

void StateMargin(const ClusterFacts& facts, proto::ClusterStatusResponse* response) {
  if (!facts.census || facts.census_is_outdated)
    return response->set_margin_text("How many losses the data survives is not known yet.");
  ChunkCensus::Counts census = *facts.census;
  const bool limited = LimitByMetadata(facts, &census);
  proto::ClusterMargin& margin = *response->mutable_margin();
  const auto fill = [&census](proto::ClusterMargin::Level* out, size_t level, size_t total) {
    out->set_losses(census.levels[level].margin);
    out->set_chunks(census.levels[level].chunks);
    out->set_total(static_cast<uint32_t>(total));
  };
  fill(margin.mutable_servers(), kServerLevel, facts.layout.servers);
  fill(margin.mutable_hosts(), kHostLevel, facts.layout.hosts);
  fill(margin.mutable_racks(), kRackLevel, facts.layout.racks);
  margin.set_chunks(census.total);
  margin.set_unreadable_chunks(census.unreadable);
  margin.set_age_ms(facts.census_age / 1ms);
  std::string text = MarginText(census);
  if (limited) text += " The copies of the metadata set this limit; see archive_copies.";
  if (facts.silent_servers > 0 && census.total > 0) {
    text += fmt::format(" This still counts {} not answer.",
                        CountOf(facts.silent_servers, "server that does", "servers that do"));
  }
  if (facts.census_age >= kOldCensus || facts.census_lacks_changes) {
    text += fmt::format(" (Counted {} ago{}.)", RoughDuration(facts.census_age),
                        facts.census_lacks_changes ? ", before the latest changes" : "");
  }
  response->set_margin_text(text);
}

}  // namespace picket
