// How far the chunkservers are with their reports, for those who count the chunks after a start or a takeover.
// Runs on the master's executor.
#pragma once

#include <set>

#include "master/chunks/servers/server_table.h"

namespace picket {

class ReportProgress {
 public:
  // Reports that get no further for so long are not waited for, so that one sick server cannot hold up a count.
  static constexpr Nanos kPatience = 1min;

  ReportProgress(Env& env, const ServerTable& servers) : env_(env), servers_(servers) {}

  // Brings the two figures up to date. Returns whether any server is awaited.
  bool Update();
  // The live servers that are reporting, or wait for their turn.
  size_t awaited() const { return awaited_; }
  // The servers that have finished a report in this term. A count that began when there were fewer lacks replicas, and
  // begins again. A server that keeps registering counts once, so that a count ends.
  size_t finished() const { return finished_.size(); }

 private:
  Env& env_;
  const ServerTable& servers_;
  std::set<ServerId> finished_;
  size_t awaited_ = 0;
  uint64_t pages_ = 0;  // the most of all reports together
  Mono progressed_;     // when they last became more
};

}  // namespace picket
