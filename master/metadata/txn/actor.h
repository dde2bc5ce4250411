// For code that works both for clients and for the master itself: a Mutation, which must outlive it, or a duty.
// Runs on the master's executor.
#pragma once

#include <utility>
#include <variant>

#include "master/metadata/txn/duty_handle.h"
#include "master/metadata/txn/mutation.h"

namespace picket {

class Actor {
 public:
  explicit Actor(Mutation& mutation) : who_(&mutation) {}
  explicit Actor(DutyHandle duty) : who_(duty) {}

  // Null for a duty.
  Mutation* mutation() const { return std::holds_alternative<Mutation*>(who_) ? std::get<Mutation*>(who_) : nullptr; }
  // See Mutation::Apply. A duty has no fences.
  template <class Change>
  Mutation::ResultOf<Change> Apply(const Change& change) const {
    if (Mutation* const request = mutation()) return request->Apply(change);
    Batch batch;
    Mutation::ResultOf<Change> changed = change(&batch);
    if (changed && !batch.empty()) PICKET_TRY(std::get<DutyHandle>(who_).Stage(std::move(batch)));
    return changed;
  }
  // Apply without a change, before an order that leaves in this turn.
  Status Check() const {
    return Apply([](Batch*) { return Status(); });
  }

 private:
  std::variant<Mutation*, DutyHandle> who_;
};

}  // namespace picket
