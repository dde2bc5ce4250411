#include "master/metadata/namespace/quota/retained_usage.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/quota/family_in_quota.h"
#include "master/metadata/namespace/snapshots/snapshot_replication.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kMaxChunksExamined = 1024;  // of one file, for one check

}  // namespace

RetainedUsage::RetainedUsage(Env& env, MetaStore& store, const Namespace& names, Quotas& quotas, Snapshots& snapshots)
    : env_(env), store_(store), names_(names), quotas_(quotas), snapshots_(snapshots), table_(quotas) {
  store_.AddHook(BatchHook::kRetainedUsage, [this](Batch* batch) { Account(batch); });
  store_.OnUndone(keys::Counter(keys::kRetained), "usage of snapshots", [this](std::string_view key) -> Status {
    PICKET_ASSIGN(row, store_.Get(key));
    return KeepRow(key, row.value_or(""));
  });
  store_.OnFailure([this] {
    recount_.reset();
    RequestRecount();
  });
}

Task<Status> RetainedUsage::Load() {
  recount_.reset();
  table_.Clear();
  for (std::string after;; co_await env_.Sleep(Nanos(0))) {
    PICKET_CO_ASSIGN(rows, store_.Scan(keys::Counter(keys::kRetained), after, Quotas::kLoadedAtOnce));
    for (const MetaRow& row : rows) PICKET_CO_TRY(KeepRow(row.key, row.value));
    if (rows.size() < Quotas::kLoadedAtOnce) break;
    after = rows.back().key;
  }
  RequestRecount();
  co_return Status();
}

Status RetainedUsage::KeepRow(std::string_view key, const std::string& value) {
  record::Quota use;
  if (!use.ParseFromString(value)) return Fail(Code::kCorrupt, "the usage of snapshots does not parse");
  Charge charge;
  for (size_t at = keys::Counter(keys::kRetained).size(); at + 8 <= key.size(); at += 8) {
    charge.places.emplace(LoadBigEndian64(key.data() + at));
  }
  table_.ForgetSums();
  table_.Set(charge, {use.names(), use.bytes()});
  return {};
}

std::string RetainedUsage::KeyOf(const Charge& charge) {
  std::string key = keys::Counter(keys::kRetained);
  for (const InodeId place : charge.places) PutBigEndian64(&key, place.value);
  return key;
}

void RetainedUsage::Store(Batch* batch, const Charge& charge, QuotaUse use) {
  table_.Set(charge, use);
  if (use == QuotaUse()) {
    batch->Remove(KeyOf(charge));
    return;
  }
  record::Quota row;
  row.set_names(use.names);
  row.set_bytes(use.bytes);
  batch->Put(KeyOf(charge), row);
}

Result<std::set<InodeId>> RetainedUsage::PlacesOf(std::string_view key, uint64_t from, uint64_t until) const {
  return snapshots_.ShownIn(key, from, until, [this](InodeId id) {
    const auto quota = quotas_.all().find(id);
    return quota != quotas_.all().end() && !quota->second.gone();
  });
}

Result<std::set<InodeId>> RetainedUsage::PlacesOf(std::string_view key) const {
  // An inode is the same whatever has changed in its row, but a chunk is not.
  PICKET_ASSIGN(from, key.starts_with(keys::kInodes) ? Result<uint64_t>(0) : snapshots_.NewestImage(key));
  return PlacesOf(key, from, kNoEnd);
}

Result<uint64_t> RetainedUsage::ShownBytes(InodeId file, uint64_t stored_bytes, InodeId quota) const {
  PICKET_ASSIGN(rows, UnshownPlaces(file, "", quota));
  for (const MetaRow& row : rows) {
    PICKET_ASSIGN(chunk, store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(row.value)))));
    if (chunk) stored_bytes -= std::min(stored_bytes, chunk->length());
  }
  return stored_bytes;
}

Result<bool> RetainedUsage::IsShownIn(std::string_view key, InodeId quota) const {
  if (snapshots_.all().empty()) return false;
  return Covers(quota, PlacesOf(key));
}

Result<bool> RetainedUsage::Covers(InodeId quota, Result<std::set<InodeId>> places) const {
  if (!places) return Fail(places.error());
  PICKET_ASSIGN(charged, table_.QuotasOf({std::move(*places)}));
  return charged.contains(quota);
}

Result<uint64_t> RetainedUsage::NewestShowing(InodeId file, InodeId quota) const {
  return snapshots_.Newest(
      kNoEnd, [&](uint64_t from, uint64_t until) { return Covers(quota, PlacesOf(keys::Inode(file), from, until)); });
}

Result<std::vector<MetaRow>> RetainedUsage::UnshownPlaces(InodeId file, std::string_view after, InodeId quota) const {
  PICKET_ASSIGN(newest, NewestShowing(file, quota));
  auto places = store_.Scan(keys::FileChunks(file), after, kMaxChunksExamined);
  if (!places || newest == 0) return places;
  std::vector<MetaRow> changed;
  for (MetaRow& place : *places) {
    PICKET_ASSIGN(since, store_.Scan(keys::Images(place.key), keys::Image(place.key, newest), 1));
    if (!since.empty()) changed.push_back(std::move(place));
  }
  return changed;
}

Result<uint64_t> RetainedUsage::BytesOf(std::string_view place) const {
  PICKET_ASSIGN(chunk, store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(place)))));
  return chunk ? chunk->length() * chunk->replication() : 0;
}

Result<QuotaUse> RetainedUsage::FreedBy(InodeId id, const record::Inode& inode, InodeId quota) const {
  // A directory is replaced by another, which may bring along the snapshot that shows it.
  PICKET_ASSIGN(shown, inode.type() == kFileInode ? IsShownIn(keys::Inode(id), quota)
                                                  : snapshots_.Shows(keys::Inode(id), 0, kNoEnd));
  PICKET_ASSIGN(others, FamilyInQuota::Beside(names_, id, quota));
  if (!shown && !others.any_shown()) return Quotas::ChargeOf(inode);
  PICKET_ASSIGN(bytes, UnretainedBytes(id, std::nullopt, quota));
  return QuotaUse{others.has_live_member() ? 1U : 0U, std::min(bytes, Quotas::ChargeOf(inode).bytes)};
}

Result<uint64_t> RetainedUsage::UnretainedBytes(InodeId file, std::optional<uint64_t> index, InodeId quota) const {
  PICKET_ASSIGN(places, UnshownPlaces(file, index ? keys::FileChunk(file, *index) : "", quota));
  PICKET_ASSIGN(others, FamilyInQuota::Beside(names_, file, quota));
  uint64_t sum = 0;
  for (const MetaRow& place : places) {
    PICKET_ASSIGN(kept, others.MayKeepChunk(keys::LastNumber(place.key), ChunkId(keys::DecodeU64(place.value))));
    if (kept) continue;
    PICKET_ASSIGN(bytes, BytesOf(place.value));
    sum += bytes;
  }
  return sum;
}

Result<uint64_t> RetainedUsage::RetainedByChange(InodeId file, uint64_t index, InodeId quota) const {
  const std::string key = keys::FileChunk(file, index);
  PICKET_ASSIGN(place, store_.Get(key));
  if (!place) return 0;
  auto shown = IsShownIn(key, quota);
  if (shown && !*shown) {
    const auto others = FamilyInQuota::Beside(names_, file, quota);
    shown = others ? others->MayKeepChunk(index, ChunkId(keys::DecodeU64(*place))) : Fail(others.error());
  }
  if (!shown) return Fail(shown.error());
  if (!*shown) return 0;
  PICKET_ASSIGN(chunk, store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(*place)))));
  PICKET_ASSIGN(inode, store_.GetAs<record::Inode>(keys::Inode(file)));
  if (!chunk || !inode) return 0;
  PICKET_ASSIGN(kept, SnapshotReplication(store_, snapshots_).OfChunk(file, index, inode->replication()));
  const uint32_t counted_already = std::min(kept - inode->replication(), chunk->replication());
  return chunk->length() * (chunk->replication() - counted_already);
}

void RetainedUsage::Account(Batch* batch) {
  if (quotas_.all().empty() || snapshots_.all().empty() || PICKET_MUTANT(quota_snapshots)) return;
  if (const Status noted = quotas_.restored().NoteBatch(*batch); !noted) {
    PICKET_LOG(env_, kError, "the usage of restored files will be recounted: {}", noted.error().ToString());
    RequestRecount();
  }
  std::set<std::string> leaving;
  for (const Batch::Row& row : batch->rows()) {
    if (!row.value && row.key.starts_with(keys::kInodes)) {
      leaving.insert(row.key);
    } else if (row.value && row.key.starts_with(keys::kSnapshots)) {
      record::Snapshot taken;
      const bool of_root = taken.ParseFromString(*row.value) && taken.directory() == kRootInode.value;
      if (of_root && quotas_.all().contains(kRootInode)) RequestRecount();  // for the trash that it shows
    } else if (row.key.starts_with(keys::kQuotas)) {
      // A directory with a quota is gone, and is no place any more.
      if (leaving.contains(keys::Inode(InodeId(keys::LastNumber(row.key))))) RequestRecount();
    } else if (row.value && row.key.starts_with(keys::kImages) &&
               keys::ImageOf(row.key).starts_with(keys::kFileChunks)) {
      std::string place(keys::ImageOf(row.key));
      if (record::Row image; image.ParseFromString(*row.value) && image.remove()) {
        quotas_.displaced().Drop(place);  // it retains no bytes, so nothing needs to be read
      } else {
        leaving.insert(std::move(place));
      }
    }
  }
  Table added;
  for (const std::string& key : leaving) {
    if (const Status counted = AccountRow(key, &added); !counted) {
      PICKET_LOG(env_, kError, "the usage of snapshots will be recounted: {}", counted.error().ToString());
      RequestRecount();
    }
  }
  for (auto& [charge, use] : added) Store(batch, charge, use += table_.UseOf(charge));
}

Status RetainedUsage::AccountRow(const std::string& key, Table* added) {
  QuotaUse use{.names = 1};
  quotas_.displaced().Drop(key);
  if (key.starts_with(keys::kFileChunks)) {
    PICKET_ASSIGN(place, store_.Get(key));
    if (!place) return {};
    PICKET_ASSIGN(bytes, BytesOf(*place));
    use = {.bytes = bytes};
  }
  PICKET_ASSIGN(places, PlacesOf(key));
  if (places.empty()) return {};
  const Charge charge{std::move(places)};
  (*added)[charge] += use;
  if (recount_ && (key < recount_->through || key == recount_->last_inode)) recount_->table[charge] += use;
  return {};
}

void RetainedUsage::RequestRecount() {
  if (quotas_.all().empty() || (snapshots_.all().empty() && all().empty())) return;
  requested_ = true;
  snapshots_.sweep_due().NotifyAll();
}

bool RetainedUsage::MayShrink() const {
  const auto mark = store_.View(keys::Counter(keys::kSnapshotSweep));
  return mark && mark->has_value();
}

void RetainedUsage::BeginRecount() {
  requested_ = false;
  recount_ = Progress();
  quotas_.restored().BeginRecount();
  // A snapshot of the root shows the trash, which counts to no quota otherwise. No image points to it.
  if (!quotas_.all().contains(kRootInode) || !snapshots_.HasAny(kRootInode)) return;
  const auto trash = store_.GetAs<record::Dentry>(keys::Dentry(kRootInode, kTrashName));
  if (trash && *trash) quotas_.displaced().NoteChanged(InodeId((*trash)->inode()));
}

Status RetainedUsage::Recount(std::string_view key, const record::Row& image, uint64_t from, uint64_t until) {
  if (!recount_ || image.remove() || quotas_.all().empty()) return {};
  QuotaUse use{.names = 1};
  if (key.starts_with(keys::kFileChunks)) {
    PICKET_ASSIGN(bytes, BytesOf(image.value()));
    use = {.bytes = bytes};
  } else if (key.starts_with(keys::kInodes)) {
    const bool first = std::exchange(recount_->last_inode, key) != key;
    PICKET_ASSIGN(present, store_.GetAs<record::Inode>(key));
    if (record::Inode then; present && then.ParseFromString(image.value()) &&
                            (then.parent() != present->parent() || then.replication() > present->replication() ||
                             !Namespace::HasSameOtherNames(then, *present))) {
      return quotas_.displaced().NoteFound(InodeId(keys::LastNumber(key)));
    }
    if (present || !first) return {};
    until = kNoEnd;
  } else {
    return {};
  }
  PICKET_ASSIGN(places, PlacesOf(key, from, until));
  recount_->table[{std::move(places)}] += use;
  return {};
}

void RetainedUsage::RecountedThrough(std::string_view key) {
  if (recount_) recount_->through = key;
}

void RetainedUsage::FinishRecount(Batch* batch) {
  if (!recount_) return;  // Load has asked for another one
  Table counted = std::move(recount_->table);
  recount_.reset();
  quotas_.restored().FinishRecount();
  for (const auto& [charge, use] : all()) counted.try_emplace(charge);
  std::erase_if(counted, [this](const auto& row) { return table_.UseOf(row.first) == row.second; });
  if (counted.size() > ChargeTable::kRowsPerStep) table_.ForgetSums();
  for (const auto& [charge, use] : counted) Store(batch, charge, use);
}

}  // namespace picket
