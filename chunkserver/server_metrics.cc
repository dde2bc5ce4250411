#include "chunkserver/server_metrics.h"

#include <fmt/format.h>

#include "common/rpc/stats_metrics.h"

namespace picket::cs {
namespace {

double Number(uint64_t n) { return static_cast<double>(n); }

}  // namespace

Task<> ServerMetrics::Measure(MetricsPage* page) {
  page->Gauge("picket_epoch", "Number of the newest epoch it has seen.", state_.mark().epoch.number);
  page->Gauge("picket_incarnation", "Boots of this server.", Number(state_.incarnation().value));
  page->Gauge("picket_registered", "1 while it is registered with a master.",
              heartbeat_ != nullptr && heartbeat_->registered() ? 1 : 0);
  page->Gauge("picket_healthy", "1 when /healthz says so.", Health() ? 1 : 0);
  MeasureRpc(server_.stats(), page);
  MeasureRequestMemory(server_.MemoryBytes(), page);
  MeasureUsers(store_.Usage(), page);
  if (registrar_ != nullptr) {
    const proto::Space space = co_await registrar_->Space();
    page->Gauge("picket_replicas", "Replicas, without those in quarantine.", Number(space.replica_count()));
    page->Gauge("picket_replica_bytes", "Bytes in them.", Number(space.replica_bytes()));
    page->Gauge("picket_disk_size_bytes", "Of the disk.", Number(space.total_bytes()));
    page->Gauge("picket_disk_free_bytes", "Left for replicas.", Number(space.free_bytes()));
  }
  PutLog::Totals log;
  for (const DiskPtr& disk : store_.disks()) {
    const PutLog::Totals one = disk->puts->totals();
    log.segments += one.segments;
    log.bytes += one.bytes;
    log.garbage += one.garbage;
    log.compacted += one.compacted;
  }
  page->Gauge("picket_put_log_bytes", "Size of the segments that hold small replicas.", Number(log.bytes));
  page->Gauge("picket_put_log_garbage_bytes", "Bytes in those segments that compaction can free.", Number(log.garbage));
  page->Gauge("picket_put_log_segments", "Number of those segments.", Number(log.segments));
  page->Counter("picket_put_log_compacted_bytes_total", "Bytes that compaction has copied.", Number(log.compacted));
  page->Gauge("picket_tombstones", "Deleted replicas whose versions are still kept.",
              Number(store_.inventory().totals().tombstones));
  const auto set_aside = co_await store_.quarantine().Count();
  if (set_aside) page->Gauge("picket_quarantined_replicas", "Replicas in quarantine.", Number(*set_aside));
}

Result<std::string> ServerMetrics::Health() const {
  if (state_.failed()) return Fail(Code::kIoError, "its disk failed to take its state: start it anew on a good one");
  if (const proto::Space space = registrar_ != nullptr ? registrar_->options().describe_disks() : proto::Space();
      space.disks() != proto::Space::DISKS_WORK) {
    return Fail(Code::kIoError, "no disk of this server works: " + space.disk_faults());
  }
  const std::string why = heartbeat_ == nullptr ? "starting" : heartbeat_->complaint();
  if (heartbeat_ == nullptr || !heartbeat_->registered()) {
    return Fail(Code::kUnavailable, "not registered with a master: " + (why.empty() ? "trying" : why));
  }
  if (!why.empty()) return Fail(Code::kUnavailable, "its master does not answer: " + why);
  return fmt::format("registered, epoch {}", state_.mark().epoch.number);
}

}  // namespace picket::cs
