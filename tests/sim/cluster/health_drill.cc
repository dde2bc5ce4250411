#include "tests/sim/cluster/health_drill.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "common/obs/health_checks.h"
#include "master/chunks/state/chunk_table.h"
#include "master/tools/restore_cluster.h"
#include "proto/archive.pb.h"
#include "proto/cluster_status.pb.h"

namespace picket::sim {
namespace {

struct HealthPromise {
  size_t host_losses = 0;
  uint64_t names = 0;
  std::set<ChunkId> chunks;
};

// Leaves out the chunks that only a deleted file has. Its read grace may end during the drill, and the census stops
// counting them when they lose a replica.
std::set<ChunkId> ChunksInUse(const Master& master) {
  std::set<ChunkId> ids;
  const auto rows = master.ChunkRecords();
  PICKET_CHECK(rows.has_value());
  for (const ChunkRow& chunk : *rows) {
    if (chunk.record.fragment_of() == 0 && chunk.record.inode() != 0 && !master.OnlyDeletedFileHas(chunk))
      ids.insert(chunk.id);
  }
  return ids;
}

FileSystemOptions DrillOptions(MasterList master) {
  FileSystemOptions options;
  options.master = std::move(master);
  return options;
}

template <class T>
Result<T> RunDrillStep(World& world, Node& node, Task<Result<T>> task) {
  auto result = RunTask(world, node, std::move(task));
  return result ? std::move(*result) : Fail(Code::kDeadlineExceeded, "it does not end");
}

Task<Result<HealthPromise>> AskForPromise(Env* env, MasterList master) {
  FileSystem fs(*env, DrillOptions(std::move(master)));
  const auto status = co_await fs.admin().ClusterStatus(false);
  if (!status) co_return Fail(status.error());
  for (const proto::CheckResult& check : status->checks()) {
    if (check.failures() == 0 || check.severity() == checks::kInfo || OutlastsFaults(check.name())) continue;
    co_return Fail(Code::kUnavailable, check.name());
  }
  const auto report = co_await fs.Report();
  if (!report) co_return Fail(report.error());
  co_return HealthPromise{status->margin().hosts().losses(), report->inode_count(), {}};
}

Task<Status> WriteAndReadBack(Env* env, MasterList master) {
  FileSystem fs(*env, DrillOptions(std::move(master)));
  const std::string path = fmt::format("/drill-{}", env->WallNanos());
  PICKET_CO_TRY(co_await fs.WriteFile(path, Buffer::Copy(path), {}));
  const auto read = co_await fs.ReadFile(path, path.size());
  if (!read) co_return Fail(read.error());
  if (read->view() != path) co_return Fail(Code::kCorrupt, "other bytes come back");
  co_return Status();
}

Task<Status> CheckRestored(Env* env, Endpoint master, const Master* role, HealthPromise promised) {
  FileSystem fs(*env, DrillOptions(std::move(master)));
  Result<proto::RestoreReport> report;
  while (report && report->phase() != proto::RestoreReport::FINISHED) {
    co_await env->Sleep(2s);
    report = co_await fs.admin().RestoreStatus();
  }
  if (!report) co_return Fail(report.error());
  const auto status = co_await fs.admin().ClusterStatus(false);
  if (!status) co_return Fail(status.error());
  const std::set<ChunkId> restored = ChunksInUse(*role);
  const auto back =
      static_cast<size_t>(std::ranges::count_if(promised.chunks, [&](ChunkId id) { return restored.contains(id); }));
  const proto::ClusterMargin& margin = status->margin();
  if (report->names() >= promised.names && back == promised.chunks.size() && margin.chunks() >= back &&
      margin.unreadable_chunks() == 0 && report->missing_chunks() == 0)
    co_return Status();
  co_return Fail(
      Code::kCorrupt,
      fmt::format("{} of {} names and {} of {} chunks are back; {} are counted, {} unreadable and {} missing",
                  report->names(), promised.names, back, promised.chunks.size(), margin.chunks(),
                  margin.unreadable_chunks(), report->missing_chunks()));
}

Status RestoreFrom(World& world, Cluster& cluster, const Node& survivor, const HealthPromise& promised) {
  Node& node = world.AddNode("restored");
  node.identity = cluster.masters().front()->identity;
  node.Start();
  ClusterRestoreOptions restore;
  restore.dir = "/restored";
  restore.secret = "/secret";
  restore.chunkservers = {{survivor.host(), Cluster::kChunkserverPort}};
  PICKET_TRY(RunDrillStep(world, node, SaveClusterSecret(&node.fs(), restore.secret, cluster.secret())));
  PICKET_TRY(RunDrillStep(world, node, RestoreCluster(&node, restore)));

  MasterOptions options;
  options.dir = restore.dir;
  options.listen = {node.host(), Cluster::kMasterPort};
  options.cache_bytes = 1 << 20;
  options.repair_max_clones = options.coding_max_conversions = 0;
  node.Crash(Node::Death::kProcess);
  node.Start([options](Env& env) { return std::make_unique<Running<Master>>(env, options); });
  PICKET_TRY(RunDrillStep(world, node, node.As<Master>()->Start()));
  Node& desk = cluster.observer();
  return RunDrillStep(world, desk, CheckRestored(&desk, options.listen, node.As<Master>(), promised));
}

}  // namespace

bool OutlastsFaults(std::string_view check) {
  return check == "first_backup" || check == "clocks" || check == "safe_clock" || check == "gateways" ||
         check == "damaged_disks";
}

std::vector<std::string> ArchiveBasesOn(Node& node) {
  std::vector<std::string> files = node.disk().Files();
  std::erase_if(files, [](const std::string& path) { return !path.ends_with(".base"); });
  return files;
}

void DrillWrite(World& world, Cluster& cluster) {
  Node& desk = cluster.observer();
  if (world.failed() || !RunDrillStep(world, desk, AskForPromise(&desk, cluster.master_endpoint()))) return;
  const Status written = RunDrillStep(world, desk, WriteAndReadBack(&desk, cluster.master_endpoint()));
  if (!written) return world.Fail("false-healthy", "a write fails: " + written.error().ToString());
  desk.Reached("drill_written");
}

void DrillRestore(World& world, Cluster& cluster) {
  if (world.failed()) return;
  Node& desk = cluster.observer();
  auto promised = RunDrillStep(world, desk, AskForPromise(&desk, cluster.master_endpoint()));
  if (promised) promised->chunks = ChunksInUse(*Cluster::RoleOf(cluster.master()));
  world.RunFor(2s);  // the archive may lack the last second
  cluster.CheckMembersEqual();
  if (!promised || world.failed()) return;

  std::vector<Node*> servers = cluster.servers();
  Rng rng = world.Stream("drill");
  for (size_t i = 1; i < servers.size(); ++i) std::swap(servers[i], servers[rng.Below(i + 1)]);
  const size_t copies = servers.size() - std::ranges::partition(servers, [](Node* node) {
                                           return !ArchiveBasesOn(*node).empty();
                                         }).size();
  // While a copy is left, the loss of the masters as well is more than was promised, and must do no harm either.
  size_t lost = promised->host_losses;
  if (lost >= copies) lost -= std::min(lost, cluster.masters().size());
  cluster.EndHistory();
  for (Node* master : cluster.masters()) cluster.Stop(*master);
  for (size_t i = 0; i < lost; ++i) cluster.Stop(*servers.at(i));

  if (const Status restored = RestoreFrom(world, cluster, *servers.back(), *promised); !restored) {
    return world.Fail("false-healthy",
                      fmt::format("the margin is {} hosts, but the restore without {} chunkservers fails: {}",
                                  promised->host_losses, lost, restored.error().ToString()));
  }
  desk.Reached("drill_restored");
}

}  // namespace picket::sim
