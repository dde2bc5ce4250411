#include "tests/sim/cluster/verdict_checker.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <bit>
#include <span>
#include <string_view>
#include <utility>

#include "client/core/session/master_client.h"
#include "common/obs/health_checks.h"
#include "proto/archive.pb.h"
#include "tests/sim/cluster/health_drill.h"

namespace picket::sim {
namespace {

using CheckNames = std::span<const std::string_view>;

constexpr auto kChunkChecks = std::to_array<std::string_view>(
    {"chunks_readable", "replication", "last_replica", "repair", "open_chunks", "placement"});
constexpr auto kWriteChecks = std::to_array<std::string_view>({"any_chunkserver", "write_replicas", "space_left"});
constexpr auto kServerChecks = std::to_array<std::string_view>({"chunkservers", "disks"});
// A writer reports its last failure after a timeout, and the master remembers it for a minute.
constexpr Nanos kWritersRemembered = 2min;

constexpr char kFalseHealthy[] = "false-healthy";
constexpr char kFalseAlarm[] = "false-alarm";

bool AffectsVerdict(const proto::CheckResult& check) {
  return check.failures() > 0 && check.severity() != checks::kInfo;
}

std::string DescribeFailure(const proto::CheckResult& check) {
  return fmt::format("the check {} fails ({})", check.name(), fmt::join(check.findings(), "; "));
}

// Empty if all of them pass.
std::string FirstFailure(const proto::ClusterStatusResponse& status, CheckNames names) {
  for (const proto::CheckResult& check : status.checks()) {
    if (AffectsVerdict(check) && std::ranges::count(names, check.name()) > 0) return DescribeFailure(check);
  }
  return "";
}

bool Warns(const proto::ClusterStatusResponse& status, CheckNames names) {
  return status.verdict() != "healthy" && !FirstFailure(status, names).empty();
}

std::array<const proto::ClusterMargin::Level*, kLevelNames.size()> LevelsOf(const proto::ClusterMargin& margin) {
  return {&margin.servers(), &margin.hosts(), &margin.racks()};
}

Holders HoldersOf(const ChunkRow& chunk, const std::map<ChunkId, ServerSet>& copies) {
  const auto servers = [&copies](ChunkId id) { return copies.contains(id) ? copies.at(id) : ServerSet{0}; };
  Holders holders{.whole = servers(chunk.id)};
  for (const auto& fragment : chunk.record.coding().fragments()) {
    holders.fragments.push_back(servers(ChunkId(fragment.id())));
  }
  return holders;
}

std::string DescribeHolders(const ChunkRow& chunk, const Holders& holders) {
  return fmt::format("{} chunk {} (replication {}) has replicas on the servers {:#b} and fragments on [{:#b}]",
                     chunk.record.sealed() ? "sealed" : "open", ToString(chunk.id), chunk.record.replication(),
                     holders.whole, fmt::join(holders.fragments, ", "));
}

bool IsBelow(const PerLevel& losses, const PerLevel& promised) {
  return !std::ranges::equal(losses, promised, std::greater_equal());
}

// A former archive server may keep an outdated copy for a while.
bool IsListedAsArchiveServer(Node& node, ServerId id) {
  const std::string bytes = node.disk().Contents("/picket/archive/servers").value_or("");
  proto::ArchiveDirectory directory;
  return bytes.size() > sizeof(uint32_t) && directory.ParseFromString(bytes.substr(sizeof(uint32_t))) &&
         std::ranges::count(directory.servers(), id.value, &proto::Hop::server) > 0;
}

}  // namespace

VerdictChecker::VerdictChecker(World& world, Cluster& cluster)
    : world_(world),
      cluster_(cluster),
      watch_(world, cluster),
      recent_(cluster.servers().size()),
      remembered_(cluster.servers().size()) {
  auto& [servers, hosts, racks] = domains_;
  racks.resize(std::min(cluster.racks(), cluster.servers().size()));
  for (size_t i = 0; i < cluster.servers().size(); ++i) {
    servers.push_back(ServerSet{1} << i);
    racks[cluster.RackOf(i)] |= servers.back();
  }
  hosts = servers;
  world_.AddObserver([this](Node& node, const ProtocolEvent& event) {
    using Kind = ProtocolEvent::Kind;
    if (event.kind != Kind::kReplicaCreated && event.kind != Kind::kMarkRaised && event.kind != Kind::kReplicaSealed) {
      return;
    }
    const auto server = std::ranges::find(cluster_.servers(), &node);
    if (server != cluster_.servers().end()) recent_[server - cluster_.servers().begin()].insert(event.chunk);
  });
  cluster.observer().Spawn(Run());
}

void VerdictChecker::Apply(const Fault& fault) {
  watch_.OnFault(fault);
  faults_end_ = std::max(faults_end_, world_.now() + fault.lasts);
  cluster_.Apply(fault);
}

void VerdictChecker::HealAll() {
  watch_.OnHealed();
  faults_end_ = std::min(faults_end_, world_.now());
  cluster_.HealAll();
}

void VerdictChecker::AwaitAgreement() {
  settled_ = false;
  may_have_deleted_files_ = false;
  const Nanos limit = watch_.detection_time() + 10min;
  if (world_.RunUntil([this] { return settled_ && suspicions_.empty(); }, limit) || world_.failed()) return;
  world_.Fail("stuck", fmt::format("the verdict cannot be judged: the servers {:#b} are well, and {:#b} are gone",
                                   watch_.Well(), watch_.Gone()));
}

Task<> VerdictChecker::Run() {
  Node& desk = cluster_.observer();
  FileSystemOptions options;
  options.master = cluster_.master_endpoint();
  FileSystem fs(desk, options);
  const proto::ClusterStatusRequest request;
  while (!stopped_) {
    co_await desk.Sleep(kPeriod);
    const auto status =
        co_await fs.master().Read<proto::ClusterStatusResponse>(proto::CLUSTER_STATUS, request, desk.Now() + kPeriod);
    earlier_suspicions_ = std::exchange(suspicions_, {});
    settled_ = false;
    const Master* master = Cluster::RoleOf(cluster_.master());
    if (!status || stopped_ || master == nullptr || cluster_.master().disk().faults.fail_reads) continue;
    if (const auto records = master->ChunkRecords()) Look(*status, *records);
  }
}

void VerdictChecker::Look(const proto::ClusterStatusResponse& status, const std::vector<ChunkRow>& records) {
  ++looks_;
  const bool cause_for_alarm = JudgeChunks(status, records);
  JudgeServers(status);
  if (watch_.Well() == watch_.all() && !cause_for_alarm) JudgeCalmCluster(status);
  settled_ = settled_ && (watch_.Well() | watch_.Gone() | watch_.WithFullDisk()) == watch_.all();
}

VerdictChecker::Copies VerdictChecker::FindCopies(const std::vector<ChunkRow>& records) {
  Copies copies;
  const ServerSet reporting = watch_.Reporting();
  const ServerSet well = watch_.Well();
  const ServerSet gone = watch_.Gone();
  for (size_t i = 0; i < cluster_.servers().size(); ++i) {
    const ServerSet server = ServerSet{1} << i;
    std::set<ChunkId> present;
    for (const auto& [id, replica] : cluster_.ReplicasOf(i)) {
      const cs::Slot& slot = replica.slot;
      const auto row = std::ranges::lower_bound(records, id, {}, &ChunkRow::id);
      if (slot.state == cs::ReplicaState::kTombstone || slot.state == cs::ReplicaState::kCorrupt) continue;
      if (row != records.end() && row->id == id) {
        const record::Chunk& record = row->record;
        if (slot.version.value < record.current()) continue;
        const bool exact = record.sealed() && !record.integrity() && slot.state == cs::ReplicaState::kSealed &&
                           slot.version.value == record.current() && slot.length == record.length() &&
                           slot.digest == record.digest();
        if (exact) copies.certain[id] |= server & well;
      }
      present.insert(id);
    }
    if ((reporting & server) != 0) remembered_[i].clear();
    remembered_[i].insert(recent_[i].begin(), recent_[i].end());
    remembered_[i].insert(present.begin(), present.end());
    recent_[i] = std::move(present);
    for (const ChunkId id : remembered_[i]) copies.possible[id] |= server & ~gone;
  }
  return copies;
}

bool VerdictChecker::JudgeChunks(const proto::ClusterStatusResponse& status, const std::vector<ChunkRow>& records) {
  const Copies copies = FindCopies(records);
  if (!status.has_margin()) return true;
  const ServerSet in_service = watch_.all() & ~watch_.MaybeOutOfService();
  const bool warns = Warns(status, kChunkChecks);
  const auto claimed = LevelsOf(status.margin());
  PerLevel least = JudgeMetadata(status.margin());
  uint64_t chunks = 0;
  bool cause_for_alarm = false;
  for (const ChunkRow& chunk : records) {
    const record::Chunk& record = chunk.record;
    if (record.inode() == 0 || record.fragment_of() != 0) continue;
    ++chunks;
    const Holders possible = HoldersOf(chunk, copies.possible);
    const Holders certain = HoldersOf(chunk, copies.certain);
    const PerLevel at_most = SurvivedLosses(record, possible, domains_);
    const PerLevel at_least = SurvivedLosses(record, certain, domains_);
    const bool misplaced = record.sealed() && IsBelow(at_most, PromisedLosses(record, domains_, in_service));
    // The verdict is about what files, snapshots and the trash need.
    const auto is_needed = [&] {
      return !may_have_deleted_files_ || !Cluster::RoleOf(cluster_.master())->OnlyDeletedFileHas(chunk);
    };
    if (!warns && (misplaced || !IsComplete(record, possible)) && is_needed()) {
      Suspect(kFalseHealthy, "checks of " + ToString(chunk.id),
              "no check of the chunks fails, although " + DescribeHolders(chunk, possible));
    }
    for (size_t level = 0; level < kLevelNames.size(); ++level) {
      least[level] = std::min(least[level], at_least[level]);
      if (claimed[level]->losses() <= at_most[level] || !is_needed()) continue;
      Suspect(kFalseHealthy, fmt::format("{} of {}", kLevelNames[level], ToString(chunk.id)),
              fmt::format("the margin is {} {}, although {}", claimed[level]->losses(), kLevelNames[level],
                          DescribeHolders(chunk, possible)));
    }
    cause_for_alarm = cause_for_alarm || !IsComplete(record, certain) ||
                      IsBelow(at_least, PromisedLosses(record, domains_, watch_.all()));
  }
  JudgeMargin(status.margin(), least, chunks);
  // Otherwise the master has counted a chunk that is gone by now, or has left out one that is about to go.
  if (status.margin().chunks() != chunks) return true;
  settled_ = true;
  if (warns && !cause_for_alarm) {
    Suspect(kFalseAlarm, "chunks", FirstFailure(status, kChunkChecks) + ", although every chunk is as it should be");
  }
  return cause_for_alarm;
}

// Each master has a host of its own, in an unknown rack.
PerLevel VerdictChecker::MetadataLosses(size_t masters, ServerSet archives) const {
  const size_t racks =
      std::ranges::count_if(domains_.back(), [archives](ServerSet rack) { return (rack & archives) != 0; });
  return {SIZE_MAX, masters + std::popcount(archives) - 1, std::max<size_t>(racks, 1) - 1};
}

PerLevel VerdictChecker::JudgeMetadata(const proto::ClusterMargin& margin) {
  ServerSet with_base = 0;
  ServerSet listed = 0;
  for (size_t i = 0; i < cluster_.servers().size(); ++i) {
    Node& node = *cluster_.servers()[i];
    if (!ArchiveBasesOn(node).empty()) with_base |= ServerSet{1} << i;
    if (IsListedAsArchiveServer(node, cluster_.server_id(i))) listed |= ServerSet{1} << i;
  }
  const size_t masters = cluster_.masters().size();
  const PerLevel at_most = MetadataLosses(masters, with_base & ~watch_.Gone());
  for (size_t level = 0; level < kLevelNames.size(); ++level) {
    if (LevelsOf(margin)[level]->losses() <= at_most[level]) continue;
    Suspect(kFalseHealthy, fmt::format("{} of the metadata", kLevelNames[level]),
            fmt::format("the margin is {} {}, although the archive is on the servers {:#b}",
                        LevelsOf(margin)[level]->losses(), kLevelNames[level], with_base));
  }
  // No server is well while a master is disturbed.
  return MetadataLosses(watch_.Well() != 0 ? masters : 1, with_base & listed & watch_.Well());
}

void VerdictChecker::JudgeMargin(const proto::ClusterMargin& margin, const PerLevel& certain, uint64_t chunks) {
  const auto claimed = LevelsOf(margin);
  for (size_t level = 0; level < kLevelNames.size(); ++level) {
    const std::string name(kLevelNames[level]);
    if (chunks > 0 && margin.chunks() == chunks && claimed[level]->losses() < certain[level]) {
      Suspect(kFalseAlarm, "margin of " + name,
              fmt::format("the margin is {} {}, although every chunk survives the loss of {}", claimed[level]->losses(),
                          name, certain[level]));
    }
    if (watch_.MaybeOutOfService() == 0 && claimed[level]->total() != domains_[level].size()) {
      Suspect(kFalseHealthy, "layout of " + name,
              fmt::format("the layout has {} of the {} {}", claimed[level]->total(), domains_[level].size(), name));
    }
  }
}

void VerdictChecker::JudgeServers(const proto::ClusterStatusResponse& status) {
  const ServerSet broken = watch_.Gone() | watch_.WithDeadDisk();
  if (const ServerSet missed = broken & ~watch_.MaybeOutOfService(); missed != 0 && !Warns(status, kServerChecks)) {
    Suspect(kFalseHealthy, "servers", fmt::format("no check names the servers {:#b}, which are gone", missed));
  }
  const MasterOptions& options = cluster_.master_options();
  const uint32_t needed = std::min(options.min_write_replicas, options.default_replication);
  const int may_write = std::popcount(watch_.all() & ~watch_.Gone() & ~watch_.WithFullDisk());
  const bool warns = Warns(status, kWriteChecks);
  if (std::cmp_less(may_write, needed) && !warns) {
    Suspect(kFalseHealthy, "writes", fmt::format("no check says that only {} servers can take a write", may_write));
  }
  if (std::cmp_greater_equal(std::popcount(watch_.Well()), needed) && warns) {
    Suspect(kFalseAlarm, "writes", FirstFailure(status, kWriteChecks) + ", although enough servers can take a write");
  }
}

void VerdictChecker::JudgeCalmCluster(const proto::ClusterStatusResponse& status) {
  for (const proto::CheckResult& check : status.checks()) {
    if (!AffectsVerdict(check) || OutlastsFaults(check.name())) continue;
    if (check.name() == "client_writes" && world_.now() < faults_end_ + kWritersRemembered) continue;
    Suspect(kFalseAlarm, check.name(), DescribeFailure(check) + ", although nothing is wrong");
  }
}

void VerdictChecker::Suspect(const std::string& invariant, const std::string& subject, std::string detail) {
  const std::string key = invariant + " " + subject;
  const auto earlier = earlier_suspicions_.find(key);
  const int looks = earlier == earlier_suspicions_.end() ? 1 : earlier->second + 1;
  suspicions_[key] = looks;
  if (looks >= kLooksToFail) world_.Fail(invariant, std::move(detail));
}

}  // namespace picket::sim
