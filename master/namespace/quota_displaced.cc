#include "master/namespace/quota_displaced.h"

#include <string>
#include <utility>
#include <vector>

#include "master/namespace/namespace.h"
#include "master/store/keys.h"

namespace picket {
namespace {

constexpr size_t kMaxStaleMoves = 1024;  // then they are read although nobody has asked

}  // namespace

void DisplacedUsage::NoteBatch(const Batch& batch) {
  if (stale_moved_.size() > kMaxStaleMoves && !Refresh()) Invalidate();
  for (const Batch::Row& row : batch.rows()) {
    if (!row.value && row.key.starts_with(keys::kSnapshots)) Invalidate();
  }
}

void DisplacedUsage::NoteMoved(InodeId id) {
  if (!names_.snapshots().all().empty()) stale_moved_.insert(id);
}

void DisplacedUsage::NoteChanged(InodeId id) {
  if (parts_.contains(id)) stale_parts_.insert(id);
}

Result<QuotaUse> DisplacedUsage::Of(InodeId quota) {
  PICKET_TRY(Refresh());
  const auto found = sums_.find(quota);
  return found == sums_.end() ? QuotaUse() : found->second;
}

Result<QuotaUse> DisplacedUsage::Returning(const Entry& tree, InodeId quota) {
  PICKET_TRY(Refresh());
  QuotaUse sum;
  const auto [begin, end] = tree.is_file() ? parts_.equal_range(tree.id) : std::pair(parts_.begin(), parts_.end());
  for (auto part = begin; part != end; ++part) {
    const auto use = part->second.find(quota);
    if (use == part->second.end()) continue;
    const auto within = names_.quotas().IsWithin(part->first, tree.id);
    if (!within) return Fail(within.error());
    if (*within) sum += use->second;
  }
  return sum;
}

Result<QuotaUse> DisplacedUsage::LeftBehind(const Entry& tree, InodeId quota) {
  if (tree.is_file()) return QuotaUse();
  PICKET_TRY(Refresh());
  const Quotas& quotas = names_.quotas();
  std::set<InodeId> outside;
  for (const auto& [id, directories] : moved_) {
    for (const InodeId directory : directories) {
      const auto from_tree = quotas.IsWithin(directory, tree.id);
      if (!from_tree) return Fail(from_tree.error());
      if (!*from_tree) continue;
      PICKET_TRY(Walk(id, [&outside](InodeId found) { outside.insert(found); }));
      break;
    }
  }
  QuotaUse sum;
  for (const InodeId id : outside) {
    auto counted = quotas.IsWithin(id, tree.id);
    if (counted && !*counted) counted = quotas.IsWithin(id, quota);
    if (!counted) return Fail(counted.error());
    if (*counted) continue;
    const auto shown = Shown(id);
    if (!shown) return Fail(shown.error());
    for (const auto& [directory, use] : *shown) {
      const auto from_tree = quotas.IsWithin(directory, tree.id);
      if (!from_tree) return Fail(from_tree.error());
      if (*from_tree) sum += use;
    }
  }
  return sum;
}

Status DisplacedUsage::Refresh() {
  if (!std::exchange(valid_, true)) {
    parts_.clear();
    sums_.clear();
    for (const auto& [id, directories] : moved_) stale_moved_.insert(id);
  }
  for (; !stale_moved_.empty(); stale_moved_.erase(stale_moved_.begin())) {
    PICKET_TRY(RefreshMoved(*stale_moved_.begin()));
  }
  for (; !stale_parts_.empty(); stale_parts_.erase(stale_parts_.begin())) {
    PICKET_TRY(RefreshPart(*stale_parts_.begin()));
  }
  return {};
}

Status DisplacedUsage::RefreshMoved(InodeId id) {
  moved_.erase(id);
  const auto present = store_.View(keys::Inode(id));
  if (!present) return Fail(present.error());
  if (!*present) return {};
  const auto places = names_.snapshots().PlacesOf(keys::Inode(id));
  if (!places) return Fail(places.error());
  bool displaced = false;
  for (const std::vector<InodeId>& place : *places) {
    const InodeId directory = names_.retained().ChargedDirectory(place);
    if (!moved_[id].insert(directory).second) continue;
    const auto left = QuotasLeft(id, directory);
    if (!left) return Fail(left.error());
    displaced = displaced || !left->empty();
  }
  return displaced ? Walk(id, [this](InodeId found) { stale_parts_.insert(found); }) : Status();
}

Status DisplacedUsage::RefreshPart(InodeId id) {
  if (const auto old = parts_.extract(id)) {
    for (const auto& [quota, use] : old.mapped()) sums_[quota] -= use;
  }
  const auto shown = Shown(id);
  if (!shown) return Fail(shown.error());
  for (const auto& [directory, use] : *shown) {
    const auto left = QuotasLeft(id, directory);
    if (!left) return Fail(left.error());
    for (const InodeId quota : *left) {
      parts_[id][quota] += use;
      sums_[quota] += use;
    }
  }
  return {};
}

Result<std::set<InodeId>> DisplacedUsage::QuotasLeft(InodeId id, InodeId directory) const {
  const auto then = names_.quotas().Covering(directory);
  if (!then) return Fail(then.error());
  const auto now = names_.quotas().Covering(id);
  if (!now) return Fail(now.error());
  std::set<InodeId> left(then->begin(), then->end());
  for (const InodeId quota : *now) left.erase(quota);
  return left;
}

Result<DisplacedUsage::Uses> DisplacedUsage::Shown(InodeId id) const {
  Uses uses;
  const auto inode = store_.GetAs<record::Inode>(keys::Inode(id));
  if (!inode) return Fail(inode.error());
  if (!*inode) return uses;
  const Snapshots& snapshots = names_.snapshots();
  const auto named_in = snapshots.ShownIn(keys::Inode(id), 0, kNoEnd);
  if (!named_in) return Fail(named_in.error());
  if (named_in->empty()) return uses;
  uses[names_.retained().ChargedDirectory(*named_in)].names = 1;
  const auto places = store_.Scan(keys::FileChunks(id), "", SIZE_MAX);
  if (!places) return Fail(places.error());
  for (const MetaRow& place : *places) {
    const auto from = snapshots.NewestImage(place.key);
    if (!from) return Fail(from.error());
    const auto shown_in = *from == 0 ? named_in : snapshots.ShownIn(place.key, *from, kNoEnd);
    if (!shown_in) return Fail(shown_in.error());
    if (shown_in->empty()) continue;
    const auto chunk = store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(place.value))));
    if (!chunk) return Fail(chunk.error());
    if (*chunk)
      uses[names_.retained().ChargedDirectory(*shown_in)].bytes += (*chunk)->length() * (*inode)->replication();
  }
  return uses;
}

Status DisplacedUsage::Walk(InodeId top, const std::function<void(InodeId)>& visit) const {
  for (std::vector<InodeId> waiting{top}; !waiting.empty();) {
    const InodeId id = waiting.back();
    waiting.pop_back();
    if (names_.quotas().all().contains(id)) continue;
    visit(id);
    const auto rows = store_.Scan(keys::Dentry(id, ""), "", SIZE_MAX);
    if (!rows) return Fail(rows.error());
    for (const MetaRow& row : *rows) {
      record::Dentry dentry;
      if (!dentry.ParseFromString(row.value)) return Fail(Code::kCorrupt, "a directory entry does not parse");
      waiting.emplace_back(dentry.inode());
    }
  }
  return {};
}

}  // namespace picket
