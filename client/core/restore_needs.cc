#include "client/core/restore_needs.h"

#include <fmt/format.h>

#include <string>

#include "common/base/printable.h"
#include "common/obs/units.h"

namespace picket::snapshots {

void RestoreNeeds::Add(const proto::RestoreEntryRequest& check, const proto::RestoreEntryResponse& response) {
  for (const auto& need : response.needs()) {
    Sum& sum = sums_[need.directory()];
    sum.check = check;
    sum.last = need;
    sum.names += need.names();
    sum.bytes += need.bytes();
  }
}

void RestoreNeeds::Update(const proto::RestoreEntryResponse& response) {
  for (const auto& need : response.needs()) {
    if (const auto sum = sums_.find(need.directory()); sum != sums_.end()) sum->second.last = need;
  }
}

const proto::RestoreEntryRequest* RestoreNeeds::Unsettled() const {
  for (const auto& [directory, sum] : sums_) {
    if (!sum.fits() && sum.last.shrinking()) return &sum.check;
  }
  return nullptr;
}

Status RestoreNeeds::Check() const {
  for (const auto& [directory, sum] : sums_) {
    if (sum.fits()) continue;
    const bool names = sum.names > sum.last.free_names();
    const std::string quota =
        sum.last.path().empty() ? fmt::format("directory {:016x}", directory) : "'" + Printable(sum.last.path()) + "'";
    const std::string lack = names
                                 ? fmt::format("{} more names, and {} are free", sum.names, sum.last.free_names())
                                 : fmt::format("{} more, all replicas counted, and {} are free",
                                               FormatSizeRounded(sum.bytes), FormatSizeRounded(sum.last.free_bytes()));
    return Fail(
        Error(Code::kQuotaExceeded, fmt::format("the quota of {} does not allow it: the restore needs {}", quota, lack))
            .WithDetail(names ? ErrorDetail::kNameQuota : ErrorDetail::kNone)
            .WithNextStep(kRoomForRestore));
  }
  return {};
}

}  // namespace picket::snapshots
