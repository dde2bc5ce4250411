#include "master/metadata/namespace/quota/displaced_usage.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/snapshots/snapshot_replication.h"
#include "master/metadata/namespace/tree_rows.h"
#include "master/metadata/store/keys.h"

namespace picket {

Status ErasePlacesOfOtherNames(const Namespace& names, InodeId id, std::set<InodeId>* places) {
  if (places->empty()) return {};
  PICKET_ASSIGN(entry, names.Get(id));
  if (!Namespace::HasOtherNames(entry.inode)) return {};
  for (const InodeId place : std::vector(places->begin(), places->end())) {
    for (Subtree below = names.quotas().SubtreeOf(place); const auto& other : entry.inode.other_names()) {
      const LinkPaths::Chain* const chain = names.link_paths().Find(InodeId(other.parent()));
      const bool live = chain != nullptr && !chain->deleted() && !chain->in_trash();
      PICKET_ASSIGN(stays, live ? Result<bool>(std::ranges::count(chain->ids, place) > 0)
                                : below.Contains(InodeId(other.parent())));
      if (stays) places->erase(place);
    }
  }
  return {};
}

Result<QuotaUse> DisplacedUsage::Of(InodeId quota) {
  PICKET_TRY(Refresh());
  auto sum = table_.Of(quota);
  const auto held = backlog_.held.find(quota);
  if (sum && held != backlog_.held.end() && !PICKET_MUTANT(quota_held)) *sum += held->second;
  return sum;
}

void DisplacedUsage::AddShares(InodeId id, ChargeTable::Rows* shares) const {
  for (auto it = parts_.lower_bound({id, kName}); it != parts_.end() && it->first.first == id; ++it) {
    if (it->second.extra_replica == 0) (*shares)[it->second.row->first] += it->second.use;
  }
}

Result<uint64_t> DisplacedUsage::ExtraReplicaBytes(InodeId file, uint32_t from, uint32_t to, InodeId quota) const {
  ChargeTable::Rows rows;
  for (auto it = parts_.lower_bound({file, kName}); it != parts_.end() && it->first.first == file; ++it) {
    const Part& part = it->second;
    if (part.extra_replica > from && part.extra_replica <= to) rows[part.row->first] += part.use;
  }
  uint64_t bytes = 0;
  for (const auto& [charge, use] : rows) {
    PICKET_ASSIGN(quotas, table_.QuotasOf(charge));
    if (quotas.contains(quota)) bytes += use.bytes;
  }
  return bytes;
}

Result<bool> DisplacedUsage::MayCount(InodeId id) const {
  if (const auto part = parts_.lower_bound({id, kName}); part != parts_.end() && part->first.first == id) return true;
  PICKET_ASSIGN(original, names_.quotas().restored().copies().OriginalOf(id));
  if (original) return true;
  PICKET_ASSIGN(inode, store_.GetAs<record::Inode>(keys::Inode(id)));
  if (!inode || inode->type() != kFileInode) return false;
  PICKET_ASSIGN(
      higher, SnapshotReplication(store_, names_.snapshots()).Above(inode->replication(), keys::Inode(id), 0, kNoEnd));
  return !higher.empty();
}

Result<bool> DisplacedUsage::IsIncomplete(InodeId top) const {
  if (backlog_.trees.empty()) return false;
  PICKET_ASSIGN(with_snapshots, names_.snapshots().FindWithin(top));
  if (with_snapshots) return true;
  return names_.quotas().SubtreeOf(top).ContainsAny(std::views::keys(backlog_.held));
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
  PICKET_ASSIGN(counts, MayCount(id));
  if (counts) backlog_.trees[id].clear();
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

bool DisplacedUsage::MayGoOn(size_t done, const RowBudget& rows) const {
  return (done < Budget() && !rows.spent()) || PICKET_MUTANT(quota_steps);
}

size_t DisplacedUsage::Budget() const { return names_.snapshots().StepSize(kWorkPerStep); }

Status DisplacedUsage::Refresh() {
  PICKET_TRY(Advance(&fresh_));
  for (auto& [id, after] : fresh_.trees) backlog_.trees[id] = std::move(after);
  for (const auto& [quota, use] : fresh_.held) backlog_.held[quota] += use;
  fresh_ = {};
  if (backlog_.trees.empty()) backlog_.held.clear();
  return {};
}

void DisplacedUsage::TouchRows() const {
  const RowBudget rows;
  for (const Work* work : {&fresh_, &backlog_}) {
    size_t done = 0;
    for (auto tree = work->trees.rbegin(); tree != work->trees.rend() && MayGoOn(done++, rows); ++tree) {
      const auto& [id, after] = *tree;
      const auto entry = names_.Get(id);
      if (!entry || Namespace::HasOtherNames(entry->inode)) continue;
      std::ignore = names_.retained().PlacesOf(keys::Inode(id));
      if (entry->is_directory()) TouchTree(store_, id, after.empty() ? "" : keys::DentryName(after), kPage);
    }
  }
}

Status DisplacedUsage::Step() {
  PICKET_TRY(Refresh());
  PICKET_TRY(Advance(&backlog_));
  const RowBudget rows;
  for (size_t done = 0; reread_from_ && MayGoOn(done, rows); ++done) {
    const auto next = parts_.lower_bound(*reread_from_);
    if (next == parts_.end()) {
      reread_from_.reset();
      if (std::exchange(reread_again_, false)) reread_from_ = Item();
      break;
    }
    const Item item = next->first;
    if (!names_.link_paths().PrepareSome(item.first)) break;
    PICKET_TRY(Examine(item));
    reread_from_ = Item(item.first, item.second + 1);
  }
  return {};
}

Status DisplacedUsage::Advance(Work* work) {
  const RowBudget rows;
  // Entries are usually younger than their directory, so this order goes deep first and keeps the list short.
  for (size_t done = 0; !work->trees.empty() && MayGoOn(done, rows);) {
    if (!names_.link_paths().PrepareSome(work->trees.rbegin()->first)) break;
    PICKET_TRY(ExaminePage(work->trees.rbegin()->first, work, &done));
  }
  if (work->trees.empty()) work->held.clear();
  return {};
}

Status DisplacedUsage::ExaminePage(InodeId id, Work* work, size_t* done) {
  const std::string after = work->trees.at(id);
  PICKET_TRY(Examine({id, kName}));
  ++*done;
  PICKET_ASSIGN(inode, store_.GetAs<record::Inode>(keys::Inode(id)));
  const bool file = inode && inode->type() == kFileInode;
  PICKET_ASSIGN(counts, MayCount(id));
  // A snapshot shows a chunk only where it shows its file.
  if (!inode || (file && after.empty() && !counts)) {
    work->trees.erase(id);
    return {};
  }
  const size_t page = std::min(kPage, Budget());
  PICKET_ASSIGN(rows, store_.Scan(file ? keys::FileChunks(id) : keys::Dentry(id, ""), after, page));
  for (const MetaRow& row : rows) {
    if (file) {
      PICKET_TRY(Examine({id, keys::LastNumber(row.key) + 1}));
      ++*done;
      continue;
    }
    record::Dentry dentry;
    if (!dentry.ParseFromString(row.value)) return Fail(Code::kCorrupt, "a directory entry does not parse");
    work->trees[InodeId(dentry.inode())].clear();
  }
  if (rows.size() == page) {
    work->trees[id] = rows.back().key;
  } else {
    work->trees.erase(id);
  }
  return {};
}

Status DisplacedUsage::Examine(Item item) {
  const auto [id, position] = item;
  PICKET_TRY(names_.quotas().restored().Examine(id, position));
  const std::string key = position == kName ? keys::Inode(id) : keys::FileChunk(id, position - 1);
  PICKET_ASSIGN(row, store_.Get(key));
  PICKET_ASSIGN(places, row ? names_.retained().PlacesOf(key) : std::set<InodeId>());
  Charge charge{std::move(places)};
  const bool shown = !charge.places.empty();
  if (shown) {
    PICKET_ASSIGN(above, names_.quotas().PlacesAbove(id));
    for (const InodeId place : above) {
      charge.places.erase(place);
      if (!charge.present && names_.quotas().all().contains(place)) charge.present = place;
    }
    PICKET_TRY(ErasePlacesOfOtherNames(names_, id, &charge.places));
  }
  if (!shown || position == kName) {
    Forget(item);
    Add(item, charge, {.names = 1}, 0);
    return {};
  }
  PICKET_ASSIGN(file, names_.Get(id));
  PICKET_ASSIGN(chunk, store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(*row)))));
  const uint64_t length = chunk ? chunk->length() : 0;
  Forget(item);
  Add(item, charge, {.bytes = length * file.inode.replication()}, 0);
  return ExamineExtraReplicas(item, file.inode.replication(), length);
}

Status DisplacedUsage::ExamineExtraReplicas(Item item, uint32_t file_factor, uint64_t length) {
  if (PICKET_MUTANT(quota_extra_replicas)) return {};
  const std::string key = keys::FileChunk(item.first, item.second - 1);
  PICKET_ASSIGN(since, names_.snapshots().NewestImage(key));
  PICKET_ASSIGN(periods, SnapshotReplication(store_, names_.snapshots()).Above(file_factor, key, since, kNoEnd));
  // A replica counts only where a snapshot needs it, so lowering a factor raises no usage.
  std::map<uint32_t, Charge> charges;
  for (const SnapshotReplication::Period& period : periods) {
    PICKET_ASSIGN(places, names_.retained().PlacesOf(key, period.from, period.until));
    for (uint32_t replica = file_factor + 1; replica <= period.factor; ++replica) {
      charges[replica].places.insert(places.begin(), places.end());
    }
  }
  for (const auto& [replica, charge] : charges) Add(item, charge, {.bytes = length}, replica);
  return {};
}

void DisplacedUsage::Add(Item item, const Charge& charge, QuotaUse use, uint32_t extra_replica) {
  if (charge.places.empty() || use == QuotaUse() || PICKET_MUTANT(quota_displaced)) return;
  parts_.emplace(item, Part{table_.Set(charge, table_.UseOf(charge) += use), use, extra_replica});
}

void DisplacedUsage::Forget(Item item) {
  while (const auto part = parts_.extract(item)) {
    auto [charge, use] = *part.mapped().row;
    table_.Set(charge, use -= part.mapped().use);
  }
}

}  // namespace picket
