// Makes things that the cluster deletes for their age, and times their lives by the simulator's own clock.
//
//   died-early   Something is gone before its true age. A stamp from a master whose clock is behind may be short by
//                the time for which the cluster has had no master, and by no more.
//   died-late    Something outlasts its age, and two days of a cluster with right clocks. A stamp from a master whose
//                clock is ahead may be late by that much. Or the safe clock has not caught up after those days.
//
// It lists the trash, objects under an expiry rule, idle uploads, scheduled snapshots and each server's quarantine.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "client/core/file_system.h"
#include "tests/sim/cluster/cluster.h"

namespace picket::sim {

class AgeChecker {
 public:
  // Gives the cluster days of that length, and retention periods of two days.
  static void ShortenDays(Nanos day, Cluster::Shape* shape);

  // Runs the world until its directories exist. REQUIRES: the cluster has started, in such a shape.
  AgeChecker(World& world, Cluster& cluster);
  // After the faults: makes nothing more, and runs the world until all that it has seen is gone.
  void AwaitDeaths();
  std::string Summary() const;

 private:
  struct Life {
    Nanos earliest_end{};
    Nanos latest_end{};
  };
  // The things of one kind.
  struct Population {
    std::map<std::string, Life> alive;
    Nanos listed{};  // when the last successful listing began
  };
  using Names = Result<std::set<std::string>>;

  FileSystemOptions ClientOptions() const;
  Task<Status> Prepare();
  Task<> Breed();
  Task<> Watch();
  Task<> Look(std::string kind, Task<Names> listing);
  Task<Result<Nanos>> AskLead();
  void WatchClocks();
  bool AllAreGone() const;

  World& world_;
  Cluster& cluster_;
  const Nanos day_;
  std::map<std::string, Population> populations_;
  std::map<std::string, uint64_t> deaths_;
  std::optional<Nanos> ending_;       // since when
  std::optional<Nanos> last_behind_;  // when the clock of a master was last behind
  Nanos most_ahead_{};                // of a master's clock
  Nanos lost_{};                      // at least the time that the masters have not counted
  Nanos calm_since_{};                // all clocks are right, and a master is active
  bool stopped_ = false;
};

}  // namespace picket::sim
