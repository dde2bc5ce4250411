// What a new file takes over from the one that it replaces (proto::KeepRule), so that an overwrite grants nobody more
// than the old file did (I223). The old file counts as it is in the batch that replaces it (I622).
//
// Keeping needs no right of its own: an overwrite needs write permission, with which the caller could also write in
// place. Runs on the master's executor.
#pragma once

#include "master/writing/files/goal_changes.h"
#include "master/writing/files/open_files.h"

namespace picket {

class KeptAttributeRules final : public OpenFiles::AttributeKeeper {
 public:
  KeptAttributeRules(MetaStore& store, Namespace& names, GoalChanges& goals)
      : store_(store), names_(names), goals_(goals) {}

  // Gives `spec` the ownership, extended attributes and replication factor of a file that is published now.
  Status Plan(const proto::CreateRequest& request, const Resolved& at, OpenFiles::CreateSpec* spec) const;
  Status Defer(const proto::CreateRequest& request, const Resolved& at, OpenFiles::CreateSpec* spec) const override;
  Status Apply(Batch* batch, proto::CreateRequest request, const Resolved& at, Entry* file) override;

 private:
  MetaStore& store_;
  Namespace& names_;
  GoalChanges& goals_;
};

}  // namespace picket
