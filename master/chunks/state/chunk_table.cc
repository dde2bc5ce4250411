#include "master/chunks/state/chunk_table.h"

#include <algorithm>
#include <limits>

#include "common/base/check.h"
#include "common/base/erasure/code.h"
#include "common/base/ids.h"
#include "common/base/mutation.h"
#include "master/chunks/state/deleted_chunks.h"
#include "master/metadata/namespace/snapshots/snapshot_replication.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/txn/history.h"

namespace picket {
namespace {

constexpr size_t kChunksCutAtOnce = 256;

Error Dangling(uint64_t inode, uint64_t index) {
  return Error(Code::kCorrupt, "the place " + std::to_string(index) + " of inode " + ToHex(inode) +
                                   " names a chunk that has no record");
}

Error IsShared(ChunkId id) {
  Error error(Code::kWaitingFor,
              "chunk " + ToString(id) + " is coded or shared, and must be copied before it is changed");
  error.retry_after_ms = 100;
  return std::move(error).WithNextStep("try again");
}

}  // namespace

record::Chunk FragmentRecord(ChunkId id, const record::Chunk& chunk, const proto::Coding::Fragment& fragment) {
  record::Chunk record;
  record.set_inode(kFragmentInode.value);
  record.set_index(fragment.index());
  record.set_fragment_of(id.value);
  record.set_minted(chunk.coding().version());
  record.set_current(chunk.coding().version());
  record.set_generation(chunk.generation());
  record.set_sealed(true);
  const FragmentLayout layout(ErasureCode::From(chunk.coding().code()), chunk.length());
  record.set_length(layout.FragmentLength(fragment.index()));
  record.set_digest(fragment.digest());
  record.set_chunk_size(chunk.chunk_size());
  record.set_replication(1);
  return record;
}

ChunkId ChunkTable::NewId() {
  PICKET_CHECK(next_ < std::numeric_limits<uint32_t>::max());
  return ChunkId(uint64_t{store_.epoch().number} << 32 | ++next_);
}

std::shared_ptr<void> ChunkTable::BeginMaking(ChunkId id) {
  std::erase_if(making_, [](const auto& made) { return made.second.expired(); });
  auto making = std::make_shared<int>();
  making_[id] = making;
  return making;
}

bool ChunkTable::IsBeingMade(ChunkId id) const {
  const auto found = making_.find(id);
  return found != making_.end() && !found->second.expired();
}

bool ChunkTable::MayBeOurs(ChunkId id) const {
  const auto epoch = static_cast<uint32_t>(id.value >> 32);
  if (epoch == store_.epoch().number) return static_cast<uint32_t>(id.value) <= next_;
  return IsOfHistory(store_.activations(), epoch) || DeletedRecordOf(store_, id).has_value();
}

Version ChunkTable::NextVersion(const record::Chunk& record) const {
  return Version(std::max(record.minted() + 1, Version(store_.epoch().number, 1).value));
}

Result<std::optional<record::Chunk>> ChunkTable::Get(ChunkId id) const {
  return store_.GetAs<record::Chunk>(keys::Chunk(id));
}

Result<std::optional<ChunkRow>> ChunkTable::At(InodeId inode, uint64_t index) const {
  auto place = store_.Get(keys::FileChunk(inode, index));
  if (!place) return Fail(place.error());
  if (!*place) return std::optional<ChunkRow>();
  const ChunkId id(keys::DecodeU64(**place));
  auto record = Get(id);
  if (!record) return Fail(record.error());
  if (!*record) return Fail(Dangling(inode.value, index));
  (*record)->set_inode(inode.value);
  (*record)->set_index(index);
  return ChunkRow{id, std::move(**record)};
}

// A search by halves, not a walk: below a chunk far behind the end there may be millions of holes.
Result<uint64_t> ChunkTable::CountBelow(InodeId inode, uint64_t end) const {
  uint64_t count = 0;
  while (count < end) {
    const uint64_t middle = count + (end - count - 1) / 2;
    auto next = OfFile(inode, middle, 1);
    if (!next) return Fail(next.error());
    if (next->empty() || (*next)[0].record.index() >= end) {
      end = middle;
    } else {
      count = (*next)[0].record.index() + 1;
    }
  }
  return count;
}

Result<std::vector<ChunkRow>> ChunkTable::OfFile(InodeId inode, uint64_t first_index, size_t limit,
                                                  uint64_t as_of) const {
  const std::string before = first_index == 0 ? std::string() : keys::FileChunk(inode, first_index - 1);
  auto places = ScanAt(store_, keys::FileChunks(inode), before, limit, as_of);
  if (!places) return Fail(places.error());
  std::vector<ChunkRow> chunks;
  chunks.reserve(places->size());
  for (const MetaRow& place : *places) {
    const ChunkId id(keys::DecodeU64(place.value));
    auto record = Get(id);
    if (!record && store_.has_missed()) continue;
    if (!record) return Fail(record.error());
    if (!*record) return Fail(Dangling(inode.value, keys::LastNumber(place.key)));
    (*record)->set_inode(inode.value);
    (*record)->set_index(keys::LastNumber(place.key));
    chunks.push_back(ChunkRow{id, std::move(**record)});
  }
  return chunks;
}

Result<std::vector<ChunkRow>> ChunkTable::Scan(ChunkId after, size_t limit) const {
  constexpr size_t kUsualLimit = 256;
  std::vector<ChunkRow> chunks;
  chunks.reserve(std::min(limit, kUsualLimit));
  ChunkId damaged;
  PICKET_TRY(store_.Scan(keys::kChunks, keys::Chunk(after), limit, [&](std::string_view key, std::string_view value) {
    ChunkRow& chunk = chunks.emplace_back();
    chunk.id = ChunkId(keys::LastNumber(key));
    if (!chunk.record.ParseFromArray(value.data(), static_cast<int>(value.size()))) damaged = chunk.id;
  }));
  if (damaged) return Fail(Code::kCorrupt, "the record of chunk " + ToString(damaged) + " does not parse");
  return chunks;
}

Task<> ChunkTable::Preload(std::vector<ChunkId> ids) const {
  if (!store_.ReadsAreSlow()) co_return;
  std::vector<std::string> rows(ids.size());
  std::ranges::transform(ids, rows.begin(), keys::Chunk);
  co_await store_.LoadRows(std::move(rows));
}

Task<> ChunkTable::PreloadScan(ChunkId after, size_t limit) const {
  return store_.Preload([=, this] { std::ignore = store_.Scan(keys::kChunks, keys::Chunk(after), limit, [](auto, auto) {}); });
}

Result<std::vector<ChunkRow>> ChunkTable::Garbage(ChunkId after, size_t limit) const {
  auto rows = store_.Scan(keys::kGarbage, keys::Garbage(after), limit);
  if (!rows) return Fail(rows.error());
  std::vector<ChunkRow> chunks;
  chunks.reserve(rows->size());
  for (const MetaRow& row : *rows) {
    const ChunkId id(keys::LastNumber(row.key));
    auto record = Get(id);
    if (!record && store_.has_missed()) continue;
    if (!record) return Fail(record.error());
    if (!*record) return Fail(Code::kCorrupt, "the garbage chunk " + ToString(id) + " has no record");
    chunks.push_back(ChunkRow{id, std::move(**record)});
  }
  return chunks;
}

Result<uint32_t> ChunkTable::WantedReplication(const ChunkRow& chunk, uint32_t file_factor) const {
  if (snapshots_ == nullptr) return file_factor;
  const InodeId file(chunk.record.inode());
  return SnapshotReplication(store_, *snapshots_).OfChunk(file, chunk.record.index(), file_factor);
}

Result<uint64_t> ChunkTable::References(ChunkId id) const {
  const auto row = store_.View(keys::Shares(id));
  if (!row) return Fail(row.error());
  return *row ? keys::DecodeU64(**row) : 0;
}

Result<std::vector<ChunkRow>> ChunkTable::SharedOf(InodeId file, uint64_t first_index, uint64_t* rest) const {
  auto page = OfFile(file, first_index, kChunksSearchedAtOnce + 1);
  if (!page) return page;
  const bool more = page->size() > kChunksSearchedAtOnce;
  *rest = more ? page->back().record.index() : 0;
  if (more) page->pop_back();
  std::vector<ChunkRow> shared;
  for (ChunkRow& chunk : *page) {
    const auto references = References(chunk.id);
    if (!references) return Fail(references.error());
    if (*references > 0) shared.push_back(std::move(chunk));
  }
  return shared;
}

Status ChunkTable::CheckOwn(ChunkId id, const record::Chunk& record) const {
  const auto references = References(id);
  if (!references) return Fail(references.error());
  if (*references > 0 && !PICKET_MUTANT(shared_unchanged)) return Fail(IsShared(id));
  return snapshots_ == nullptr ? Status() : snapshots_->CheckOwn(id, record);
}

Status ChunkTable::CheckMayReopen(ChunkId id, const record::Chunk& record) const {
  PICKET_TRY(CheckNotHeld(InodeId(record.inode())));
  return CheckOwn(id, record);
}

void ChunkTable::Put(Batch* batch, ChunkId id, const record::Chunk& record) const {
  PICKET_CHECK(record.inode() != 0 && record.fragment_of() == 0 && record.minted() >= record.current());
  batch->Put(keys::Chunk(id), record);
  batch->Put(keys::FileChunk(InodeId(record.inode()), record.index()), keys::EncodeU64(id.value));
}

void ChunkTable::PutFragment(Batch* batch, ChunkId id, const record::Chunk& record) const {
  PICKET_CHECK(record.inode() == kFragmentInode.value && record.fragment_of() != 0);
  batch->Put(keys::Chunk(id), record);
}

Result<bool> ChunkTable::HasEverCoded() const {
  const auto row = store_.Get(keys::Counter(keys::kEverCoded));
  if (!row) return Fail(row.error());
  return row->has_value();
}

void ChunkTable::PutCoded(Batch* batch, ChunkId id, const record::Chunk& record, uint64_t references) const {
  batch->Put(keys::Counter(keys::kEverCoded), keys::EncodeU64(1));
  for (const proto::Coding::Fragment& fragment : record.coding().fragments()) {
    PICKET_CHECK(fragment.has_digest());
    PutFragment(batch, ChunkId(fragment.id()), FragmentRecord(id, record, fragment));
  }
  // The last of several copies takes the chunk over from kKeptInode.
  if (references > 0 && record.inode() != kKeptInode.value) batch->Remove(keys::FileChunk(kKeptInode, id.value));
  Put(batch, id, record);
  if (references == 0 && !PICKET_MUTANT(coded_is_shared)) batch->Put(keys::Shares(id), keys::EncodeU64(1));
  batch->Remove(keys::Unsynced(id));
}

void ChunkTable::Move(Batch* batch, ChunkId id, record::Chunk record, InodeId file, uint64_t base) const {
  if (record.has_coding()) batch->Remove(keys::FileChunk(kKeptInode, id.value));
  batch->Remove(keys::FileChunk(InodeId(record.inode()), record.index()));
  record.set_inode(file.value);
  record.set_index(base + record.index());
  Put(batch, id, record);
}

void ChunkTable::TurnToGarbage(Batch* batch, ChunkId id, record::Chunk record) const {
  if (record.inode() != 0) batch->Remove(keys::FileChunk(InodeId(record.inode()), record.index()));
  if (PICKET_MUTANT(fragments_last_reference)) ReleaseFragments(batch, id, record);
  record.set_inode(0);
  record.clear_members();
  batch->Put(keys::Chunk(id), record);
  batch->Put(keys::Garbage(id), std::string());
}

Result<bool> ChunkTable::CutLastChunks(Batch* batch, InodeId id, record::Inode* file, uint64_t first_gone) const {
  const size_t step = StepSize(kChunksCutAtOnce);
  if (file->chunk_count() <= first_gone + step) return false;
  const auto left = OfFile(id, first_gone, step + 1);
  if (!left) return Fail(left.error());
  if (left->size() <= step) return false;  // the rest is holes

  const uint64_t from = file->chunk_count() - step;
  auto last = OfFile(id, from, step);
  if (!last) return Fail(last.error());
  const auto count = CountBelow(id, from);
  if (!count) return Fail(count.error());
  for (ChunkRow& chunk : *last) {
    file->set_stored_bytes(file->stored_bytes() - chunk.record.length());
    TurnToGarbage(batch, chunk.id, std::move(chunk.record));
  }
  DropContentTag(file);
  file->set_chunk_count(*count);
  file->set_length(std::min(file->length(), from * file->chunk_size()));
  return true;
}

void ChunkTable::ReleaseFragments(Batch* batch, ChunkId id, const record::Chunk& chunk) const {
  for (const proto::Coding::Fragment& fragment : chunk.coding().fragments()) {
    record::Chunk record = FragmentRecord(id, chunk, fragment);
    record.set_inode(0);
    TurnToGarbage(batch, ChunkId(fragment.id()), std::move(record));
  }
}

void ChunkTable::Forget(Batch* batch, ChunkId id) const {
  const auto record = Get(id);
  // The garbage stays, so the next pass tries again.
  if (!record) return;
  if (*record) ReleaseFragments(batch, id, **record);
  if (*record) NoteDeletion(store_, batch, id, **record);
  batch->Remove(keys::Chunk(id));
  batch->Remove(keys::Unsynced(id));
  batch->Remove(keys::Garbage(id));
}

}  // namespace picket
