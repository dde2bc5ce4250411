// What the master must have noticed by now about each chunkserver, from the simulated network and disks alone.
//
// The detection time is the master's dead_after plus 15 s, which cover a heartbeat, a registration and a census. It
// begins again whenever the master is disturbed. Within that time the master may believe either the old or the new.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/disk_margin.h"

namespace picket::sim {

class OutageWatch {
 public:
  static constexpr Nanos kReportTime = 15s;
  static constexpr Nanos kDeadDiskTime = 30s;

  // The world must not run after it is destroyed. REQUIRES: the cluster has started.
  OutageWatch(World& world, Cluster& cluster);

  // Short faults leave no trace that the watch could sample, so it is told of every one.
  void OnFault(const Fault& fault);
  void OnHealed();

  Nanos detection_time() const { return cluster_.master_options().dead_after + kReportTime; }

  ServerSet all() const { return (ServerSet{1} << servers_.size()) - 1; }
  // Undisturbed for kReportTime: the master knows what their disks hold.
  ServerSet Reporting() const { return UndisturbedFor(kReportTime); }
  // Undisturbed for the detection time: the master must count on them.
  ServerSet Well() const { return UndisturbedFor(detection_time()); }
  // Silent or without a disk for the detection time: the master must not count on them.
  ServerSet Gone() const;
  // Their disk has been dead for kDeadDiskTime, or full, for long enough that the master must know.
  ServerSet WithDeadDisk() const { return Since(&Server::dead_disk_since, kDeadDiskTime + kReportTime); }
  ServerSet WithFullDisk() const;
  // An operator may have taken them out of service.
  ServerSet MaybeOutOfService() const;

 private:
  struct Server {
    uint32_t incarnation = 0;
    Nanos heard{};  // its last frame reached the master
    Nanos disturbed_until{};
    Nanos last_unreachable{};
    std::optional<Nanos> last_out_of_service;
    std::optional<Nanos> dead_disk_since;
    std::optional<Nanos> full_since;
  };
  // Longer than any pause between two heartbeats, and shorter than suspect_after.
  static constexpr Nanos kSilence = 8s;

  void Sample();
  void SampleMasters();
  Nanos TimeSince(Nanos when) const { return world_.now() - std::max(when, masters_disturbed_until_); }
  ServerSet UndisturbedFor(Nanos time) const;
  ServerSet Since(std::optional<Nanos> Server::* since, Nanos time) const;
  template <class Predicate>
  ServerSet Those(Predicate predicate) const {
    ServerSet set = 0;
    for (size_t i = 0; i < servers_.size(); ++i) set |= predicate(servers_[i]) ? ServerSet{1} << i : 0;
    return set;
  }

  World& world_;
  Cluster& cluster_;
  std::vector<Server> servers_;
  std::vector<uint32_t> master_incarnations_;
  const Node* active_ = nullptr;
  Nanos masters_disturbed_until_{};
};

}  // namespace picket::sim
