// Gives a mirror's copies what their inodes have besides content and attributes: ETags, checksums, the mark of a mere
// prefix, replication factors, the defaults and coding policies of directories, and the ACL public-read.
#pragma once

#include <cstdint>
#include <string>

#include "client/cli/engine/copy/plan.h"

namespace picket::cli {

struct EntryRules {
  // The copy is to be as the source is stored, which is its own snapshot. The rest is ignored then.
  bool as_stored = false;
  uint32_t max_replication = UINT32_MAX;
  uint32_t replication = 0;  // not 0: that of every file
  // A promoted source gives new files no more replicas than it has servers. They get the destination's default, at
  // least.
  uint32_t source_servers = 0;
  uint32_t default_replication = 0;
  // Not 0: the destination has only so many servers, fewer than its default factor. This becomes the default of the
  // copy's top, so that new files fit after a promotion. It is not carried any further.
  uint32_t local_replication = 0;
  std::string top = {};   // of the copy
  std::string base = {};  // the content of the source's snapshot of the last round; empty: there is none

  // The factor that a file's copy is to remember. `noted` is the one that the file remembers itself, or 0.
  uint32_t WantedFactor(uint32_t noted, uint32_t actual) const;
  // The one that it gets.
  uint32_t GivenFactor(uint32_t wanted) const;
};

// `present`: the target may have a state already.
client::Result<> CopyEntryState(Context& context, client::Client& from, client::Client& to, const EntryRules& rules,
                                const std::string& source, const std::string& target, bool directory, bool present);

// For steps that finish files and directories, and that copy the tree `source` to `target`.
void AddObjectSteps(Context& context, client::Client& from, client::Client& to, const EntryRules& rules,
                    const std::string& source, const std::string& target, PlanSteps* steps);

}  // namespace picket::cli
