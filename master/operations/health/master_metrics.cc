#include "master/operations/health/master_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "common/rpc/stats_metrics.h"
#include "master/chunks/servers/named_server.h"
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

void MeasureCodedChunks(const ChunkCensus::Counts& census, MetricsPage* page) {
  const proto::CodingProgress& progress = census.coding;
  const proto::CodingTotals& coded = progress.coded();
  page->Gauge("picket_coded_chunks", "Erasure coded chunks.", Number(coded.chunks()));
  page->Gauge("picket_coded_bytes", "Content of the coded chunks.", Number(coded.bytes()));
  page->Gauge("picket_coded_fragment_bytes", "Space that the fragments of the coded chunks take.",
              Number(coded.fragment_bytes()));
  page->Gauge("picket_coded_saved_bytes", "Space that the coded chunks save compared with their replication factors.",
              Number(coded.replicated_bytes() - std::min(coded.replicated_bytes(), coded.fragment_bytes())));
  page->Gauge("picket_coded_lacking_fragments", "Fragments of coded chunks that no running server has.",
              Number(census.lacking_fragments));
  const std::tuple<const char*, uint64_t, uint64_t> left[] = {
      {"encode", progress.chunks_to_encode(), progress.bytes_to_encode()},
      {"decode", progress.chunks_to_decode(), progress.bytes_to_decode()}};
  for (const auto& [direction, chunks, bytes] : left) {
    page->Gauge("picket_conversion_left_chunks", "Chunks that are not yet stored as their coding policy says.",
                Number(chunks), {{"direction", direction}});
    page->Gauge("picket_conversion_left_bytes", "Content of the chunks that are left to convert.", Number(bytes),
                {{"direction", direction}});
  }
}

}  // namespace

void MasterMetrics::MeasureServers(MetricsPage* page) const {
  size_t in_state[3] = {};
  for (const auto& [id, server] : servers_.all()) {
    if (IsGone(servers_, server)) continue;
    ++in_state[static_cast<size_t>(servers_.LivenessOf(server))];
    const MetricsPage::Labels labels{{"server", ToString(id)}, {"address", server.endpoint.ToString()}};
    page->Gauge("picket_chunkserver_heartbeat_age_seconds", "Time since the chunkserver's last heartbeat.",
                Seconds(env_.Now() - server.heard), labels);
    page->Gauge("picket_chunkserver_size_bytes", "Capacity of the chunkserver's disks.",
                Number(server.space.total_bytes()), labels);
    page->Gauge("picket_chunkserver_free_bytes", "Space available for new replicas.", Number(server.space.free_bytes()),
                labels);
    page->Gauge("picket_chunkserver_replicas", "Replicas stored on the chunkserver.",
                Number(server.space.replica_count()), labels);
  }
  for (const Liveness liveness : {Liveness::kLive, Liveness::kSuspect, Liveness::kDead}) {
    page->Gauge("picket_chunkservers", "Registered chunkservers, by state.",
                Number(in_state[static_cast<size_t>(liveness)]), {{"state", std::string(LivenessName(liveness))}});
  }
}

void MasterMetrics::MeasureRepair(MetricsPage* page) const {
  for (size_t i = 0; i < kRepairPriorities; ++i) {
    const auto priority = static_cast<RepairPriority>(i);
    page->Gauge("picket_repair_waiting_chunks", "Chunks queued for re-replication, by priority.",
                Number(repairer_.queue().waiting(priority)), {{"priority", Word(RepairPriorityName(priority))}});
  }
  page->Gauge("picket_repair_blocked_chunks", "Chunks whose re-replication is blocked.",
              Number(repairer_.queue().blocked_count()));
  page->Gauge("picket_repair_copies", "Replica copies in progress.", Number(clones_.under_way().size()));
  const Repairer::Counts& counts = repairer_.counts();
  const std::pair<const char*, uint64_t> ended[] = {
      {"done", counts.done}, {"failed", counts.failed}, {"cancelled", counts.cancelled}};
  for (const auto& [result, count] : ended) {
    page->Counter("picket_repair_copies_total", "Finished replica copies, by result.", Number(count),
                  {{"result", result}});
  }
  page->Counter("picket_repair_copied_bytes_total", "Bytes of successful replica copies.", Number(counts.bytes));
  page->Counter("picket_repair_rebuilt_fragments_total", "Successful copies that were rebuilds of a fragment.",
                Number(counts.rebuilt));
  page->Counter("picket_repair_rebuilt_bytes_total", "Bytes of rebuilt fragments.", Number(counts.rebuilt_bytes));
  page->Counter("picket_excess_replicas_removed_total", "Excess replicas that were removed.",
                Number(excess_.removed()));
}

void MasterMetrics::MeasureConversion(MetricsPage* page) const {
  page->Gauge("picket_conversions", "Chunks that are being converted.", Number(conversion_.under_way));
  const std::pair<const char*, uint64_t> ended[] = {{"encoded", conversion_.converted},
                                                    {"decoded", conversion_.decoded},
                                                    {"failed", conversion_.failed},
                                                    {"outdated", conversion_.outdated}};
  for (const auto& [result, count] : ended) {
    page->Counter("picket_conversions_total", "Finished conversions of chunks, by result.", Number(count),
                  {{"result", result}});
  }
  page->Counter("picket_conversion_encoded_bytes_total", "Content of the chunks that were encoded.",
                Number(conversion_.converted_bytes));
}

void MasterMetrics::MeasureMetadata(MetricsPage* page) const {
  page->Gauge("picket_metadata_revision", "The newest durable metadata revision.", Number(store_.durable_revision()));
  page->Gauge("picket_metadata_free_bytes", "Free space on the metadata disk.", Number(room_.free_bytes()));
  page->Gauge("picket_metadata_writable", "0 while the master refuses changes: its disk is full, failed or damaged.",
              store_.CheckWritable() ? 1 : 0);
  const record::MetadataScrub& scrub = scrubber_.progress();
  page->Gauge("picket_metadata_scrub_last_end_timestamp_seconds", "Unix time at which the last metadata scrub ended.",
              static_cast<double>(scrub.last_ended_ns()) / 1e9);
  page->Gauge("picket_metadata_scrub_read_bytes", "Bytes read by the current metadata scrub.",
              Number(scrub.pass_bytes()));
}

Task<> MasterMetrics::Measure(MetricsPage* page) {
  const auto census = co_await census_.Ask(kCensusPatience);
  if (census) {
    for (size_t i = 0; i < census->chunks.size(); ++i) {
      const auto state = static_cast<proto::Health::State>(i);
      page->Gauge("picket_chunks", "Chunks by health state, including those in the trash.", Number(census->chunks[i]),
                  {{"health", Word(HealthName(state))}});
    }
    page->Gauge("picket_chunks_above_goal", "Over-replicated chunks.", Number(census->above_goal));
    page->Gauge("picket_chunks_in_one_rack", "Fully replicated chunks that are in only one of several racks.",
                Number(census->in_one_rack));
    page->Gauge("picket_garbage_chunks", "Chunks whose replicas are to be deleted.", Number(census->garbage));
    page->Gauge("picket_chunks_counted_age_seconds", "Age of the chunk counts.", Seconds(env_.Now() - census->ended));
    MeasureCodedChunks(*census, page);
  }
  page->Gauge("picket_epoch", "Number of this master's epoch.", store_.epoch().number);
  MeasureMetadata(page);
  page->Gauge("picket_inodes", "Files and directories.", Number(names_.inode_count()));
  page->Gauge("picket_write_sessions", "Files that are held by a writer or a lock.", Number(sessions_.open_count()));
  page->Gauge("picket_primary_leases", "Chunks with a primary.", Number(leases_.size()));
  page->Gauge("picket_healthy", "1 if /healthz reports healthy.", Health() ? 1 : 0);
  const std::pair<const char*, bool> modes[] = {{"starting", safe_mode_.starting()},
                                                {"manual", safe_mode_.mode() == proto::SafeModeResponse::MANUAL}};
  for (const auto& [mode, on] : modes) {
    page->Gauge("picket_safe_mode", "1 while the master is in this safe mode.", on ? 1 : 0, {{"mode", mode}});
  }
  MeasureServers(page);
  MeasureRepair(page);
  MeasureConversion(page);
  MeasureRpc(server_.stats(), page);
}

Result<std::string> MasterMetrics::Health() const {
  if (auto writable = store_.CheckWritable(); !writable) return Fail(writable.error());
  if (auto serving = serving_.Check(); !serving) return Fail(serving.error());
  if (safe_mode_.mode() != proto::SafeModeResponse::OFF) return Fail(Code::kSafeMode, safe_mode_.Describe());
  return fmt::format("serving in epoch {}", store_.epoch().number);
}

}  // namespace picket
