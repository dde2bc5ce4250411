#include "client/cli/output/facts.h"

#include <fmt/format.h>

#include "client/cli/output/coding_text.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/output/text.h"

namespace picket::cli {

Json FactsOf(const client::FileStatus& status) {
  Json facts{
      {"path", status.path},
      {"type", NamesOf(status).json},
      {"length", status.length},
      {"mode", fmt::format("{:04o}", status.mode)},
      {"owner", status.owner},
      {"group", status.group},
      {"mtime", UtcTime(status.mtime_ns)},
      {"replication", status.replication},
      {"chunk_size", status.chunk_size},
      {"chunks", status.chunk_count},
      {"stored_bytes", status.stored_bytes},
      {"open", status.open},
      {"holder", status.holder.empty() ? Json() : Json(status.holder)},
      {"inode", HexId(status.inode)},
      {"generation", status.generation},
      {"create_revision", status.create_revision},
      {"mod_revision", status.mod_revision},
  };
  if (IsSymlink(status.special)) facts["target"] = WithValidUtf8(status.special.target);
  if (IsDevice(status.special)) facts["device"] = {status.special.device_major, status.special.device_minor};
  if (status.link_count != 1) facts["link_count"] = status.link_count;
  if (status.has_acl) facts["has_acl"] = true;
  if (status.public_by_acl) facts["public_by_acl"] = true;
  if (status.public_by_policy) facts["public_by_policy"] = true;
  if (status.trashed_at_ns != 0) {
    facts["trashed_from"] = status.trashed_from;
    facts["trashed_at"] = UtcTime(status.trashed_at_ns);
    facts["trash_expires"] = UtcTime(status.trash_expires_ns);
  }
  return facts;
}

Json FactsOf(const client::Quota& quota) {
  return Json{
      {"path", quota.path},
      {"names", quota.names},
      {"max_names", quota.max_names ? Json(*quota.max_names) : Json()},
      {"bytes", quota.bytes},
      {"max_bytes", quota.max_bytes ? Json(*quota.max_bytes) : Json()},
  };
}

Json FactsOf(const client::Snapshot& snapshot) {
  return Json{
      {"path", snapshot.path},
      {"name", snapshot.name},
      {"content", snapshot.content},
      {"made_at", UtcTime(snapshot.made_at_ns)},
  };
}

Json FactsOf(const client::ChunkInfo& chunk) {
  Json replicas = Json::array();
  for (const client::ReplicaInfo& replica : chunk.replicas) {
    replicas.push_back({
        {"server", replica.server},
        {"version", replica.version},
        {"generation", replica.generation},
        {"state", replica.state},
        {"length", replica.length},
        {"counted", replica.counted},
        {"worth", replica.worth},
        {"address", replica.address},
        {"rack", replica.rack},
    });
    if (chunk.coding) replicas.back()["readable"] = replica.readable;
    if (replica.fragment != 0) replicas.back()["fragment_index"] = replica.fragment_index;
  }
  Json facts{
      {"id", HexId(chunk.id)},
      {"version", chunk.version},
      {"generation", chunk.generation},
      {"replicas", std::move(replicas)},
      {"path", chunk.path},
      {"index", chunk.index},
      {"length", chunk.length},
      {"sealed", chunk.sealed},
      {"minted", chunk.minted},
      {"digest", chunk.sealed ? Json(fmt::format("{:08x}", chunk.digest)) : Json()},
      {"primary", chunk.primary.empty() ? Json() : Json(chunk.primary)},
      {"lease_left_ms", chunk.lease_left_ms},
  };
  if (chunk.coding) facts["coding"] = CodingFactsOf(*chunk.coding, chunk.replicas);
  if (chunk.fragment_of != 0) facts["fragment_of"] = HexId(chunk.fragment_of);
  return facts;
}

Json FactsOf(const client::ServerInfo& server) {
  return Json{
      {"id", server.id},
      {"address", server.address},
      {"rack", server.rack},
      {"state", server.state},
      {"duty", server.duty},
      {"software", server.software},
      {"incarnation", server.incarnation},
      {"total_bytes", server.total_bytes},
      {"free_bytes", server.free_bytes},
      {"replica_count", server.replica_count},
      {"replica_bytes", server.replica_bytes},
      {"last_heartbeat_ms_ago", server.last_heartbeat_ms_ago},
      {"epoch_mark", server.epoch_mark},
  };
}

Json FactsOf(const client::ClusterInfo& cluster) {
  return Json{
      {"master", cluster.master},
      {"cluster_id", cluster.cluster_id},
      {"state", cluster.state},
      {"epoch", cluster.epoch},
      {"epoch_nonce", HexId(cluster.epoch_nonce)},
      {"revision", cluster.revision},
      {"software", cluster.software},
      {"uptime_ms", cluster.uptime_ms},
      {"inodes", cluster.inode_count},
      {"chunks_counted", cluster.chunks_counted},
      {"chunks", cluster.chunk_count},
      {"open_files", cluster.open_files},
      {"chunks_under_goal", cluster.chunks_under_goal},
      {"chunks_missing", cluster.chunks_missing},
      {"chunks_misplaced", cluster.chunks_misplaced},
      {"garbage_chunks", cluster.garbage_chunks},
      {"coded", FactsOf(cluster.coded)},
      {"servers", FactsOfEach(cluster.servers)},
  };
}

Json FactsOf(const client::Summary& summary) {
  Json facts{
      {"directories", summary.directories},
      {"files", summary.files},
      {"bytes", summary.bytes},
      {"stored_bytes", summary.stored_bytes},
      {"bytes_with_replicas", summary.bytes_with_replicas},
  };
  if (summary.coded.chunks > 0) facts["disk_bytes"] = summary.disk_bytes();
  return facts;
}

Json FactsOf(const client::SafeModeInfo& info) {
  Json missing = Json::array();
  for (const client::MissingChunk& chunk : info.missing) {
    missing.push_back({{"chunk", HexId(chunk.chunk)},
                       {"path", chunk.path.empty() ? Json() : Json(chunk.path)},
                       {"last_on", chunk.last_on}});
  }
  return Json{
      {"mode", info.mode},
      {"reason", info.reason},
      {"chunks", info.chunks},
      {"reported", info.reported},
      {"needed", info.needed},
      {"threshold", info.threshold},
      {"extension_left_ms", info.extension_left_ms},
      {"missing_count", info.missing_count},
      {"missing", std::move(missing)},
      {"absent_servers", FactsOfEach(info.absent_servers)},
  };
}

Json FactsOf(const client::LeaseInfo& lease) {
  Json holders = Json::array();
  for (const client::LeaseHolder& holder : lease.holders) {
    holders.push_back({{"client", holder.client},
                       {"writer_id", holder.writer_id},
                       {"renewed_ms_ago", holder.renewed_ms_ago},
                       {"user", holder.user},
                       {"host", holder.host}});
  }
  Json open_chunks = Json::array();
  for (const uint64_t chunk : lease.open_chunks) open_chunks.push_back(HexId(chunk));
  Json facts{
      {"path", lease.path},
      {"pending", lease.pending},
      {"inode", HexId(lease.inode)},
      {"mode", lease.mode},
      {"lock", lease.lock},
      {"generation", lease.generation},
      {"holders", std::move(holders)},
      {"soft_limit_ms", lease.soft_limit_ms},
      {"hard_limit_ms", lease.hard_limit_ms},
      {"soft_left_ms", lease.soft_left_ms},
      {"hard_left_ms", lease.hard_left_ms},
      {"open_chunk", lease.open_chunk == 0 ? Json() : Json(HexId(lease.open_chunk))},
      {"open_chunks", std::move(open_chunks)},
      {"recovery", Json()},
  };
  if (!lease.recovering) return facts;
  Json answers = Json::array();
  for (const client::RecoveryAnswer& answer : lease.answers) {
    answers.push_back({{"server", answer.server},
                       {"state", answer.state},
                       {"clean", answer.clean},
                       {"version", answer.version},
                       {"length", answer.length},
                       {"sealed", answer.sealed},
                       {"sealed_generation", answer.sealed_generation},
                       {"error", answer.error.empty() ? Json() : Json(answer.error)}});
  }
  facts["recovery"] = {
      {"attempt", lease.attempt},
      {"attempts", lease.attempts},
      {"version", lease.recovery_version},
      {"phase", lease.phase},
      {"reason", lease.reason},
      {"waiting_for", lease.waiting_for.empty() ? Json() : Json(lease.waiting_for)},
      {"stalled_holder", lease.stalled_holder.empty() ? Json() : Json(lease.stalled_holder)},
      {"answers", std::move(answers)},
  };
  return facts;
}

Json FactsOf(const client::ServerDutyInfo& server) {
  Json held = Json::array();
  for (const client::HeldChunk& chunk : server.held) {
    held.push_back({{"chunk", HexId(chunk.chunk)}, {"path", chunk.path}, {"reason", chunk.reason}});
  }
  return Json{
      {"id", server.id},
      {"address", server.address},
      {"rack", server.rack},
      {"state", server.state},
      {"duty", server.duty},
      {"since", server.since_ns == 0 ? Json() : Json(UtcTime(server.since_ns))},
      {"until", server.until_ns == 0 ? Json() : Json(UtcTime(server.until_ns))},
      {"may_stop", server.may_stop},
      {"progress", server.progress},
      {"held_count", server.held_count},
      {"held_bytes", server.held_bytes},
      {"open_count", server.open_count},
      {"held", std::move(held)},
  };
}

Json FactsOf(const client::BalanceInfo& balance) {
  Json servers = Json::array();
  for (const client::ServerLoad& server : balance.servers) {
    servers.push_back({{"id", server.id},
                       {"address", server.address},
                       {"rack", server.rack},
                       {"total_bytes", server.total_bytes},
                       {"replica_bytes", server.replica_bytes},
                       {"excess_bytes", server.excess_bytes},
                       {"within", server.within}});
  }
  return Json{
      {"state", balance.state},
      {"average", balance.average},
      {"balanced", balance.balanced},
      {"finished", balance.finished},
      {"moving", balance.moving},
      {"moved", balance.moved},
      {"moved_bytes", balance.moved_bytes},
      {"servers", std::move(servers)},
  };
}

Json FactsOf(const client::RepairInfo& repair) {
  Json queues = Json::array();
  for (const auto& queue : repair.queues) queues.push_back({{"priority", queue.priority}, {"chunks", queue.chunks}});
  Json clones = Json::array();
  for (const auto& clone : repair.clones) {
    clones.push_back({{"chunk", HexId(clone.chunk)},
                      {"path", clone.path.empty() ? Json() : Json(clone.path)},
                      {"source", clone.source},
                      {"target", clone.target},
                      {"length", clone.length},
                      {"running_ms", clone.running_ms},
                      {"priority", clone.priority}});
  }
  Json blocked = Json::array();
  for (const auto& chunk : repair.blocked) {
    blocked.push_back({{"chunk", HexId(chunk.chunk)},
                       {"path", chunk.path.empty() ? Json() : Json(chunk.path)},
                       {"reason", chunk.reason}});
  }
  return Json{
      {"state", repair.state},
      {"queues", std::move(queues)},
      {"clones", std::move(clones)},
      {"blocked_count", repair.blocked_count},
      {"blocked", std::move(blocked)},
      {"clones_done", repair.clones_done},
      {"clones_failed", repair.clones_failed},
      {"clones_cancelled", repair.clones_cancelled},
      {"bytes_copied", repair.bytes_copied},
      {"excess_removed", repair.excess_removed},
      {"conversion", repair.conversion.state.empty() ? Json() : FactsOf(repair.conversion)},
  };
}

Json FactsOf(const client::QuarantineEntry& entry) {
  return Json{
      {"name", entry.name},
      {"chunk", HexId(entry.chunk)},
      {"version", entry.version},
      {"generation", entry.generation},
      {"bytes", entry.bytes},
      {"since", UtcTime(entry.since_ns)},
      {"reason", entry.reason},
      {"last_hope", entry.last_hope},
      {"path", entry.path.empty() ? Json() : Json(entry.path)},
      {"refused", entry.refused.empty() ? Json() : Json(entry.refused)},
  };
}

Json FactsOf(const client::ScrubInfo& server) {
  const auto time = [](int64_t ns) { return ns == 0 ? Json() : Json(UtcTime(ns)); };
  Json findings = Json::array();
  for (const client::ScrubFinding& finding : server.findings) {
    findings.push_back({{"chunk", HexId(finding.chunk)},
                        {"path", finding.path.empty() ? Json() : Json(finding.path)},
                        {"found", time(finding.found_ns)},
                        {"what", finding.what},
                        {"healed", time(finding.healed_ns)},
                        {"healed_by", finding.healed_by.empty() ? Json() : Json(finding.healed_by)}});
  }
  return Json{
      {"server", server.server},
      {"address", server.address},
      {"error", server.error.empty() ? Json() : Json(server.error)},
      {"state", server.state},
      {"pass_began", time(server.pass_began_ns)},
      {"pass_replicas", server.pass_replicas},
      {"pass_bytes", server.pass_bytes},
      {"left_bytes", server.left_bytes},
      {"bytes_per_second", server.bytes_per_second},
      {"next_pass", time(server.next_pass_ns)},
      {"last_began", time(server.last_began_ns)},
      {"last_ended", time(server.last_ended_ns)},
      {"corrupt", server.corrupt},
      {"healed", server.healed},
      {"findings", std::move(findings)},
  };
}

Json FactsOf(const client::DiskInfo& disk) {
  return Json{
      {"path", disk.path},
      {"state", disk.state},
      {"reason", disk.reason.empty() ? Json() : Json(disk.reason)},
      {"total_bytes", disk.total_bytes},
      {"free_bytes", disk.free_bytes},
      {"replica_count", disk.replica_count},
      {"replica_bytes", disk.replica_bytes},
      {"encryption", disk.encryption.empty() ? Json() : Json(disk.encryption)},
  };
}

Json FactsOf(const client::AdoptReport& report) {
  Json replicas = Json::array();
  for (const client::AdoptItem& item : report.replicas) {
    replicas.push_back({{"chunk", HexId(item.chunk)},
                        {"path", item.path.empty() ? Json() : Json(item.path)},
                        {"server", item.server},
                        {"version", item.version},
                        {"minted", item.minted},
                        {"length", item.length},
                        {"state", item.state},
                        {"action", item.action}});
  }
  return Json{{"history_lost", report.history_lost}, {"epoch", report.epoch}, {"replicas", std::move(replicas)}};
}

}  // namespace picket::cli
