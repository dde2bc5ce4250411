#include "client/blocking/convert.h"

#include "client/blocking/settings.h"
#include "common/base/ascii.h"
#include "common/base/ids.h"
#include "common/env/net.h"

namespace picket::client {
namespace {

std::string StateName(proto::ReplicaState state) {
  return state == proto::REPLICA_STATE_UNKNOWN ? "unknown" : Lowered(proto::ReplicaState_Name(state));
}

// The hex form of an id; empty for none.
std::string IdText(uint64_t id) { return id == 0 ? "" : ToHex(id); }

std::string Address(const proto::Hop& hop) {
  return Endpoint(hop.host(), static_cast<uint16_t>(hop.port())).ToString();
}

}  // namespace

std::string Join(std::string_view directory, std::string_view name) {
  while (directory.ends_with('/')) directory.remove_suffix(1);
  std::string path;
  path.reserve(directory.size() + 1 + name.size());
  return path.append(directory).append(1, '/').append(name);
}

FileStatus Public(const proto::FileStatus& from, std::string path) {
  FileStatus to;
  to.path = std::move(path);
  to.type = from.type() == proto::DIRECTORY ? FileType::kDirectory : FileType::kFile;
  to.inode = from.inode();
  to.length = from.length();
  // The holder of a volume chooses its owners freely, so a copy must not run as them.
  to.mode = from.mode() & (from.in_volume() && from.type() != proto::DIRECTORY ? ~06000U : ~0U);
  to.has_acl = from.extended_acl();
  to.public_by_acl = from.public_by_acl();
  to.public_by_policy = from.public_by_policy();
  to.owner = from.owner();
  to.group = from.group();
  to.mtime_ns = from.mtime_ns();
  to.replication = from.replication();
  to.chunk_size = from.chunk_size();
  to.chunk_count = from.chunk_count();
  to.stored_bytes = from.stored_bytes();
  to.open = from.open();
  to.holder = from.holder();
  to.generation = from.generation();
  to.create_revision = from.create_revision();
  to.mod_revision = from.mod_revision();
  if (from.has_trash_retention_ms()) to.trash_retention_ms = from.trash_retention_ms();
  to.trashed_from = from.trashed_from();
  to.trashed_at_ns = from.trashed_at_ns();
  to.trash_expires_ns = from.trash_expires_ns();
  if (from.has_special()) to.special = Public(from.special());
  if (from.has_link_count()) to.link_count = from.link_count();
  to.ctime_ns = from.ctime_ns() != 0 ? from.ctime_ns() : from.mtime_ns();
  return to;
}

ChunkInfo Public(const proto::ChunkLocation& from, std::string path) {
  ChunkInfo to;
  to.id = from.chunk();
  to.index = from.index();
  to.version = from.version();
  to.minted = from.minted();
  to.generation = from.generation();
  to.length = from.length();
  to.sealed = from.sealed();
  to.digest = from.digest();
  if (from.primary() != 0) to.primary = ToHex(from.primary());
  to.lease_left_ms = from.lease_left_ms();
  to.snapshot_replication = from.snapshot_replication();
  if (from.has_coding()) to.coding = Public(from.coding(), from.length());
  to.fragment_of = from.fragment_of();
  to.path = std::move(path);
  for (const auto& replica : from.replicas()) {
    ReplicaInfo& info = to.replicas.emplace_back();
    info.server = ToHex(replica.hop().server());
    info.address = Address(replica.hop());
    info.rack = replica.rack();
    info.version = replica.version();
    info.generation = replica.generation();
    info.length = replica.length();
    info.state = StateName(replica.state());
    info.counted = replica.counted();
    info.worth = replica.worth();
    info.readable = replica.readable();
    info.fragment = replica.fragment();
    info.fragment_index = replica.fragment_index();
  }
  return to;
}

namespace {

ServerInfo Public(const proto::ServerReport& from) {
  ServerInfo to;
  to.id = ToHex(from.hop().server());
  to.address = Address(from.hop());
  to.rack = from.rack();
  to.state = from.state();
  to.duty = from.duty();
  to.software = from.software();
  to.incarnation = from.hop().incarnation();
  to.total_bytes = from.total_bytes();
  to.free_bytes = from.free_bytes();
  to.replica_count = from.replica_count();
  to.replica_bytes = from.replica_bytes();
  to.last_heartbeat_ms_ago = from.last_heartbeat_ms_ago();
  to.epoch_mark = static_cast<uint32_t>(from.epoch_mark());
  return to;
}

}  // namespace

ClusterInfo Public(const proto::ClusterReportResponse& from, std::string master) {
  ClusterInfo to;
  to.master = from.address().empty() ? std::move(master) : from.address();
  to.cluster_id = from.cluster();
  to.epoch = from.epoch().number();
  to.epoch_nonce = from.epoch().nonce();
  to.revision = from.revision();
  to.software = from.software();
  to.state = from.state();
  to.uptime_ms = from.uptime_ms();
  to.inode_count = from.inode_count();
  to.chunk_count = from.chunk_count();
  to.open_files = from.open_files();
  to.chunks_under_goal = from.chunks_under_goal();
  to.chunks_missing = from.chunks_missing();
  to.chunks_misplaced = from.chunks_misplaced();
  to.chunks_counted = !from.counting();
  const proto::ClusterSpace& space = from.space();
  to.total_bytes = space.total_bytes();
  to.free_bytes = space.free_bytes();
  to.replica_bytes = space.replica_bytes();
  to.garbage_chunks = from.garbage_chunks();
  to.coded = client::Public(from.coded());
  for (const auto& server : from.servers()) to.servers.push_back(Public(server));
  return to;
}

SafeModeInfo Public(const proto::SafeModeResponse& from) {
  SafeModeInfo to;
  to.mode = Lowered(proto::SafeModeResponse::Mode_Name(from.mode()));
  to.reason = from.reason();
  to.chunks = from.chunks();
  to.reported = from.reported();
  to.needed = from.needed();
  to.threshold = from.threshold();
  to.extension_left_ms = from.extension_left_ms();
  to.missing_count = from.missing_count();
  for (const auto& missing : from.missing()) {
    MissingChunk& chunk = to.missing.emplace_back();
    chunk.chunk = missing.chunk();
    chunk.path = missing.path();
    for (const uint64_t server : missing.last_on()) chunk.last_on.push_back(ToHex(server));
  }
  for (const auto& server : from.absent_servers()) to.absent_servers.push_back(Public(server));
  return to;
}

LeaseInfo Public(const proto::LeaseInfo& from) {
  LeaseInfo to;
  to.pending = from.path().empty();
  to.path = to.pending ? from.replaces() : from.path();
  to.inode = from.inode();
  to.mode = from.mode() == proto::SESSION_MODE_UNKNOWN ? "unknown" : Lowered(proto::SessionMode_Name(from.mode()));
  to.lock = from.lock();
  to.generation = from.generation();
  for (const auto& holder : from.holders()) {
    to.holders.push_back({ToHex(holder.client()), holder.writer_id(), holder.renewed_ms_ago(), holder.user(), holder.host()});
  }
  to.soft_limit_ms = from.soft_limit_ms();
  to.hard_limit_ms = from.hard_limit_ms();
  to.soft_left_ms = from.soft_left_ms();
  to.hard_left_ms = from.hard_left_ms();
  to.open_chunks.assign(from.open_chunks().begin(), from.open_chunks().end());
  to.open_chunk = from.open_chunk();
  to.recovering = from.recovering();
  to.attempt = from.attempt();
  to.recovery_version = from.recovery_version();
  to.attempts = from.attempts();
  to.phase = from.phase();
  to.reason = from.reason();
  to.waiting_for = from.waiting_for();
  to.stalled_holder = IdText(from.stalled_holder());
  for (const auto& answer : from.answers()) {
    to.answers.push_back({.server = ToHex(answer.server()),
                          .state = answer.state(),
                          .clean = answer.clean(),
                          .version = answer.version(),
                          .length = answer.length(),
                          .sealed = answer.sealed(),
                          .sealed_generation = answer.sealed_generation(),
                          .error = answer.error()});
  }
  return to;
}

RepairInfo Public(const proto::RepairStatusResponse& from) {
  RepairInfo to;
  to.state = from.state();
  for (const auto& queue : from.queues()) to.queues.push_back({queue.priority(), queue.chunks()});
  for (const auto& clone : from.clones()) {
    to.clones.push_back({.chunk = clone.chunk(),
                         .path = clone.path(),
                         .source = ToHex(clone.source().server()),
                         .target = ToHex(clone.target().server()),
                         .length = clone.length(),
                         .running_ms = clone.running_ms(),
                         .priority = clone.priority()});
  }
  to.blocked_count = from.blocked_count();
  for (const auto& chunk : from.blocked()) to.blocked.push_back({chunk.chunk(), chunk.path(), chunk.reason()});
  to.clones_done = from.clones_done();
  to.clones_failed = from.clones_failed();
  to.clones_cancelled = from.clones_cancelled();
  to.bytes_copied = from.bytes_copied();
  to.excess_removed = from.excess_removed();
  to.starts_in_ms = from.starts_in_ms();
  to.conversion = Public(from.conversion());
  return to;
}

ServerDutyInfo Public(const proto::ServerAdminResponse::State& from) {
  ServerDutyInfo to;
  to.id = ToHex(from.hop().server());
  to.address = Address(from.hop());
  to.rack = from.rack();
  to.state = from.state();
  to.duty = from.duty();
  to.since_ns = from.since_ns();
  to.until_ns = from.until_ns();
  to.may_stop = from.may_stop();
  to.progress = from.progress();
  to.held_count = from.held_count();
  to.held_bytes = from.held_bytes();
  to.open_count = from.open_count();
  to.too_few_servers = from.too_few_servers();
  for (const auto& held : from.held()) to.held.push_back({held.chunk(), held.path(), held.reason()});
  return to;
}

BalanceInfo Public(const proto::BalanceResponse& from) {
  BalanceInfo to;
  to.state = from.state();
  to.average = from.average();
  to.balanced = from.balanced();
  to.finished = from.finished();
  to.moving = from.moving();
  to.moved = from.moved();
  to.moved_bytes = from.moved_bytes();
  for (const auto& server : from.servers()) {
    to.servers.push_back({.id = ToHex(server.hop().server()),
                          .address = Address(server.hop()),
                          .rack = server.rack(),
                          .total_bytes = server.total_bytes(),
                          .replica_bytes = server.replica_bytes(),
                          .excess_bytes = server.excess_bytes(),
                          .within = server.within()});
  }
  return to;
}

std::vector<QuarantineEntry> Public(const proto::QuarantineResponse& from) {
  std::vector<QuarantineEntry> entries;
  for (const auto& entry : from.entries()) {
    entries.push_back({.name = entry.name(),
                       .chunk = entry.chunk(),
                       .version = entry.version(),
                       .generation = entry.generation(),
                       .bytes = entry.bytes(),
                       .since_ns = entry.since_ns(),
                       .reason = entry.reason(),
                       .last_hope = entry.last_hope(),
                       .path = entry.path(),
                       .refused = entry.refused()});
  }
  return entries;
}

AdoptReport Public(const proto::AdoptResponse& from) {
  AdoptReport to;
  to.history_lost = from.history_lost();
  to.epoch = from.epoch();
  for (const auto& item : from.replicas()) {
    to.replicas.push_back({.chunk = item.chunk(),
                           .path = item.path(),
                           .server = ToHex(item.server()),
                           .version = item.version(),
                           .minted = item.minted(),
                           .length = item.length(),
                           .state = StateName(item.state()),
                           .action = item.action()});
  }
  return to;
}

// ---- the other way -----------------------------------------------------------------------------------

proto::Conditions ToProto(const Conditions& from) {
  proto::Conditions to;
  if (from.if_revision) to.set_if_revision(*from.if_revision);
  if (from.if_version) to.set_if_version(*from.if_version);
  to.set_if_absent(from.if_absent);
  return to;
}

SessionOptions SessionOf(const Conditions& conditions, std::string writer_id, uint32_t soft_limit_ms,
                         uint32_t hard_limit_ms) {
  SessionOptions to;
  to.writer_id = std::move(writer_id);
  to.limits.set_soft_ms(soft_limit_ms);
  to.limits.set_hard_ms(hard_limit_ms);
  to.conditions = ToProto(conditions);
  return to;
}

CreateFileOptions ToCore(const CreateOptions& from, uint32_t umask) {
  const bool keeps = from.keep_attributes && !from.keep_restrictions;
  proto::KeepRule keep = from.keep_restrictions ? proto::KEEP_RESTRICTIONS : proto::KEEP_NOTHING;
  if (keeps && (from.keep_mode || (from.overwrite && !from.mode))) keep = proto::KEEP_ALL;
  const CreationMode mode(from.mode, 0666, umask);
  return {.overwrite = from.overwrite,
          .parents = from.parents,
          .mode = mode.bits,
          .umasked_bits = mode.umasked_bits,
          .replication = from.replication,
          .chunk_size = from.chunk_size,
          .mtime_ns = from.mtime_ns,
          .sync = from.sync_on_close,
          .session = SessionOf(from.conditions, from.writer_id, from.soft_limit_ms, from.hard_limit_ms),
          .expected_bytes = from.expected_bytes,
          .keep_attributes = keeps && from.overwrite && !from.keep_mode,
          .hides_partial_file = from.writer_id.empty(),
          .publish_at_close = from.publish_at_close,
          .keep = keep};
}

AppendFileOptions ToCore(const AppendOptions& from) {
  AppendFileOptions to{.create = from.create,
                       .made = ToCore(from.made),
                       .session = SessionOf(from.conditions, from.writer_id, from.soft_limit_ms, from.hard_limit_ms)};
  to.made.sync = from.sync_on_close;
  return to;
}

}  // namespace picket::client
