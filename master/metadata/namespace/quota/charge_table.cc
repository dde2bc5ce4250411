#include "master/metadata/namespace/quota/charge_table.h"

#include "common/base/rows_touched.h"
#include "master/metadata/namespace/quota/quotas.h"

namespace picket {

QuotaUse ChargeTable::UseOf(const Charge& charge) const {
  const auto row = rows_.find(charge);
  return row == rows_.end() ? QuotaUse() : row->second;
}

ChargeTable::Rows::const_iterator ChargeTable::Set(const Charge& charge, QuotaUse use) {
  if (summed_at_ == quotas_.layout_version() && (!unsummed_ || charge < *unsummed_)) {
    QuotaUse more = use;
    more -= UseOf(charge);
    if (const auto charged = QuotasOf(charge)) {
      for (const InodeId quota : *charged) sums_[quota] += more;
    } else {
      summed_at_.reset();
    }
  }
  if (use != QuotaUse()) {
    const auto [row, added] = rows_.insert_or_assign(charge, use);
    if (added) {
      mentioned_.insert(charge.places.begin(), charge.places.end());
      mentioned_.insert(charge.present);
    }
    return row;
  }
  if (const auto row = rows_.extract(charge)) {
    for (const InodeId place : row.key().places) mentioned_.erase(mentioned_.find(place));
    mentioned_.erase(mentioned_.find(row.key().present));
  }
  return rows_.end();
}

void ChargeTable::Clear() {
  rows_.clear();
  mentioned_.clear();
  summed_at_.reset();
}

bool ChargeTable::IsSummed() const { return summed_at_ == quotas_.layout_version() && !unsummed_; }

Status ChargeTable::Step() const {
  if (summed_at_ != quotas_.layout_version()) {
    sums_.clear();
    unsummed_.emplace();
  }
  if (!unsummed_) return {};
  summed_at_.reset();  // in case a read fails
  auto row = rows_.lower_bound(*unsummed_);
  const RowBudget budget;
  for (size_t done = 0; row != rows_.end() && done < kRowsPerStep && !budget.spent(); ++row, ++done) {
    PICKET_ASSIGN(charged, QuotasOf(row->first));
    for (const InodeId id : charged) sums_[id] += row->second;
  }
  unsummed_ = row == rows_.end() ? std::nullopt : std::optional(row->first);
  summed_at_ = quotas_.layout_version();
  return {};
}

Result<QuotaUse> ChargeTable::Of(InodeId quota) const {
  while (!IsSummed()) PICKET_TRY(Step());
  const auto sum = sums_.find(quota);
  return sum == sums_.end() ? QuotaUse() : sum->second;
}

Result<std::set<InodeId>> ChargeTable::QuotasOf(const Charge& charge) const {
  std::set<InodeId> charged;
  for (const InodeId place : charge.places) {
    PICKET_ASSIGN(covering, quotas_.Covering(place));
    charged.insert(covering.begin(), covering.end());
  }
  PICKET_ASSIGN(counted, quotas_.Covering(charge.present));
  for (const InodeId quota : counted) charged.erase(quota);
  return charged;
}

}  // namespace picket
