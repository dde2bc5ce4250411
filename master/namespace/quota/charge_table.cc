#include "master/namespace/quota/charge_table.h"

#include "master/namespace/quotas.h"

namespace picket {

QuotaUse ChargeTable::UseOf(const Charge& charge) const {
  const auto row = rows_.find(charge);
  return row == rows_.end() ? QuotaUse() : row->second;
}

ChargeTable::Rows::const_iterator ChargeTable::Set(const Charge& charge, QuotaUse use) {
  if (summed_at_ == quotas_.layout_version()) {
    QuotaUse more = use;
    more -= UseOf(charge);
    if (const auto charged = QuotasOf(charge)) {
      for (const InodeId quota : *charged) sums_[quota] += more;
    } else {
      summed_at_.reset();
    }
  }
  if (use != QuotaUse()) return rows_.insert_or_assign(charge, use).first;
  rows_.erase(charge);
  return rows_.end();
}

void ChargeTable::Clear() {
  rows_.clear();
  summed_at_.reset();
}

Result<QuotaUse> ChargeTable::Of(InodeId quota) const {
  if (summed_at_ != quotas_.layout_version()) {
    sums_.clear();
    for (const auto& [charge, use] : rows_) {
      const auto charged = QuotasOf(charge);
      if (!charged) return Fail(charged.error());
      for (const InodeId id : *charged) sums_[id] += use;
    }
    summed_at_ = quotas_.layout_version();
  }
  const auto sum = sums_.find(quota);
  return sum == sums_.end() ? QuotaUse() : sum->second;
}

Result<std::set<InodeId>> ChargeTable::QuotasOf(const Charge& charge) const {
  std::set<InodeId> charged;
  for (const InodeId place : charge.places) {
    const auto covering = quotas_.Covering(place);
    if (!covering) return Fail(covering.error());
    charged.insert(covering->begin(), covering->end());
  }
  const auto counted = quotas_.Covering(charge.present);
  if (!counted) return Fail(counted.error());
  for (const InodeId quota : *counted) charged.erase(quota);
  return charged;
}

}  // namespace picket
