#include "master/upkeep/coding/data_changes.h"

#include <algorithm>

#include "master/metadata/store/keys.h"

namespace picket {
namespace {

// A table that is not named here counts, so a new one is safe by default.
bool IsHousekeeping(const Batch::Row& row) {
  switch (row.key.front()) {
    case keys::kAnswers.front():
    case keys::kEvents.front():
    case keys::kGateways.front():
    case keys::kSecurity.front():
    case keys::kTokenKeys.front():
      return true;
    case keys::kCounters.front():
      return !row.key.ends_with(keys::kManualSafeMode);
    default:
      return false;
  }
}

}  // namespace

DataChanges::DataChanges(MetaStore& store) {
  store.AddHook(BatchHook::kObserver, [this](Batch* batch) {
    if (!std::ranges::all_of(batch->rows(), IsHousekeeping)) ++count_;
  });
  store.OnFailure([this] { ++count_; });  // staged batches were undone
}

}  // namespace picket
