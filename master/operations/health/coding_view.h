// What erasure coding policies ask for chunks, and how far that is done, for reports. The decision is the converter's
// (master/writing/files/coding_policy.h). Runs on the master's executor.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/redundancy.h"
#include "master/metadata/namespace/namespace.h"
#include "master/upkeep/coding/coding_lacks.h"
#include "master/writing/files/coding_policy.h"
#include "master/writing/files/session_table.h"
#include "proto/fsck.pb.h"

namespace picket {

// It remembers the last file and what the cluster lacks, so use a new one after each wait.
class CodingView {
 public:
  struct Tables {
    Env& env;
    MetaStore& store;
    const Namespace& names;
    const SessionTable& sessions;
    const ChunkTable& chunks;
    const ServerTable& servers;
    std::function<std::string(ChunkId)> why_delayed;  // ConversionPool::WhyDelayed
  };
  explicit CodingView(const Tables& tables) : in_(tables) {}

  // For a chunk of the file in its record. kWait also while the cluster is too small; kKeep without a policy.
  Result<CodingPlan> PlanFor(const ChunkRow& chunk);
  // What the cluster lacks for a policy; empty if nothing.
  const std::string& LackFor(const proto::CodingPolicy& policy) { return lacks_.For(policy, in_.servers); }
  // `in_snapshot`: no policy applies.
  Status Count(const ChunkRow& chunk, const Redundancy& redundancy, bool in_snapshot, proto::CodingProgress* progress);
  // Of the chunks that were counted: how many wait for a larger cluster, and what it lacks for the last of them.
  uint64_t blocked() const { return blocked_; }
  const std::string& last_lack() const { return last_lack_; }

 private:
  Status LookUp(InodeId file);

  const Tables& in_;
  std::optional<bool> any_policy_;
  Entry file_;
  AppliedPolicy policy_;  // of `file_`
  CodingLacks lacks_;
  uint64_t blocked_ = 0;
  std::string last_lack_;
};

}  // namespace picket
