#include "tests/sim/cluster/outage_watch.h"

#include <algorithm>
#include <string>
#include <utility>

namespace picket::sim {
namespace {

bool IsDisturbed(Node& node, uint32_t* incarnation) {
  const SimDisk::Faults& disk = node.disk().faults;
  const bool restarted = std::exchange(*incarnation, node.incarnation()) != node.incarnation();
  return restarted || !node.alive() || node.paused() || disk.fail_reads || disk.fail_writes || disk.fail_syncs ||
         disk.full || disk.hung || disk.extra_latency > 0ns;
}

void KeepBeginning(bool holds, Nanos now, std::optional<Nanos>* since) {
  if (!holds) since->reset();
  if (holds && !*since) *since = now;
}

}  // namespace

OutageWatch::OutageWatch(World& world, Cluster& cluster)
    : world_(world),
      cluster_(cluster),
      servers_(cluster.servers().size()),
      master_incarnations_(cluster.masters().size()) {
  const size_t first = cluster.servers().front()->index();
  world_.AddFrameObserver([this, first](Node& from, Node& to, const Frame&) {
    if (&to != active_ || from.index() < first || from.index() >= first + servers_.size()) return;
    servers_[from.index() - first].heard = world_.now();
  });
  Sample();
}

void OutageWatch::OnFault(const Fault& fault) {
  const auto disturb = [until = world_.now() + fault.lasts](Nanos* time) { *time = std::max(*time, until); };
  if (fault.kind == FaultKind::kScatter) return;
  if (fault.node.empty() || fault.node.starts_with('m') || fault.peer.starts_with('m')) {
    disturb(&masters_disturbed_until_);
  }
  for (size_t i = 0; i < servers_.size(); ++i) {
    const std::string& name = cluster_.servers()[i]->name();
    if (name == fault.node || name == fault.peer) disturb(&servers_[i].disturbed_until);
  }
}

void OutageWatch::OnHealed() {
  masters_disturbed_until_ = std::min(masters_disturbed_until_, world_.now());
  for (Server& server : servers_) server.disturbed_until = std::min(server.disturbed_until, world_.now());
}

void OutageWatch::Sample() {
  const Nanos now = world_.now();
  SampleMasters();
  for (size_t i = 0; i < servers_.size(); ++i) {
    Server& server = servers_[i];
    Node& node = *cluster_.servers()[i];
    const SimDisk::Faults& disk = node.disk().faults;
    const uint32_t before = server.incarnation;
    const bool out_of_service = cluster_.MayBeOutOfService(i);
    const bool unreachable = now - server.heard > kSilence || world_.IsCut(active_->index(), node.index());
    if (IsDisturbed(node, &server.incarnation) || out_of_service || unreachable) {
      server.disturbed_until = std::max(server.disturbed_until, now);
    }
    if (out_of_service) server.last_out_of_service = now;
    if (unreachable || before != server.incarnation || !node.alive() || node.paused() || disk.extra_latency > 0ns) {
      server.last_unreachable = now;
    }
    KeepBeginning(disk.fail_reads && disk.fail_writes, now, &server.dead_disk_since);
    KeepBeginning(disk.full, now, &server.full_since);
  }
  world_.After(500ms, [this] { Sample(); });
}

void OutageWatch::SampleMasters() {
  bool disturbed = std::exchange(active_, &cluster_.master()) != &cluster_.master();
  for (size_t i = 0; i < master_incarnations_.size(); ++i) {
    disturbed = IsDisturbed(*cluster_.masters()[i], &master_incarnations_[i]) || disturbed;
  }
  // A master that hears nobody takes itself to be cut off, and gives every server its time again.
  const bool deaf = Those([this](const Server& server) { return world_.now() - server.heard <= kSilence; }) == 0;
  if (disturbed || deaf) masters_disturbed_until_ = std::max(masters_disturbed_until_, world_.now());
}

ServerSet OutageWatch::UndisturbedFor(Nanos time) const {
  return Those([&](const Server& server) { return TimeSince(server.disturbed_until) >= time; });
}

ServerSet OutageWatch::Since(std::optional<Nanos> Server::* since, Nanos time) const {
  return Those(
      [&](const Server& server) { return (server.*since).has_value() && TimeSince(*(server.*since)) >= time; });
}

ServerSet OutageWatch::Gone() const {
  return Those([this](const Server& server) { return TimeSince(server.heard) >= detection_time(); }) |
         Since(&Server::dead_disk_since, kDeadDiskTime + detection_time());
}

ServerSet OutageWatch::WithFullDisk() const {
  return Since(&Server::full_since, kReportTime) &
         Those([this](const Server& server) { return TimeSince(server.last_unreachable) >= kReportTime; });
}

ServerSet OutageWatch::MaybeOutOfService() const {
  return Those([this](const Server& server) {
    return server.last_out_of_service && world_.now() - *server.last_out_of_service < kReportTime;
  });
}

}  // namespace picket::sim
