#include "master/metadata/namespace/quota/tree_count.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/env/cache_misses.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/tree_rows.h"

namespace picket {
namespace {

constexpr size_t kRowsPerListing = 4;  // what it costs to begin one

bool CountsInItsDirectory(const record::Inode& inode) {
  return Namespace::IsLinked(inode) && Quotas::UpOf(inode) == inode.parent();
}

bool HasSameLink(const record::Inode& a, const record::Inode& b) {
  return a.parent() == b.parent() && a.name() == b.name() && Quotas::UpOf(a) == Quotas::UpOf(b);
}

Quotas::Tally ContentOfAccount(const record::Quota& account) {
  Quotas::Tally content = Quotas::TallyOf(account);
  content.use -= {.names = 1};
  return content;
}

}  // namespace

TreeCount::TreeCount(Namespace& names, InodeId top) : names_(names), quotas_(names.quotas()), levels_{{top}} {
  quotas_.counts_.push_back(this);
}

TreeCount::~TreeCount() { std::erase(quotas_.counts_, this); }

Result<std::optional<Quotas::Tally>> TreeCount::Step() {
  const uint64_t parked = cache_misses.parked;
  // Preload does not look beyond the present directory.
  const size_t least_depth = names_.store().ReadsAreSlow() ? levels_.size() : 0;
  for (size_t rows = 0; rows < kRowsPerStep && levels_.size() >= least_depth && cache_misses.parked == parked;) {
    PICKET_ASSIGN(ended, CountPage(&rows));
    if (ended) return levels_.front().sum;
  }
  return std::nullopt;
}

Task<> TreeCount::Preload() const {
  return names_.store().Preload([&store = names_.store(), level = levels_.back()] {
    TouchTree(store, level.directory, level.after, kRowsPerStep + kPage);
  });
}

Result<bool> TreeCount::CountPage(size_t* rows) {
  Level& level = levels_.back();
  PICKET_ASSIGN(page, names_.List(level.directory, level.after, kPage));
  *rows += kRowsPerListing + page.size();
  for (const Entry& entry : page) {
    if (*rows >= 2 * kRowsPerStep) return false;
    const bool counts = CountsInItsDirectory(entry.inode) && entry.name_index == 0;
    Result<std::optional<Quotas::Tally>> content = Quotas::Tally();
    if (counts && entry.is_directory()) content = ContentOf(entry.id, kPage, rows);
    if (!content) return Fail(content.error());
    level.after = entry.inode.name();
    if (counts) level.sum.use += Quotas::ChargeOf(entry.inode);
    if (!*content) {
      levels_.push_back({entry.id});
      return false;
    }
    level.sum += **content;
  }
  if (page.size() == kPage) return false;
  if (levels_.size() == 1) return true;
  const Level finished = std::move(level);
  levels_.pop_back();
  levels_.back().sum += finished.sum;
  if (finished.sum.use.names >= kTotalFrom) totals_[finished.directory] = finished.sum;
  return false;
}

Result<std::optional<Quotas::Tally>> TreeCount::ContentOf(InodeId directory, size_t limit, size_t* rows) const {
  if (const auto own = quotas_.all().find(directory); own != quotas_.all().end()) {
    return ContentOfAccount(own->second);
  }
  if (const auto total = totals_.find(directory); total != totals_.end()) return total->second;
  *rows += kRowsPerListing;
  return quotas_.Below(directory, limit, [rows](const Entry& entry) {
    *rows += entry.is_directory() ? kRowsPerListing : 1;
    return Status();
  });
}

std::vector<TreeCount::Level>::iterator TreeCount::LevelOf(InodeId directory) {
  return std::ranges::find(levels_, directory, &Level::directory);
}

Result<std::vector<TreeCount::Place>> TreeCount::PlacesOf(const Row& inode, const ReadRow& read) {
  std::vector<Place> places;
  bool trash = false;
  bool in_level = false;
  Row below = inode;
  for (InodeId above(inode ? Quotas::NextOf(*inode) : 0); above;) {
    trash = trash || (below && below->released());
    if (const auto level = LevelOf(above); level != levels_.end() && !in_level) {
      if (below && CountsInItsDirectory(*below) && below->name() <= level->after) places.push_back({above, trash});
      in_level = true;
    }
    // A directory that has left the tree may now be above it.
    if (totals_.contains(above)) places.push_back({above, trash});
    PICKET_ASSIGN(row, read(above));
    below = std::move(row);
    above = InodeId(below ? Quotas::NextOf(*below) : quotas_.AboveGone(above));
  }
  return places;
}

void TreeCount::Add(const std::vector<Place>& places, QuotaUse use, QuotaUse trash) {
  for (const Place& place : places) {
    const auto level = LevelOf(place.directory);
    Quotas::Tally& sum = level != levels_.end() ? level->sum : totals_.at(place.directory);
    (place.trash ? sum.trash : sum.use) += use;
    sum.trash += trash;
  }
}

void TreeCount::CountAgain(InodeId directory) {
  totals_.erase(directory);
  if (const auto level = LevelOf(directory); level != levels_.end()) {
    *level = {directory};
    levels_.erase(level + 1, levels_.end());
  }
}

void TreeCount::CountAgainIfOnlyIn(const std::vector<Place>& places, const std::vector<Place>& others) {
  for (const Place& place : places) {
    if (std::ranges::count(others, place) == 0) CountAgain(place.directory);
  }
}

void TreeCount::Restart() {
  totals_.clear();
  CountAgain(levels_.front().directory);
}

void TreeCount::NoteAccount(InodeId directory) {
  const auto level = LevelOf(directory);
  if (level == levels_.end() || level == levels_.begin()) return;
  levels_.erase(level, levels_.end());
  levels_.back().sum += ContentOfAccount(quotas_.all().at(directory));
}

Status TreeCount::NoteChange(InodeId id, const Row& before, const Row& after, const ReadRow& read) {
  if (PICKET_MUTANT(count_follows_changes)) return {};
  PICKET_ASSIGN(left, PlacesOf(before, read));
  const auto level = LevelOf(id);
  if (level != levels_.end() && before && after && HasSameLink(*before, *after)) return {};
  if (level != levels_.end() && level != levels_.begin()) {
    // Only its own name has been added to its parent's sum.
    levels_.erase(level, levels_.end());
    levels_.back().sum.use -= {.names = 1};
    left.erase(left.begin());
  }
  PICKET_ASSIGN(entered, PlacesOf(after, read));

  Result<std::optional<Quotas::Tally>> content = Quotas::Tally();
  if (before && after && before->type() == kDirectoryInode && left != entered) {
    size_t rows = 0;
    content = ContentOf(id, Quotas::kCountedAtOnce, &rows);
  }
  if (!content) return Fail(content.error());
  if (!after) totals_.erase(id);
  if (!*content) {
    CountAgainIfOnlyIn(left, entered);
    CountAgainIfOnlyIn(entered, left);
    return {};
  }
  const auto [use, trash] = **content;
  if (before) Add(left, QuotaUse() -= (Quotas::ChargeOf(*before) += use), QuotaUse() -= trash);
  if (after) Add(entered, Quotas::ChargeOf(*after) += use, trash);
  return {};
}

}  // namespace picket
