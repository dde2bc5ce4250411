#include "master/namespace/retained_usage.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/store/keys.h"

namespace picket {
namespace {

constexpr size_t kMaxChunksExamined = 1024;  // of one file, for one check

}  // namespace

RetainedUsage::RetainedUsage(Env& env, MetaStore& store, Quotas& quotas, Snapshots& snapshots)
    : env_(env), store_(store), quotas_(quotas), snapshots_(snapshots) {
  store_.AddLedger([this](Batch* batch) { Account(batch); });
  store_.OnFailure([this] {
    if (auto loaded = Load(); !loaded) PICKET_LOG(env_, kError, "usage of snapshots: {}", loaded.error().ToString());
  });
}

Status RetainedUsage::Load() {
  recount_.reset();
  const auto rows = store_.Scan(keys::Counter(keys::kRetained), "", SIZE_MAX);
  if (!rows) return Fail(rows.error());
  table_.clear();
  for (const MetaRow& row : *rows) {
    record::Quota use;
    if (!use.ParseFromString(row.value)) return Fail(Code::kCorrupt, "the usage of snapshots does not parse");
    table_[InodeId(keys::LastNumber(row.key))] = {use.names(), use.bytes()};
  }
  RequestRecount();
  return {};
}

void RetainedUsage::Store(Batch* batch, InodeId directory, QuotaUse use) {
  quotas_.NoteChanged(directory);
  if (use == QuotaUse()) {
    table_.erase(directory);
    batch->Remove(keys::Retained(directory));
    return;
  }
  table_[directory] = use;
  record::Quota row;
  row.set_names(use.names);
  row.set_bytes(use.bytes);
  batch->Put(keys::Retained(directory), row);
}

InodeId RetainedUsage::ChargedDirectory(const std::vector<InodeId>& shown_in) const {
  for (const InodeId id : shown_in) {
    const auto quota = quotas_.all().find(id);
    if (quota != quotas_.all().end() && !quota->second.gone()) return id;
  }
  return shown_in.back();
}

Result<uint64_t> RetainedUsage::BytesOf(std::string_view place) const {
  const auto chunk = store_.GetAs<record::Chunk>(keys::Chunk(ChunkId(keys::DecodeU64(place))));
  if (!chunk) return Fail(chunk.error());
  return *chunk ? (*chunk)->length() * (*chunk)->replication() : 0;
}

Result<QuotaUse> RetainedUsage::FreedBy(InodeId id, const record::Inode& inode) const {
  const auto shown = snapshots_.Shows(keys::Inode(id), 0, kNoEnd);
  if (!shown) return Fail(shown.error());
  if (!*shown) return Quotas::ChargeOf(inode);
  const auto bytes = UnretainedBytes(id, std::nullopt);
  if (!bytes) return Fail(bytes.error());
  return QuotaUse{.bytes = std::min(*bytes, Quotas::ChargeOf(inode).bytes)};
}

Result<uint64_t> RetainedUsage::UnretainedBytes(InodeId file, std::optional<uint64_t> index) const {
  const auto places =
      store_.Scan(keys::FileChunks(file), index ? keys::FileChunk(file, *index) : "", kMaxChunksExamined);
  if (!places) return Fail(places.error());
  uint64_t sum = 0;
  for (const MetaRow& place : *places) {
    const auto shown = snapshots_.ShowsNow(place.key);
    if (!shown) return Fail(shown.error());
    if (*shown) continue;
    const auto bytes = BytesOf(place.value);
    if (!bytes) return Fail(bytes.error());
    sum += *bytes;
  }
  return sum;
}

Result<uint64_t> RetainedUsage::RetainedByChange(InodeId file, uint64_t index) const {
  const std::string key = keys::FileChunk(file, index);
  const auto shown = snapshots_.ShowsNow(key);
  if (!shown) return Fail(shown.error());
  const auto place = store_.Get(key);
  if (!place) return Fail(place.error());
  return *shown && *place ? BytesOf(**place) : 0;
}

void RetainedUsage::Account(Batch* batch) {
  if (quotas_.all().empty() || snapshots_.all().empty() || PICKET_MUTANT(quota_snapshots)) return;
  std::set<std::string> leaving;
  for (const Batch::Row& row : batch->rows()) {
    if (!row.value && row.key.starts_with(keys::kInodes)) {
      leaving.insert(row.key);
      const InodeId id(keys::LastNumber(row.key));
      if (table_.contains(id) || (recount_ && recount_->table.contains(id))) RequestRecount();
    } else if (row.value && row.key.starts_with(keys::kImages) &&
               keys::ImageOf(row.key).starts_with(keys::kFileChunks)) {
      leaving.emplace(keys::ImageOf(row.key));
    }
  }
  Table added;
  for (const std::string& key : leaving) {
    if (const Status counted = AccountRow(key, &added); !counted) {
      PICKET_LOG(env_, kError, "the usage of snapshots will be recounted: {}", counted.error().ToString());
      RequestRecount();
    }
  }
  for (auto& [directory, use] : added) Store(batch, directory, use += table_[directory]);
}

Status RetainedUsage::AccountRow(const std::string& key, Table* added) {
  QuotaUse use{.names = 1};
  Result<uint64_t> from = 0;
  if (key.starts_with(keys::kFileChunks)) {
    quotas_.displaced().NoteChanged(InodeId(keys::NumberBeforeLast(key)));
    const auto place = store_.Get(key);
    if (!place) return Fail(place.error());
    if (!*place) return {};
    const auto bytes = BytesOf(**place);
    if (!bytes) return Fail(bytes.error());
    use = {.bytes = *bytes};
    from = snapshots_.NewestImage(key);
    if (!from) return Fail(from.error());
  }
  const auto shown_in = snapshots_.ShownIn(key, *from, kNoEnd);
  if (!shown_in) return Fail(shown_in.error());
  if (shown_in->empty()) return {};
  const InodeId directory = ChargedDirectory(*shown_in);
  (*added)[directory] += use;
  if (recount_ && key <= recount_->through) recount_->table[directory] += use;
  return {};
}

void RetainedUsage::RequestRecount() {
  if (quotas_.all().empty() || (snapshots_.all().empty() && table_.empty())) return;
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
}

Status RetainedUsage::Recount(std::string_view key, const record::Row& image, const std::vector<InodeId>& shown_in) {
  if (!recount_ || image.remove() || quotas_.all().empty()) return {};
  if (key.starts_with(keys::kFileChunks)) {
    const auto bytes = BytesOf(image.value());
    if (!bytes) return Fail(bytes.error());
    recount_->table[ChargedDirectory(shown_in)].bytes += *bytes;
  } else if (key.starts_with(keys::kInodes)) {
    const bool first = std::exchange(recount_->last_inode, key) != key;
    const auto present = store_.GetAs<record::Inode>(key);
    if (!present) return Fail(present.error());
    if (!*present && first) ++recount_->table[ChargedDirectory(shown_in)].names;
    if (record::Inode then; *present && then.ParseFromString(image.value()) && then.parent() != (*present)->parent()) {
      quotas_.displaced().NoteMoved(InodeId(keys::LastNumber(key)));
    }
  }
  return {};
}

void RetainedUsage::RecountedThrough(std::string_view key) {
  if (recount_) recount_->through = key;
}

void RetainedUsage::FinishRecount(Batch* batch) {
  if (!recount_) return;  // Load has asked for another one
  Table counted = std::move(recount_->table);
  recount_.reset();
  for (const auto& [directory, use] : table_) counted.try_emplace(directory);
  for (const auto& [directory, use] : counted) {
    const auto stored = table_.find(directory);
    if (stored == table_.end() || stored->second != use) Store(batch, directory, use);
  }
}

}  // namespace picket
