#include "master/namespace/quota/displaced_usage.h"

#include <algorithm>
#include <set>

#include "common/base/mutation.h"
#include "master/namespace/namespace.h"
#include "master/store/keys.h"

namespace picket {

Result<QuotaUse> DisplacedUsage::Of(InodeId quota) {
  PICKET_TRY(Refresh());
  auto sum = table_.Of(quota);
  const auto held = backlog_.held.find(quota);
  if (sum && held != backlog_.held.end() && !PICKET_MUTANT(quota_held)) *sum += held->second;
  return sum;
}

void DisplacedUsage::AddShares(InodeId id, ChargeTable::Rows* shares) const {
  for (auto it = parts_.lower_bound({id, kName}); it != parts_.end() && it->first.first == id; ++it) {
    (*shares)[it->second.row->first] += it->second.use;
  }
}

Result<bool> DisplacedUsage::IsIncomplete(InodeId top) const {
  if (backlog_.trees.empty()) return false;
  std::set<InodeId> places;
  for (const auto& [as_of, snapshot] : names_.snapshots().all()) places.emplace(snapshot.directory());
  for (const auto& [quota, use] : backlog_.held) places.insert(quota);
  for (const InodeId place : places) {
    if (auto within = names_.quotas().IsWithin(place, top); !within || *within) return within;
  }
  return false;
}

void DisplacedUsage::Wake() const { names_.snapshots().sweep_due().NotifyAll(); }

void DisplacedUsage::NoteChanged(InodeId id) {
  fresh_.trees[id].clear();
  Wake();
}

void DisplacedUsage::HoldForFile(InodeId id, QuotaUse use) {
  const auto name = parts_.find({id, kName});
  if (name == parts_.end()) return;
  for (const InodeId quota : table_.QuotasOf(name->second.row->first).value_or(std::set<InodeId>())) Hold(quota, use);
}

Status DisplacedUsage::NoteFound(InodeId id) {
  PICKET_TRY(Examine({id, kName}));
  if (parts_.contains({id, kName})) backlog_.trees[id].clear();
  return {};
}

void DisplacedUsage::Drop(std::string_view key) {
  Forget(key.starts_with(keys::kInodes) ? Item(keys::LastNumber(key), kName)
                                        : Item(keys::NumberBeforeLast(key), keys::LastNumber(key) + 1));
}

void DisplacedUsage::Reread() {
  if (parts_.empty()) return;
  reread_again_ = reread_from_.has_value();
  if (!reread_from_) reread_from_ = Item();
  Wake();
}

size_t DisplacedUsage::Budget() const {
  if (PICKET_MUTANT(quota_steps)) return SIZE_MAX;
  return kWorkPerStep / (1 + names_.snapshots().all().size() / 128);
}

Status DisplacedUsage::Refresh() {
  PICKET_TRY(Advance(&fresh_));
  for (auto& [id, after] : fresh_.trees) backlog_.trees[id] = std::move(after);
  for (const auto& [quota, use] : fresh_.held) backlog_.held[quota] += use;
  fresh_ = {};
  if (backlog_.trees.empty()) backlog_.held.clear();
  return {};
}

Status DisplacedUsage::Step() {
  PICKET_TRY(Refresh());
  PICKET_TRY(Advance(&backlog_));
  for (size_t done = 0; reread_from_ && done < Budget(); ++done) {
    const auto next = parts_.lower_bound(*reread_from_);
    if (next == parts_.end()) {
      reread_from_.reset();
      if (std::exchange(reread_again_, false)) reread_from_ = Item();
      break;
    }
    const Item item = next->first;
    PICKET_TRY(Examine(item));
    reread_from_ = Item(item.first, item.second + 1);
  }
  return {};
}

Status DisplacedUsage::Advance(Work* work) {
  // Entries are usually younger than their directory, so this order goes deep first and keeps the list short.
  for (size_t done = 0; !work->trees.empty() && done < Budget();) {
    PICKET_TRY(ExaminePage(work->trees.rbegin()->first, work, &done));
  }
  if (work->trees.empty()) work->held.clear();
  return {};
}

Status DisplacedUsage::ExaminePage(InodeId id, Work* work, size_t* done) {
  const std::string after = work->trees.at(id);
  const bool was_displaced = parts_.contains({id, kName});
  PICKET_TRY(Examine({id, kName}));
  ++*done;
  const auto inode = store_.GetAs<record::Inode>(keys::Inode(id));
  if (!inode) return Fail(inode.error());
  const bool file = *inode && (*inode)->type() == kFileInode;
  // A snapshot shows a chunk only where it shows its file.
  if (!*inode || (file && after.empty() && !was_displaced && !parts_.contains({id, kName}))) {
    work->trees.erase(id);
    return {};
  }
  const auto rows = store_.Scan(file ? keys::FileChunks(id) : keys::Dentry(id, ""), after, kPage);
  if (!rows) return Fail(rows.error());
  for (const MetaRow& row : *rows) {
    if (file) {
      PICKET_TRY(Examine({id, keys::LastNumber(row.key) + 1}));
      ++*done;
      continue;
    }
    record::Dentry dentry;
    if (!dentry.ParseFromString(row.value)) return Fail(Code::kCorrupt, "a directory entry does not parse");
    work->trees[InodeId(dentry.inode())].clear();
  }
  if (rows->size() == kPage) {
    work->trees[id] = rows->back().key;
  } else {
    work->trees.erase(id);
  }
  return {};
}

Status DisplacedUsage::Examine(Item item) {
  const auto [id, position] = item;
  const std::string key = position == kName ? keys::Inode(id) : keys::FileChunk(id, position - 1);
  const auto row = store_.Get(key);
  if (!row) return Fail(row.error());
  auto places = *row ? names_.retained().PlacesOf(key) : std::set<InodeId>();
  if (!places) return Fail(places.error());
  Charge charge{std::move(*places)};
  if (!charge.places.empty()) {
    const auto above = names_.quotas().PlacesAbove(id);
    if (!above) return Fail(above.error());
    for (const InodeId place : *above) {
      charge.places.erase(place);
      if (!charge.present && names_.quotas().all().contains(place)) charge.present = place;
    }
  }
  QuotaUse use;
  if (!charge.places.empty() && position == kName) {
    use.names = 1;
  } else if (!charge.places.empty()) {
    const auto file = names_.Get(id);
    if (!file) return Fail(file.error());
    const auto chunk = store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(**row))));
    if (!chunk) return Fail(chunk.error());
    if (*chunk) use.bytes = (*chunk)->length() * file->inode.replication();
  }
  Forget(item);
  if (use == QuotaUse() || PICKET_MUTANT(quota_displaced)) return {};
  parts_[item] = {table_.Set(charge, table_.UseOf(charge) += use), use};
  return {};
}

void DisplacedUsage::Forget(Item item) {
  const auto part = parts_.extract(item);
  if (!part) return;
  auto [charge, use] = *part.mapped().row;
  table_.Set(charge, use -= part.mapped().use);
}

}  // namespace picket
