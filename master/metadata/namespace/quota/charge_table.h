// Names and bytes that count towards quotas because snapshots show them there, and their sums by quota (I225).
//
// A row's *places* are the directories in which snapshots show its names and bytes. The row counts once towards each
// quota at or above any of them. For example, a deleted file that snapshots of /a/x and /a/y show counts once towards a
// quota on /a. Rows name directories and not quotas, so they stay true when those directories move. Runs on the
// master's executor.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "master/metadata/namespace/quota/quota_use.h"

namespace picket {

class Quotas;

struct Charge {
  std::set<InodeId> places;  // see RetainedUsage::PlacesOf
  InodeId present = {};      // the nearest quota of what still exists: it and those above have counted it already
  auto operator<=>(const Charge&) const = default;
};

class ChargeTable {
 public:
  using Rows = std::map<Charge, QuotaUse>;

  explicit ChargeTable(const Quotas& quotas) : quotas_(quotas) {}

  const Rows& rows() const { return rows_; }
  QuotaUse UseOf(const Charge& charge) const;
  // Returns the row, which stays valid until its use is set to zero.
  Rows::const_iterator Set(const Charge& charge, QuotaUse use);
  void Clear();

  // Whether a row names the directory. The sums do not depend on where any other one is.
  bool Mentions(InodeId directory) const { return mentioned_.contains(directory); }

  // Calls Step until the sums are complete. Neither may be called while a batch is being staged.
  Result<QuotaUse> Of(InodeId quota) const;
  // Whether Of needs at most one step.
  bool IsKnown() const { return IsSummed() || rows_.size() <= kRowsPerStep; }
  // Sums further rows. It begins anew when Quotas::layout_version has changed.
  Status Step() const;
  // Call it before many calls of Set. Otherwise each of them walks up the tree to keep the sums current.
  void ForgetSums() { summed_at_.reset(); }
  Result<std::set<InodeId>> QuotasOf(const Charge& charge) const;

  static constexpr size_t kRowsPerStep = 256;

 private:
  bool IsSummed() const;

  const Quotas& quotas_;
  Rows rows_;
  std::multiset<InodeId> mentioned_;  // the places and `present` of each row
  mutable std::map<InodeId, QuotaUse> sums_;
  mutable std::optional<uint64_t> summed_at_;  // Quotas::layout_version
  mutable std::optional<Charge> unsummed_;     // the sums lack the rows from this one on
};

}  // namespace picket
