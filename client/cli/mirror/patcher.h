// Makes a changed file from one in the destination's last snapshot, so that only its changed chunks travel. The new
// file shares the other chunks, and gets its name when it is complete. Thread-safe.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/engine/copy/plan.h"
#include "client/cli/mirror/patch_plan.h"

namespace picket::cli {

class Patcher {
 public:
  struct Trees {
    std::string source;       // the directory
    std::string snapshot;     // the content that is being copied
    std::string source_base;  // the content of the last round, in each cluster
    std::string target_base;
    uint32_t max_replication = UINT32_MAX;  // of the destination
  };

  // `changes` lead from the base to the snapshot.
  Patcher(Context& context, client::Client& from, client::Client& to, Trees trees,
          const std::vector<client::SnapshotChange>& changes)
      : context_(context), from_(from), to_(to), trees_(std::move(trees)), changes_(changes) {}

  // The steps must not outlive this object.
  void Extend(PlanSteps* steps);

 private:
  struct Patch {
    std::string earlier;  // in the destination's snapshot
    PatchPlan plan;
  };

  void IndexChangedFiles();
  // A failure only means that the whole file is sent.
  std::optional<Patch> Find(const std::string& source);
  // `name` is below the bases.
  std::optional<Patch> PatchFrom(const std::string& name, const client::FileStatus& file,
                                 const ChunkList& chunks) const;
  client::Result<client::FileStatus> Clone(const Patch& patch, const PlannedItem& file, const std::string& path) const;
  client::Result<client::FileStatus> Write(const Patch& patch, Progress& progress, const PlannedItem& file,
                                           const std::string& path) const;

  Context& context_;
  client::Client& from_;
  client::Client& to_;
  const Trees trees_;
  const std::vector<client::SnapshotChange>& changes_;
  std::once_flag indexed_;
  // The names in the base of the large files that have been changed, renamed or deleted since.
  std::map<uint64_t, std::string> by_inode_;
  std::map<uint64_t, std::string> by_chunk_;  // only the first and the last
};

}  // namespace picket::cli
