#include "master/metadata/namespace/quota/restored_usage.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/snapshots/snapshot_replication.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kMaxImagesOfPlace = 256;  // later ones get no credit
constexpr uint64_t kNoPosition = UINT64_MAX;

QuotaUse Negated(QuotaUse use) { return QuotaUse() -= use; }

QuotaUse NotNegative(QuotaUse use) {
  const auto clamp = [](uint64_t value) { return static_cast<int64_t>(value) < 0 ? 0 : value; };
  return {clamp(use.names), clamp(use.bytes)};
}

void AddAtPlaces(std::set<InodeId> places, QuotaUse use, ChargeTable::Rows* rows) {
  places.erase(InodeId());
  if (!places.empty()) (*rows)[{std::move(places)}] += use;
}

std::set<InodeId> WithPlace(std::set<InodeId> places, InodeId place) {
  places.insert(place);
  return places;
}

void AddRows(const ChargeTable::Rows& rows, bool negated, ChargeTable* table) {
  for (const auto& [charge, use] : rows) {
    if (use != QuotaUse()) table->Set(charge, table->UseOf(charge) += negated ? Negated(use) : use);
  }
}

// The least position above `after` at which the file has a row or an image.
Result<uint64_t> NextPositionOf(MetaStore& store, InodeId file, uint64_t after) {
  const std::string last = after == 0 ? "" : keys::FileChunk(file, after - 1);
  PICKET_ASSIGN(row, store.Scan(keys::FileChunks(file), last, 1));
  PICKET_ASSIGN(image, store.Scan(std::string(keys::kImages) + keys::FileChunks(file),
                                  after == 0 ? "" : keys::Image(last, kNoEnd), 1));
  return std::min(row.empty() ? kNoPosition : keys::LastNumber(row.front().key) + 1,
                  image.empty() ? kNoPosition : keys::LastNumber(keys::ImageOf(image.front().key)) + 1);
}

}  // namespace

// The credit is what the other tables count, less what rule 2 allows. A row can only say "the quotas above these
// places". So "the quotas where snapshots show it, but no live reference is" takes two rows, of which one is negative.
void RestoredUsage::AddCredit(const Shape& shape, QuotaUse use, ChargeTable::Rows* rows) {
  std::set<InodeId> all;
  std::set<InodeId> live;
  for (const Reference& reference : shape) {
    AddAtPlaces(WithPlace(reference.shown, reference.quota), use, rows);
    AddAtPlaces({reference.quota}, Negated(use), rows);
    all.insert(reference.shown.begin(), reference.shown.end());
    all.insert(reference.quota);
    live.insert(reference.quota);
  }
  AddAtPlaces(std::move(all), Negated(use), rows);
  AddAtPlaces(std::move(live), use, rows);
}

// Leaves out the places where snapshots show the trashed reference itself, because DisplacedUsage counts those.
void RestoredUsage::AddTrash(const Shape& shape, QuotaUse use, ChargeTable::Rows* rows) {
  std::set<InodeId> shown;
  for (const Reference& reference : shape) shown.insert(reference.shown.begin(), reference.shown.end());
  for (const Reference& reference : shape) {
    if (!reference.trashed) continue;
    AddAtPlaces(shown, use, rows);
    AddAtPlaces(reference.shown, Negated(use), rows);
  }
}

// ---- sums ------------------------------------------------------------------------------------------

Result<QuotaUse> RestoredUsage::CreditOf(InodeId quota) {
  PICKET_TRY(Step());
  PICKET_ASSIGN(credit, credit_.Of(quota));
  PICKET_ASSIGN(lapsed, lapsed_.Of(quota));
  return NotNegative(credit += lapsed);
}

Result<QuotaUse> RestoredUsage::CreditAfterMove(InodeId top, std::span<const InodeId> inodes, bool has_places,
                                                InodeId quota) const {
  const std::set<InodeId> moving(inodes.begin(), inodes.end());
  std::set<InodeId> originals;
  for (const InodeId id : inodes) {
    PICKET_ASSIGN(original, copies_.OriginalOf(id));
    originals.insert(original);
  }
  std::map<std::pair<Shape, Shape>, QuotaUse> changes;
  for (const InodeId original : originals) {
    for (auto it = parts_.lower_bound({original, 0}); it != parts_.end() && it->first.first == original; ++it) {
      const Part& part = it->second;
      Shape moved = part.shape->first;
      for (size_t i = 0; i < moved.size(); ++i) {
        if (moving.contains(part.live[i])) moved[i].quota = top;
      }
      changes[{part.shape->first, std::move(moved)}] += part.use;
    }
  }
  ChargeTable::Rows rows = has_places ? credit_.rows() : ChargeTable::Rows();
  for (const auto& [shapes, use] : changes) {
    AddCredit(shapes.first, Negated(use), &rows);
    AddCredit(shapes.second, use, &rows);
  }
  auto sum = has_places ? QuotaUse() : credit_.Of(quota);
  const auto lapsed = lapsed_.Of(quota);
  if (!sum || !lapsed) return Fail((sum ? lapsed : sum).error());
  Subtree limited = names_.quotas().SubtreeOf(quota);
  Subtree tree = names_.quotas().SubtreeOf(top);
  for (const auto& [charge, use] : rows) {
    for (const InodeId place : charge.places) {
      auto covered = limited.Contains(place);
      if (covered && !*covered) covered = tree.Contains(place);
      if (!covered) return Fail(covered.error());
      if (!*covered) continue;
      *sum += use;
      break;
    }
  }
  return NotNegative(*sum += *lapsed);
}

bool RestoredUsage::IsIncomplete() const {
  return busy() || (!counted_ && copies_.any() && names_.retained().recount_due());
}

bool RestoredUsage::Mentions(InodeId directory) const {
  return credit_.Mentions(directory) || lapsed_.Mentions(directory) || in_trash_.Mentions(directory);
}

Status RestoredUsage::StepSums() const {
  for (const ChargeTable* table : {&credit_, &lapsed_, &in_trash_}) {
    if (!table->IsKnown()) return table->Step();
  }
  return {};
}

// ---- reading the references ------------------------------------------------------------------------

Result<RestoredUsage::Reference> RestoredUsage::LiveReference(InodeId member, Result<std::set<InodeId>> shown) const {
  if (!shown) return Fail(shown.error());
  PICKET_TRY(ErasePlacesOfOtherNames(names_, member, &*shown));
  PICKET_ASSIGN(chain, names_.quotas().ChainOf(member));
  return Reference{std::move(*shown), chain.use.empty() ? InodeId() : chain.use.front(), !chain.trash.empty()};
}

Result<RestoredUsage::Shared> RestoredUsage::ReadName(std::span<const InodeId> members) const {
  Shared name{{}, {}, {.names = 1}};
  for (const InodeId member : members) {
    PICKET_ASSIGN(shown, names_.retained().PlacesOf(keys::Inode(member)));
    PICKET_ASSIGN(row, store_.View(keys::Inode(member)));
    const bool exists = row.has_value();
    PICKET_ASSIGN(reference, exists ? LiveReference(member, std::move(shown)) : Reference{std::move(shown)});
    name.shape.push_back(std::move(reference));
    name.live.push_back(exists ? member : InodeId());
  }
  return name;
}

Status RestoredUsage::AddPlaces(InodeId member, uint64_t index, std::map<ChunkId, std::vector<Place>>* places) const {
  const std::string key = keys::FileChunk(member, index);
  PICKET_ASSIGN(images, store_.Scan(keys::Images(key), "", kMaxImagesOfPlace));
  uint64_t from = 0;
  for (record::Row image; const MetaRow& row : images) {
    if (!image.ParseFromString(row.value)) return Fail(Code::kCorrupt, "the image of a metadata row does not parse");
    const uint64_t until = keys::LastNumber(row.key);
    if (!image.remove()) (*places)[ChunkId(keys::DecodeU64(image.value()))].push_back({member, from, until});
    from = until;
  }
  PICKET_ASSIGN(present, store_.Get(key));
  if (const std::optional<std::string>& row = present) (*places)[ChunkId(keys::DecodeU64(*row))].push_back({member});
  return {};
}

// The credit is for as many replicas as each reference counts.
Result<RestoredUsage::Shared> RestoredUsage::ReadChunk(ChunkId id, uint64_t index,
                                                       std::span<const Place> places) const {
  PICKET_ASSIGN(stored, store_.GetAs<record::Chunk>(keys::Chunk(id)));
  const record::Chunk chunk = stored.value_or(record::Chunk());
  uint32_t factor = chunk.replication();
  Shared shared;
  for (const Place& place : places) {
    const std::string key = keys::FileChunk(place.member, index);
    if (place.until != 0) {
      PICKET_ASSIGN(shown, names_.retained().PlacesOf(key, place.from, place.until));
      shared.shape.push_back({std::move(shown)});
      shared.live.emplace_back();
      continue;
    }
    PICKET_ASSIGN(file, names_.Get(place.member));
    PICKET_ASSIGN(
        kept, SnapshotReplication(store_, names_.snapshots()).OfChunk(place.member, index, file.inode.replication()));
    PICKET_ASSIGN(reference, LiveReference(place.member, names_.retained().PlacesOf(key)));
    if (reference.quota || !reference.shown.empty()) factor = std::min(factor, kept);
    shared.shape.push_back(std::move(reference));
    shared.live.push_back(place.member);
  }
  shared.use.bytes = chunk.length() * factor;
  return shared;
}

Result<std::vector<RestoredUsage::Shared>> RestoredUsage::Read(Item item) const {
  const auto [original, position] = item;
  std::vector<Shared> found;
  if (names_.quotas().all().empty() || PICKET_MUTANT(quota_restored_once)) return found;
  PICKET_ASSIGN(family, copies_.FamilyOf(original));
  if (family.original != original || family.members.size() < 2) return found;
  if (position == 0) {
    PICKET_ASSIGN(name, ReadName(family.members));
    found.push_back(std::move(name));
    return found;
  }
  std::map<ChunkId, std::vector<Place>> places;
  for (const InodeId member : family.members) PICKET_TRY(AddPlaces(member, position - 1, &places));
  for (const auto& [chunk, of_chunk] : places) {
    if (of_chunk.size() < 2) continue;
    PICKET_ASSIGN(shared, ReadChunk(chunk, position - 1, of_chunk));
    found.push_back(std::move(shared));
  }
  return found;
}

// ---- keeping them up to date -----------------------------------------------------------------------

void RestoredUsage::Replace(Item item, std::vector<Shared> found, bool later) {
  ChargeTable::Rows credit;
  ChargeTable::Rows trash;
  while (const auto old = parts_.extract(item)) {
    const Part& part = old.mapped();
    AddCredit(part.shape->first, Negated(part.use), &credit);
    AddTrash(part.shape->first, Negated(part.use), &trash);
    if (--part.shape->second == 0) shapes_.erase(part.shape);
  }
  for (Shared& shared : found) {
    if (std::ranges::all_of(shared.shape, [](const Reference& one) { return one.shown.empty(); })) continue;
    AddCredit(shared.shape, shared.use, &credit);
    AddTrash(shared.shape, shared.use, &trash);
    const auto shape = shapes_.try_emplace(std::move(shared.shape), 0).first;
    ++shape->second;
    parts_.emplace(item, Part{shape, std::move(shared.live), shared.use});
  }
  AddRows(credit, /*negated=*/false, &credit_);
  AddRows(trash, /*negated=*/false, &in_trash_);
  if (later) AddRows(credit, /*negated=*/true, &lapsed_);
}

Status RestoredUsage::Examine(InodeId id, uint64_t position) {
  PICKET_ASSIGN(original, copies_.OriginalOf(id));
  const Item item(original ? original : id, position);
  PICKET_ASSIGN(found, original ? Read(item) : std::vector<Shared>());
  Replace(item, std::move(found), /*later=*/false);
  changed_.erase(item);
  return {};
}

Status RestoredUsage::Step() {
  const RowBudget rows;
  for (size_t left = names_.snapshots().StepSize(kItemsPerStep); busy() && left > 0 && !rows.spent(); --left) {
    const Item item = *changed_.begin();
    PICKET_TRY(Examine(item.first, item.second));
    changed_.erase(item);
  }
  return {};
}

void RestoredUsage::NoteChanged(Item item) {
  Replace(item, {}, /*later=*/false);
  changed_.insert(item);
  names_.snapshots().sweep_due().NotifyAll();
}

Status RestoredUsage::NoteBatch(const Batch& batch) {
  if (names_.snapshots().all().empty() || !copies_.any()) return {};
  std::map<InodeId, InodeId> originals;  // 0: no family
  for (record::RestoredCopies joined; const Batch::Row& row : batch.rows()) {
    if (!row.value || !row.key.starts_with(keys::kRestoredCopies) || !joined.ParseFromString(*row.value)) continue;
    if (joined.original() == 0) continue;
    originals[InodeId(keys::LastNumber(row.key))] = InodeId(joined.original());
    NoteChanged({InodeId(joined.original()), 0});
  }
  for (const Batch::Row& row : batch.rows()) {
    const bool place = row.key.starts_with(keys::kFileChunks);
    if (!place && (row.value || !row.key.starts_with(keys::kInodes))) continue;
    const InodeId id(place ? keys::NumberBeforeLast(row.key) : keys::LastNumber(row.key));
    const auto [known, added] = originals.try_emplace(id);
    if (added) {
      PICKET_ASSIGN(original, copies_.OriginalOf(id));
      known->second = original;
    }
    if (known->second) NoteChanged({known->second, place ? keys::LastNumber(row.key) + 1 : 0});
  }
  return {};
}

void RestoredUsage::Forget() {
  copies_.Forget();
  for (ChargeTable* table : {&credit_, &lapsed_, &in_trash_}) table->Clear();
  parts_.clear();
  shapes_.clear();
  changed_.clear();
  recounted_.reset();
  counted_ = false;
}

// ---- the recount -----------------------------------------------------------------------------------

Result<RestoredUsage::Item> RestoredUsage::After(Item item) const {
  const auto [original, position] = item;
  uint64_t next = kNoPosition;
  if (const auto part = parts_.upper_bound(item); part != parts_.end() && part->first.first == original) {
    next = part->first.second;
  }
  PICKET_ASSIGN(family, copies_.FamilyOf(original));
  // A snapshot shows a chunk only where it shows its file.
  if (family.original == original && parts_.contains({original, 0})) {
    for (const InodeId member : family.members) {
      PICKET_ASSIGN(own, NextPositionOf(store_, member, position));
      next = std::min(next, own);
    }
  }
  if (next != kNoPosition) return Item(original, next);
  PICKET_ASSIGN(following, copies_.Next(original));
  return Item(following, 0);
}

void RestoredUsage::BeginRecount() { recounted_ = Item(); }

Result<bool> RestoredUsage::Recount(Batch* batch) {
  const RowBudget rows;
  for (size_t left = names_.snapshots().StepSize(kItemsPerStep); recounted_ && left > 0 && !rows.spent(); --left) {
    const InodeId original = recounted_->first;
    PICKET_ASSIGN(next, After(*recounted_));
    if (original && next.first != original) PICKET_TRY(Prune(original, batch));
    if (!next.first) {
      recounted_.reset();
      break;
    }
    PICKET_ASSIGN(found, Read(next));
    Replace(next, std::move(found), /*later=*/changed_.erase(next) == 0);
    recounted_ = next;
  }
  return recounted_.has_value();
}

Status RestoredUsage::Prune(InodeId original, Batch* batch) {
  PICKET_ASSIGN(family, copies_.FamilyOf(original));
  if (family.original != original) return {};
  PICKET_ASSIGN(pruned, copies_.Pruned(family));
  if (pruned == family) return {};
  // A snapshot may have been removed since the family's first parts were examined.
  while (pruned.members.size() < 2) {
    const auto part = parts_.lower_bound({original, 0});
    if (part == parts_.end() || part->first.first != original) break;
    Replace(part->first, {}, /*later=*/true);
  }
  copies_.Store(batch, family, std::move(pruned));
  return {};
}

void RestoredUsage::TouchRows() const {
  if (!recounted_) return;
  const RowBudget rows;
  Result<Item> item = After(*recounted_);
  for (size_t left = names_.snapshots().StepSize(kItemsPerStep); item && item->first && left > 0 && !rows.spent();
       --left) {
    std::ignore = Read(*item);
    item = After(*item);
  }
}

void RestoredUsage::FinishRecount() {
  lapsed_.Clear();
  counted_ = true;
}

}  // namespace picket
