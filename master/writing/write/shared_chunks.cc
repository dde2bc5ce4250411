#include "master/writing/write/shared_chunks.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <string>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

std::set<std::string> RemovedPlaces(const Batch& batch) {
  std::set<std::string> places;
  for (const Batch::Row& row : batch.rows()) {
    if (!row.value && row.key.starts_with(keys::kFileChunks)) places.insert(row.key);
  }
  return places;
}

void KeepWithoutFile(Batch* batch, const ChunkTable& chunks, ChunkId chunk, record::Chunk record) {
  record.set_inode(kKeptInode.value);
  record.set_index(chunk.value);
  chunks.Put(batch, chunk, record);
  batch->Remove(keys::Garbage(chunk));
}

}  // namespace

SharedChunks::SharedChunks(Env& env, MetaStore& store, const ChunkTable& chunks)
    : env_(env), store_(store), chunks_(chunks) {
  store_.AddHook(BatchHook::kSharedChunks, [this](Batch* batch) { Settle(batch); });
}

void SharedChunks::Share(Batch* batch, const std::vector<CheckedChunk>& chunks, InodeId file) {
  for (const CheckedChunk& chunk : chunks) {
    batch->Put(keys::Shares(chunk.row.id), keys::EncodeU64(std::max<uint64_t>(chunk.references, 1) + 1));
    batch->Put(keys::FileChunk(file, chunk.row.record.index()), keys::EncodeU64(chunk.row.id.value));
  }
}

void SharedChunks::ShareAndHandOver(Batch* batch, const ChunkTable& table, const CheckedChunk& chunk, InodeId file,
                                    uint64_t index) {
  batch->Put(keys::Shares(chunk.row.id), keys::EncodeU64(std::max<uint64_t>(chunk.references, 1) + 1));
  if (chunk.references > 0) batch->Remove(keys::FileChunk(kKeptInode, chunk.row.id.value));
  record::Chunk record = chunk.row.record;
  record.set_inode(file.value);
  record.set_index(index);
  table.Put(batch, chunk.row.id, record);
}

bool SharedChunks::IsSettled(const record::Chunk& record, uint32_t replication) {
  if (!record.sealed() || record.minted() != record.current() || record.integrity()) return false;
  return record.replication() == replication || record.has_coding();
}

void SharedChunks::Settle(Batch* batch) const {
  // TurnToGarbage puts the row for each reference that goes. Snapshots removes it again for each that an image
  // inherits.
  std::map<ChunkId, int64_t> lost;
  for (const Batch::Row& row : batch->rows()) {
    if (!row.key.starts_with(keys::kGarbage)) continue;
    const ChunkId chunk(keys::LastNumber(row.key));
    if (row.value) {
      ++lost[chunk];
    } else if (const auto found = lost.find(chunk); found != lost.end()) {
      --found->second;
    }
  }
  if (lost.empty() || PICKET_MUTANT(shared_counted)) return;
  const std::set<std::string> removed = RemovedPlaces(*batch);
  for (const auto& [chunk, count] : lost) {
    const Status settled = SettleChunk(batch, chunk, count, removed);
    if (settled) continue;
    // A batch cannot be refused here, and other files may need the chunk.
    PICKET_LOG(env_, kError, "chunk {} is kept, because it is not known whether copies share it: {}", ToString(chunk),
               settled.error().ToString());
    const auto rows = batch->rows() | std::views::reverse;
    const auto last = std::ranges::find(rows, keys::Chunk(chunk), &Batch::Row::key);
    record::Chunk record;
    if (last != rows.end() && record.ParseFromString(last->value.value_or("")) && record.sealed()) {
      KeepWithoutFile(batch, chunks_, chunk, record);
    }
  }
}

Status SharedChunks::SettleChunk(Batch* batch, ChunkId chunk, int64_t lost,
                                 const std::set<std::string>& removed) const {
  PICKET_ASSIGN(references, chunks_.References(chunk));
  if (references == 0) return {};
  const int64_t left = static_cast<int64_t>(references) - lost;
  if (left <= 0) {
    batch->Remove(keys::Shares(chunk));
    batch->Remove(keys::FileChunk(kKeptInode, chunk.value));
    return {};
  }
  PICKET_ASSIGN(record, chunks_.Get(chunk));
  if (!record) return Fail(Code::kCorrupt, "it has no record");
  env_.Reached("shared_chunk_kept");
  batch->Put(keys::Shares(chunk), keys::EncodeU64(static_cast<uint64_t>(left)));
  const InodeId owner(record->inode());
  if (owner == kKeptInode || removed.contains(keys::FileChunk(owner, record->index()))) {
    KeepWithoutFile(batch, chunks_, chunk, *record);
    return {};
  }
  batch->Put(keys::Chunk(chunk), *record);
  batch->Remove(keys::FileChunk(kKeptInode, chunk.value));
  batch->Remove(keys::Garbage(chunk));
  return {};
}

}  // namespace picket
