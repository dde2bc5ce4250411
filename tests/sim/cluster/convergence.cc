#include "tests/sim/cluster/convergence.h"

#include "proto/repair.pb.h"
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "tests/sim/cluster/coded_disks.h"

namespace picket::sim {
namespace {

using OnDisks = std::map<size_t, cs::Slot>;  // by number of the server

// Of one chunk.
std::optional<std::string> Complaint(const Cluster& cluster, const proto::DescribeChunkResponse& said,
                                     const OnDisks& disks) {
  const proto::ChunkLocation& chunk = said.chunk();
  const std::string what = fmt::format("chunk {} of {}", ToString(ChunkId(chunk.chunk())),
                                       said.path().empty() ? "no file" : said.path());
  if (chunk.has_coding()) return fmt::format("{} is coded, and {} whole replicas are left", what, disks.size());
  const auto counted = static_cast<size_t>(std::ranges::count_if(chunk.replicas(), &proto::ReplicaLocation::counted));
  if (counted == 0 && chunk.fragment_of() == 0 && cluster.harm().MayLose(said.replication(), false)) return std::nullopt;
  if (!chunk.sealed()) return what + " is not sealed";
  const size_t goal = std::min<size_t>(said.replication(), cluster.servers().size());
  if (counted != goal) return fmt::format("{} has {} of {} replicas", what, counted, goal);
  if (disks.size() != counted) return fmt::format("{} has {} replicas, and {} are on disks", what, counted, disks.size());
  for (const auto& replica : chunk.replicas()) {
    if (!replica.counted()) continue;
    const auto slot = std::ranges::find_if(
        disks, [&](const auto& on) { return cluster.server_id(on.first).value == replica.hop().server(); });
    if (slot == disks.end()) return what + " is not on the disk of server " + ToString(ServerId(replica.hop().server()));
    const cs::Slot& s = slot->second;
    if (s.state == cs::ReplicaState::kSealed && s.version == Version(chunk.version()) && s.length == chunk.length() &&
        s.digest == chunk.digest()) {
      continue;
    }
    return fmt::format("{} is {} at version {} with {} bytes on {}, and counts as sealed at {} with {}", what,
                       cs::StateName(s.state), s.version.ToString(), s.length, cluster.servers()[slot->first]->name(),
                       Version(chunk.version()).ToString(), chunk.length());
  }
  return std::nullopt;
}

// A chunk of which every member has lost flushed bytes is stopped (INTEGRITY), until somebody accepts what is left.
Task<> AcceptWhatIsLeft(const Cluster* cluster, FileSystem* fs) {
  auto leases = co_await fs->ListLeases("/");
  if (!leases) co_return;
  for (const proto::LeaseInfo& lease : *leases) {
    if (!lease.waiting_for().contains(CodeName(Code::kIntegrity))) continue;
    auto said = co_await fs->DescribeChunk(ChunkId(lease.open_chunk()));
    if (!said || !cluster->harm().MayLose(said->replication(), false)) continue;
    proto::AdoptRequest request;
    request.add_chunks(lease.open_chunk());
    (void)co_await fs->admin().Adopt(request);  // the next look tells
  }
}

}  // namespace

Task<std::optional<std::string>> FirstNotConverged(const Cluster* cluster, FileSystem* fs) {
  std::map<ChunkId, OnDisks> replicas;
  for (size_t server = 0; server < cluster->servers().size(); ++server) {
    for (const auto& [chunk, replica] : cluster->ReplicasOf(server)) {
      if (replica.slot.state != cs::ReplicaState::kTombstone) replicas[chunk][server] = replica.slot;
    }
  }
  auto repair = co_await fs->admin().RepairStatus();
  if (!repair) co_return "the master does not say what it repairs: " + repair.error().ToString();
  std::set<ChunkId> coded;
  for (const auto& [chunk, disks] : replicas) {
    auto said = co_await fs->DescribeChunk(chunk);
    if (!said && said.error().code != Code::kNotFound) co_return "the master does not answer: " + said.error().ToString();
    if (!said) co_return fmt::format("chunk {} is on {} disks, and does not exist", ToString(chunk), disks.size());
    auto complaint = Complaint(*cluster, *said, disks);
    if (said->chunk().fragment_of() != 0) coded.insert(ChunkId(said->chunk().fragment_of()));
    if (!complaint) continue;
    const auto blocked = std::ranges::find(repair->blocked(), chunk.value, &proto::RepairStatusResponse::Blocked::chunk);
    co_return *complaint + (blocked == repair->blocked().end() ? "" : "; it can't be repaired: " + blocked->reason());
  }
  for (const ChunkId chunk : coded) {
    const auto said = co_await fs->DescribeChunk(chunk);
    const std::string what = "coded chunk " + ToString(chunk);
    if (!said || said->chunk().inode() == 0) co_return what + " is gone, but its fragments are not";
    if (const auto complaint = CodedChunkComplaint(*cluster, said->chunk())) co_return what + ": " + *complaint;
  }
  auto leases = co_await fs->ListLeases("/");
  if (!leases) co_return "the master does not list leases: " + leases.error().ToString();
  for (const proto::LeaseInfo& lease : *leases) {
    if (cluster->harm().MayLose(1, false)) break;
    co_return fmt::format("{} is still {}{}", lease.path().empty() ? lease.replaces() : lease.path(),
                          lease.recovering() ? "being recovered, waiting for " : "open", lease.waiting_for());
  }
  if (repair->clones_size() > 0) co_return fmt::format("{} copies are under way", repair->clones_size());
  co_return std::nullopt;
}

Task<std::optional<std::string>> GiveUpWhatIsLost(const Cluster* cluster, FileSystem* fs) {
  co_await AcceptWhatIsLeft(cluster, fs);
  proto::SafeModeRequest request;
  auto mode = co_await fs->admin().SafeMode(request);
  if (!mode || mode->mode() != proto::SafeModeResponse::STARTING) co_return std::nullopt;
  for (const auto& missing : mode->missing()) {
    auto said = co_await fs->DescribeChunk(ChunkId(missing.chunk()));
    if (!said || cluster->harm().MayLose(said->replication(), false)) continue;
    co_return fmt::format("chunk {} of {} is missing: {}", ToString(ChunkId(missing.chunk())), missing.path(), mode->reason());
  }
  request.set_action(proto::SafeModeRequest::FORCE_EXIT);
  auto forced = co_await fs->admin().SafeMode(request);
  if (!forced) co_return "safe mode can't be ended: " + forced.error().ToString();
  co_return std::nullopt;
}

}  // namespace picket::sim
