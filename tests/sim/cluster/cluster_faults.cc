// The part of a Cluster that injects faults and heals them.
#include "chunkserver/replica/replica_file.h"
#include "chunkserver/store/replica_store.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/data_dir.h"
#include "tests/sim/world/net.h"

namespace picket::sim {

void Cluster::Until(Nanos lasts, Node* node, Fn end) {
  const uint64_t mine = ++MachineOf(*node).faults;
  auto fn = std::make_shared<Fn>(std::move(end));
  world_.After(lasts, [this, node, mine, fn] {
    if (supervising_ && MachineOf(*node).faults >= mine) (*fn)();
  });
}

void Cluster::Damage(Node* node) {
  for (size_t i = 0; i < servers_.size(); ++i) {
    if (servers_[i] != node) continue;
    harm_.damaged.insert(ids_[i]);
    checker_.OnDamage(ids_[i]);
  }
}

void Cluster::Recycle(Node* node) {
  if (!node->alive()) return;
  node->Crash(Node::Death::kProcess);
  MachineOf(*node).restart_at = world_.now() + 500ms;
}

void Cluster::RotOneBit(Node* node, uint64_t pick) {
  std::vector<std::string> paths;
  for (const std::string& path : node->disk().Files()) {
    if (path.starts_with(cs::ReplicaStore::ReplicasDir(kDataDir)) && path.ends_with(".data") &&
        node->disk().Find(path)->size() > 0) {
      paths.push_back(path);
    }
  }
  for (const ChunkId chunk : harm_.scattered) {
    std::erase(paths, cs::ReplicaStore::ReplicasDir(kDataDir) + "/" + cs::ReplicaFile::DataName(chunk));
  }
  std::vector<DiskReplica> packed;
  for (const auto& [chunk, replica] : ReplicasOn(node->disk(), kDataDir)) {
    const bool whole = replica.file && replica.at + replica.size <= replica.file->size();
    if (whole && replica.at > 0 && replica.size > kBlockSize && std::ranges::count(harm_.scattered, chunk) == 0) {
      packed.push_back(replica);
    }
  }
  if (paths.empty() && packed.empty()) return;
  const size_t chosen = pick % (paths.size() + packed.size());
  if (chosen >= paths.size()) {
    const DiskReplica& replica = packed[chosen - paths.size()];
    replica.file->FlipBit(replica.at + pick / 7 % replica.size, static_cast<uint8_t>(pick % 8));
    return;
  }
  const std::string& path = paths[chosen];
  node->disk().FlipBit(path, pick / 7 % node->disk().Find(path)->size(), static_cast<uint8_t>(pick));
}

void Cluster::Apply(const Fault& f) {
  world_.Note(nullptr, LogLevel::kInfo, "FAULT " + ToText(f));
  world_.Mix(ToText(f));
  Node* node = f.node.empty() ? &master() : Find(f.node);
  Node* peer = f.peer.empty() ? nullptr : Find(f.peer);
  if (node == nullptr || (!f.peer.empty() && peer == nullptr)) return;
  SimDisk::Faults& disk = node->disk().faults;
  switch (f.kind) {
    case FaultKind::kKill:
    case FaultKind::kPower:
      if (!node->alive()) return;
      node->Crash(f.kind == FaultKind::kPower ? Node::Death::kPower : Node::Death::kProcess);
      MachineOf(*node).restart_at = world_.now() + f.lasts;
      return;
    case FaultKind::kPowerAt:
      disk.lose_power_at = static_cast<uint64_t>(f.argument);
      return;
    case FaultKind::kPause:
      node->Pause();
      return Until(f.lasts, node, [node] { node->Resume(); });
    case FaultKind::kFreeze:
      node->PauseWithClockAt(node->Now());
      if (f.argument > 0) {
        Apply(
            {.at = f.at, .kind = FaultKind::kIsolate, .node = f.node, .peer = "", .lasts = f.lasts + f.argument * 1ms});
      }
      return Until(f.lasts, node, [node] { node->Resume(); });
    case FaultKind::kCut:
    case FaultKind::kSplit: {
      world_.Cut(*node, *peer);
      if (f.kind == FaultKind::kSplit) world_.Cut(*peer, *node);
      return Until(f.lasts, node, [this, node, peer] {
        world_.Heal(*node, *peer);
        world_.Heal(*peer, *node);
      });
    }
    case FaultKind::kIsolate:
      for (auto& [index, machine] : machines_) {
        world_.Cut(*node, *machine.node);
        world_.Cut(*machine.node, *node);
      }
      if (group_ && IsMaster(*node)) group_->etcd().Cut(*node);
      return Until(f.lasts, node, [this, node] {
        if (group_ && IsMaster(*node)) group_->etcd().Heal(*node);
        for (auto& [index, machine] : machines_) {
          world_.Heal(*node, *machine.node);
          world_.Heal(*machine.node, *node);
        }
      });
    case FaultKind::kReset:
      for (int64_t i = 0; node->alive() && i < f.argument; ++i) node->sim_net().ResetOne(static_cast<uint64_t>(i * 7));
      return;
    case FaultKind::kSlowDisk:
      disk.extra_latency = std::chrono::milliseconds(f.argument);
      return Until(f.lasts, node, [&disk] { disk.extra_latency = Nanos(0); });
    case FaultKind::kReadErrors:
    case FaultKind::kWriteErrors:
    case FaultKind::kSyncErrors:
    case FaultKind::kDeadDisk: {
      Damage(node);
      const bool dead = f.kind == FaultKind::kDeadDisk;
      disk.fail_reads = dead || f.kind == FaultKind::kReadErrors;
      disk.fail_writes = dead || f.kind == FaultKind::kWriteErrors;
      disk.fail_syncs = dead || f.kind == FaultKind::kSyncErrors;
      return Until(f.lasts, node, [this, node, &disk] {
        disk.fail_reads = disk.fail_writes = disk.fail_syncs = false;
        Recycle(node);
      });
    }
    case FaultKind::kDiskFull:
      disk.full = true;
      return Until(f.lasts, node, [this, node, &disk] {
        disk.full = false;
        if (!group_ && IsMaster(*node)) Recycle(node);
      });
    case FaultKind::kBitRot:
      Damage(node);
      return RotOneBit(node, static_cast<uint64_t>(f.argument));
    case FaultKind::kScatter:
      return;  // ScatteredFiles does it
    case FaultKind::kClockDrift:
      return node->SetDrift(f.argument);
    case FaultKind::kWallJump:
      if (f.lasts > 0ns) world_.After(f.lasts, [node, by = f.argument] { node->JumpWall(std::chrono::seconds(-by)); });
      return node->JumpWall(std::chrono::seconds(f.argument));
    case FaultKind::kLoss:
      world_.mutable_config().loss = static_cast<double>(f.argument) / 1000;
      return Until(f.lasts, node, [this] { world_.mutable_config().loss = 0; });
    case FaultKind::kDecommission:
    case FaultKind::kMaintenance: {
      using Admin = proto::ServerAdminRequest;
      const ServerId server = ids_[static_cast<size_t>(std::ranges::find(servers_, node) - servers_.begin())];
      operator_->Want(server, f.kind == FaultKind::kMaintenance ? Admin::MAINTAIN : Admin::DECOMMISSION);
      return world_.After(f.lasts, [this, server] { operator_->Want(server, Admin::RECOMMISSION); });
    }
    case FaultKind::kLate: {
      if (!late_) return;
      const uint64_t mine = ++late_faults_;
      late_->Begin(static_cast<double>(f.argument) / 100);
      world_.After(f.lasts, [this, mine] {
        if (mine == late_faults_) late_->End();
      });
      return;
    }
    case FaultKind::kHungDisk:
      disk.hung = true;
      return Until(f.lasts, node, [&disk] { disk.hung = false; });
    case FaultKind::kFailover:
      if (group_) operator_->FailOver(group_->checker().head().epoch().number());
      return;
    case FaultKind::kEtcdCut:
    case FaultKind::kEtcdElection:
    case FaultKind::kEtcdDown:
    case FaultKind::kEtcdFlaky:
    case FaultKind::kEtcdQuota:
      if (group_) Until(f.lasts, node, group_->Apply(f, *node));
      return;
  }
}

void Cluster::RememberRequests() {
  LateRequests::Parties parties;
  for (const Node* master : masters_) {
    parties.receivers[master->index()] = {Endpoint(master->host(), kMasterPort), std::nullopt};
  }
  for (size_t i = 0; i < servers_.size(); ++i) {
    parties.receivers[servers_[i]->index()] = {Endpoint(servers_[i]->host(), kChunkserverPort), ids_[i]};
  }
  parties.trusted = [this](ServerId server) { return !harm_.damaged.contains(server); };
  late_ = std::make_unique<LateRequests>(world_, std::move(parties));
}

void Cluster::HealAll() {
  world_.Note(nullptr, LogLevel::kInfo, "all faults end");
  world_.HealAll();
  world_.mutable_config().loss = 0;
  if (group_) group_->etcd().HealAll();
  if (late_) late_->End();
  operator_->TakeBack();
  for (auto& [index, machine] : machines_) {
    ++machine.faults;
    machine.node->Resume();
    auto& disk = machine.node->disk().faults;
    const bool was_broken = disk.fail_reads || disk.fail_writes || disk.fail_syncs || disk.full;
    disk = {};
    if (was_broken && machine.node != observer_) Recycle(machine.node);
    machine.restart_at = std::min(machine.restart_at, world_.now() + 1s);
  }
}

}  // namespace picket::sim
