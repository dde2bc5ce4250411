#include "master/namespace/quota/retained_usage.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/namespace/namespace.h"
#include "master/namespace/snapshots/snapshot_replication.h"
#include "master/store/keys.h"

namespace picket {
namespace {

constexpr size_t kMaxChunksExamined = 1024;  // of one file, for one check

}  // namespace

RetainedUsage::RetainedUsage(Env& env, MetaStore& store, Quotas& quotas, Snapshots& snapshots)
    : env_(env), store_(store), quotas_(quotas), snapshots_(snapshots), table_(quotas) {
  store_.AddHook(BatchHook::kRetainedUsage, [this](Batch* batch) { Account(batch); });
  store_.OnFailure([this] {
    std::string after;
    Status loaded = LoadPage(&after);
    while (loaded && !after.empty()) loaded = LoadPage(&after);
    if (!loaded) PICKET_LOG(env_, kError, "usage of snapshots: {}", loaded.error().ToString());
  });
}

Task<Status> RetainedUsage::Load() {
  for (std::string after;; co_await env_.Sleep(Nanos(0))) {
    PICKET_CO_TRY(LoadPage(&after));
    if (after.empty()) co_return Status();
  }
}

Status RetainedUsage::LoadPage(std::string* after) {
  recount_.reset();
  const auto rows = store_.Scan(keys::Counter(keys::kRetained), *after, Quotas::kLoadedAtOnce);
  if (!rows) return Fail(rows.error());
  if (after->empty()) table_.Clear();
  *after = rows->size() == Quotas::kLoadedAtOnce ? rows->back().key : "";
  for (const MetaRow& row : *rows) {
    record::Quota use;
    if (!use.ParseFromString(row.value)) return Fail(Code::kCorrupt, "the usage of snapshots does not parse");
    Charge charge;
    for (size_t at = keys::Counter(keys::kRetained).size(); at + 8 <= row.key.size(); at += 8) {
      charge.places.emplace(LoadBigEndian64(row.key.data() + at));
    }
    table_.Set(charge, {use.names(), use.bytes()});
  }
  if (after->empty()) RequestRecount();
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
  const auto from = key.starts_with(keys::kInodes) ? Result<uint64_t>(0) : snapshots_.NewestImage(key);
  if (!from) return Fail(from.error());
  return PlacesOf(key, *from, kNoEnd);
}

Result<uint64_t> RetainedUsage::ShownBytes(InodeId file, uint64_t stored_bytes, InodeId quota) const {
  const auto rows = store_.Scan(keys::FileChunks(file), "", kMaxChunksExamined);
  if (!rows) return Fail(rows.error());
  for (std::map<uint64_t, bool> known; const MetaRow& row : *rows) {
    const auto shown = IsChunkShownIn(row.key, quota, &known);
    if (!shown) return Fail(shown.error());
    if (*shown) continue;
    const auto chunk = store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(row.value))));
    if (!chunk) return Fail(chunk.error());
    if (*chunk) stored_bytes -= std::min(stored_bytes, (*chunk)->length());
  }
  return stored_bytes;
}

Result<bool> RetainedUsage::IsShownIn(std::string_view key, InodeId quota) const {
  if (snapshots_.all().empty()) return false;
  auto places = PlacesOf(key);
  if (!places) return Fail(places.error());
  const auto charged = table_.QuotasOf({std::move(*places)});
  if (!charged) return Fail(charged.error());
  return charged->contains(quota);
}

Result<bool> RetainedUsage::IsChunkShownIn(std::string_view key, InodeId quota, std::map<uint64_t, bool>* known) const {
  if (snapshots_.all().empty()) return false;
  const auto image = snapshots_.NewestImage(key);
  if (!image) return Fail(image.error());
  if (const auto found = known->find(*image); found != known->end()) return found->second;
  auto shown = IsShownIn(key, quota);
  if (shown) known->emplace(*image, *shown);
  return shown;
}

Result<uint64_t> RetainedUsage::BytesOf(std::string_view place) const {
  const auto chunk = store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(place))));
  if (!chunk) return Fail(chunk.error());
  return *chunk ? (*chunk)->length() * (*chunk)->replication() : 0;
}

Result<QuotaUse> RetainedUsage::FreedBy(InodeId id, const record::Inode& inode, InodeId quota) const {
  // A directory is replaced by another, which may bring along the snapshot that shows it.
  const auto shown =
      inode.type() == kFileInode ? IsShownIn(keys::Inode(id), quota) : snapshots_.Shows(keys::Inode(id), 0, kNoEnd);
  if (!shown) return Fail(shown.error());
  if (!*shown) return Quotas::ChargeOf(inode);
  const auto bytes = UnretainedBytes(id, std::nullopt, quota);
  if (!bytes) return Fail(bytes.error());
  return QuotaUse{.bytes = std::min(*bytes, Quotas::ChargeOf(inode).bytes)};
}

Result<uint64_t> RetainedUsage::UnretainedBytes(InodeId file, std::optional<uint64_t> index, InodeId quota) const {
  const auto places =
      store_.Scan(keys::FileChunks(file), index ? keys::FileChunk(file, *index) : "", kMaxChunksExamined);
  if (!places) return Fail(places.error());
  uint64_t sum = 0;
  for (std::map<uint64_t, bool> known; const MetaRow& place : *places) {
    const auto shown = IsChunkShownIn(place.key, quota, &known);
    if (!shown) return Fail(shown.error());
    if (*shown) continue;
    const auto bytes = BytesOf(place.value);
    if (!bytes) return Fail(bytes.error());
    sum += *bytes;
  }
  return sum;
}

Result<uint64_t> RetainedUsage::RetainedByChange(InodeId file, uint64_t index, InodeId quota) const {
  const std::string key = keys::FileChunk(file, index);
  const auto shown = IsShownIn(key, quota);
  if (!shown) return Fail(shown.error());
  const auto place = store_.Get(key);
  if (!place) return Fail(place.error());
  if (!*shown || !*place) return 0;
  const auto chunk = store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(**place))));
  if (!chunk) return Fail(chunk.error());
  const auto inode = store_.GetAs<record::Inode>(keys::Inode(file));
  if (!inode) return Fail(inode.error());
  if (!*chunk || !*inode) return 0;
  const auto kept = SnapshotReplication(store_, snapshots_).OfChunk(file, index, (*inode)->replication());
  if (!kept) return Fail(kept.error());
  const uint32_t counted_already = std::min(*kept - (*inode)->replication(), (*chunk)->replication());
  return (*chunk)->length() * ((*chunk)->replication() - counted_already);
}

void RetainedUsage::Account(Batch* batch) {
  if (quotas_.all().empty() || snapshots_.all().empty() || PICKET_MUTANT(quota_snapshots)) return;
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
    const auto place = store_.Get(key);
    if (!place) return Fail(place.error());
    if (!*place) return {};
    const auto bytes = BytesOf(**place);
    if (!bytes) return Fail(bytes.error());
    use = {.bytes = *bytes};
  }
  auto places = PlacesOf(key);
  if (!places) return Fail(places.error());
  if (places->empty()) return {};
  const Charge charge{std::move(*places)};
  (*added)[charge] += use;
  if (recount_ && key <= recount_->through) recount_->table[charge] += use;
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
  // A snapshot of the root shows the trash, which counts to no quota otherwise. No image points to it.
  const auto of_root = [](const auto& snapshot) { return snapshot.second.directory() == kRootInode.value; };
  if (!quotas_.all().contains(kRootInode) || std::ranges::none_of(snapshots_.all(), of_root)) return;
  const auto trash = store_.GetAs<record::Dentry>(keys::Dentry(kRootInode, kTrashName));
  if (trash && *trash) quotas_.displaced().NoteChanged(InodeId((*trash)->inode()));
}

Status RetainedUsage::Recount(std::string_view key, const record::Row& image, uint64_t from, uint64_t until) {
  if (!recount_ || image.remove() || quotas_.all().empty()) return {};
  QuotaUse use{.names = 1};
  if (key.starts_with(keys::kFileChunks)) {
    const auto bytes = BytesOf(image.value());
    if (!bytes) return Fail(bytes.error());
    use = {.bytes = *bytes};
  } else if (key.starts_with(keys::kInodes)) {
    const bool first = std::exchange(recount_->last_inode, key) != key;
    const auto present = store_.GetAs<record::Inode>(key);
    if (!present) return Fail(present.error());
    if (record::Inode then; *present && then.ParseFromString(image.value()) &&
                            (then.parent() != (*present)->parent() || then.replication() > (*present)->replication() ||
                             !Namespace::HasSameOtherNames(then, **present))) {
      return quotas_.displaced().NoteFound(InodeId(keys::LastNumber(key)));
    }
    if (*present || !first) return {};
    until = kNoEnd;
  } else {
    return {};
  }
  auto places = PlacesOf(key, from, until);
  if (!places) return Fail(places.error());
  recount_->table[{std::move(*places)}] += use;
  return {};
}

void RetainedUsage::RecountedThrough(std::string_view key) {
  if (recount_) recount_->through = key;
}

void RetainedUsage::FinishRecount(Batch* batch) {
  if (!recount_) return;  // Load has asked for another one
  Table counted = std::move(recount_->table);
  recount_.reset();
  for (const auto& [charge, use] : all()) counted.try_emplace(charge);
  std::erase_if(counted, [this](const auto& row) { return table_.UseOf(row.first) == row.second; });
  if (counted.size() > ChargeTable::kRowsPerStep) table_.ForgetSums();
  for (const auto& [charge, use] : counted) Store(batch, charge, use);
}

}  // namespace picket
