#include "master/health/master_metrics.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/rpc/stats_metrics.h"
#include "master/servers/named_server.h"
#include "proto/repair.pb.h"

namespace picket {
namespace {

double Number(uint64_t n) { return static_cast<double>(n); }

double Seconds(Nanos duration) { return std::chrono::duration<double>(duration).count(); }

// A value of a label: "under goal" → "under_goal".
std::string Word(std::string_view text) {
  std::string word(text);
  std::ranges::replace(word, ' ', '_');
  return word;
}

}  // namespace

void MasterMetrics::MeasureServers(MetricsPage* page) const {
  size_t in_state[3] = {};
  for (const auto& [id, server] : servers_.all()) {
    if (IsGone(servers_, server)) continue;
    ++in_state[static_cast<size_t>(servers_.LivenessOf(server))];
    const MetricsPage::Labels labels{{"server", ToString(id)}, {"address", server.endpoint.ToString()}};
    page->Gauge("picket_chunkserver_heartbeat_age_seconds", "Since a chunkserver was heard of.",
                Seconds(env_.Now() - server.heard), labels);
    page->Gauge("picket_chunkserver_size_bytes", "Of its disk.", Number(server.space.total_bytes()), labels);
    page->Gauge("picket_chunkserver_free_bytes", "Left for replicas.", Number(server.space.free_bytes()), labels);
    page->Gauge("picket_chunkserver_replicas", "Replicas it has.", Number(server.space.replica_count()), labels);
  }
  for (const Liveness liveness : {Liveness::kLive, Liveness::kSuspect, Liveness::kDead}) {
    page->Gauge("picket_chunkservers", "Registered with this master, by state.",
                Number(in_state[static_cast<size_t>(liveness)]), {{"state", std::string(LivenessName(liveness))}});
  }
}

void MasterMetrics::MeasureRepair(MetricsPage* page) const {
  for (size_t i = 0; i < kRepairPriorities; ++i) {
    const auto priority = static_cast<RepairPriority>(i);
    page->Gauge("picket_repair_waiting_chunks", "Chunks that wait for a copy, by urgency.",
                Number(repairer_.queue().waiting(priority)), {{"priority", Word(RepairPriorityName(priority))}});
  }
  page->Gauge("picket_repair_blocked_chunks", "Chunks that cannot be copied now.",
              Number(repairer_.queue().blocked_count()));
  page->Gauge("picket_repair_copies", "Copies under way.", Number(clones_.under_way().size()));
  const Repairer::Counts& counts = repairer_.counts();
  const std::pair<const char*, uint64_t> ended[] = {
      {"done", counts.done}, {"failed", counts.failed}, {"cancelled", counts.cancelled}};
  for (const auto& [result, count] : ended) {
    page->Counter("picket_repair_copies_total", "Copies that have ended.", Number(count), {{"result", result}});
  }
  page->Counter("picket_repair_copied_bytes_total", "Bytes of copies that were done.", Number(counts.bytes));
  page->Counter("picket_excess_replicas_removed_total", "Replicas beyond the goal.", Number(excess_.removed()));
}

void MasterMetrics::MeasureMetadata(MetricsPage* page) const {
  page->Gauge("picket_metadata_revision", "Of the newest durable batch.", Number(store_.durable_revision()));
  page->Gauge("picket_metadata_free_bytes", "On the disk of the metadata.", Number(room_.free_bytes()));
  page->Gauge("picket_metadata_writable", "0 while the master refuses changes: its disk is full, failed or damaged.",
              store_.CheckWritable() ? 1 : 0);
  const record::MetadataScrub& scrub = scrubber_.progress();
  page->Gauge("picket_metadata_scrub_last_end_timestamp_seconds", "When the metadata had last been read again, since 1970.",
              static_cast<double>(scrub.last_ended_ns()) / 1e9);
  page->Gauge("picket_metadata_scrub_read_bytes", "Of the pass under way.", Number(scrub.pass_bytes()));
}

Task<> MasterMetrics::Measure(MetricsPage* page) {
  const auto census = co_await census_.Ask(kCensusPatience);
  if (census) {
    for (size_t i = 0; i < census->chunks.size(); ++i) {
      const auto state = static_cast<proto::Health::State>(i);
      page->Gauge("picket_chunks", "Chunks of files, those in the trash too, by how they are: see picket fsck.", Number(census->chunks[i]),
                  {{"health", Word(HealthName(state))}});
    }
    page->Gauge("picket_chunks_above_goal", "With more replicas than their goal.", Number(census->above_goal));
    page->Gauge("picket_chunks_in_one_rack", "At their goal, in one rack of several.", Number(census->in_one_rack));
    page->Gauge("picket_garbage_chunks", "Chunks whose replicas are to be deleted.", Number(census->garbage));
    page->Gauge("picket_chunks_counted_age_seconds", "Since the chunks were counted.",
                Seconds(env_.Now() - census->ended));
  }
  page->Gauge("picket_epoch", "Number of this master's epoch.", store_.epoch().number);
  MeasureMetadata(page);
  page->Gauge("picket_inodes", "Files and directories.", Number(names_.inode_count()));
  page->Gauge("picket_write_sessions", "Files that are held by a writer or a lock.", Number(sessions_.open_count()));
  page->Gauge("picket_primary_leases", "Chunks with a primary.", Number(leases_.size()));
  page->Gauge("picket_healthy", "1 when /healthz says so.", Health() ? 1 : 0);
  const std::pair<const char*, bool> modes[] = {{"starting", safe_mode_.starting()},
                                                {"manual", safe_mode_.mode() == proto::SafeModeResponse::MANUAL}};
  for (const auto& [mode, on] : modes) {
    page->Gauge("picket_safe_mode", "1 while it is on.", on ? 1 : 0, {{"mode", mode}});
  }
  MeasureServers(page);
  MeasureRepair(page);
  MeasureRpc(server_.stats(), page);
}

Result<std::string> MasterMetrics::Health() const {
  if (auto writable = store_.CheckWritable(); !writable) return Fail(writable.error());
  if (auto serving = serving_.Check(); !serving) return Fail(serving.error());
  if (safe_mode_.mode() != proto::SafeModeResponse::OFF) return Fail(Code::kSafeMode, safe_mode_.Describe());
  return fmt::format("serving in epoch {}", store_.epoch().number);
}

}  // namespace picket
