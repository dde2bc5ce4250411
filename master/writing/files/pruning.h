// Removes the implicit directories that a change leaves unused, in that change's batch (I572). Runs on the master's
// executor.
#pragma once

#include <vector>

#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/purge_queue.h"
#include "master/writing/files/session_table.h"

namespace picket {

class Pruning {
 public:
  Pruning(const Namespace& names, const SessionTable& sessions, PurgeQueue& purge)
      : names_(names), sessions_(sessions), purge_(purge) {}

  // Whether it is in use or has settings of its own. `leaving`, if any, does not count.
  Result<bool> MustStay(const Entry& directory, const Entry* leaving = nullptr) const;

  // Before the change. `leaving` is an entry or a pending file of `directory`, which is at `path`.
  Status Plan(Entry directory, Path path, const Entry& leaving, size_t bucket_depth);
  // The same for a pending file of the S3 interface, whose directory may be gone.
  Status PlanForPending(const Entry& file);
  // After the change's own rows. Does nothing without a plan.
  void Apply(Batch* batch);

 private:
  // Whether it has an entry or a pending file.
  Result<bool> IsInUse(InodeId directory, const Entry* leaving) const;

  const Namespace& names_;
  const SessionTable& sessions_;
  PurgeQueue& purge_;
  Path path_;                  // of the first in `unused_`
  std::vector<Entry> unused_;  // innermost first
  Entry remaining_;            // the parent of the last
};

}  // namespace picket
