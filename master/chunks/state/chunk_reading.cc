#include "master/chunks/state/chunk_reading.h"

#include <algorithm>

#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kPlacesLookedUp = 4;  // so few are cheaper to look up than to scan

}  // namespace

Result<std::span<const CheckedChunk>> ChunkReading::Of(InodeId file, size_t limit) {
  File& known = files_[file];
  while (!known.complete && known.chunks.size() < limit)
    PICKET_TRY(ReadMore(file, limit - known.chunks.size(), &known));
  return std::span<const CheckedChunk>(known.chunks).first(std::min(limit, known.chunks.size()));
}

Task<size_t> ChunkReading::Prepare(StepPacer* pacer, InodeId file, size_t limit) {
  const size_t page = chunks_.StepSize(StepPacer::kItems);
  // It may have to start again after a change, but must not go on for ever.
  for (size_t round = 0; round <= 2 * limit / page; ++round) {
    co_await pacer->Pace();
    const size_t had = files_[file].chunks.size();
    const size_t wanted = std::min(limit, had + page);
    const auto read = Of(file, wanted);
    if (!read) break;
    pacer->Count((read->size() - std::min(had, read->size())) * StepPacer::kItems / page);
    if (read->size() < wanted || wanted == limit) break;
  }
  co_return std::min(limit, files_[file].chunks.size());
}

Status ChunkReading::ReadMore(InodeId id, size_t count, File* file) {
  const uint64_t next = file->chunks.empty() ? 0 : file->chunks.back().row.record.index() + 1;
  if (count <= kPlacesLookedUp) {
    PICKET_ASSIGN(place, chunks_.At(id, next));
    if (std::optional<ChunkRow>& row = place) return Add(std::move(*row), file);
  }
  PICKET_ASSIGN(page, chunks_.OfFile(id, next, count));
  for (ChunkRow& row : page) PICKET_TRY(Add(std::move(row), file));
  file->complete = page.size() < count;
  return {};
}

Status ChunkReading::Add(ChunkRow row, File* file) {
  PICKET_ASSIGN(references, chunks_.References(row.id));
  PICKET_ASSIGN(passed, check_(row));
  ids_.insert(row.id);
  file->chunks.push_back({.row = std::move(row), .references = references, .passed = passed});
  return {};
}

bool ChunkReading::DependsOn(const Batch::Row& row) const {
  switch (row.key.front()) {
    case keys::kChunks.front():
    case keys::kShares.front():
    case keys::kUnsynced.front():
      return ids_.contains(ChunkId(keys::LastNumber(row.key)));
    case keys::kFileChunks.front():
      return files_.contains(InodeId(keys::NumberBeforeLast(row.key)));
    default:
      return row.key.starts_with(keys::kSnapshots);
  }
}

void ChunkReading::Drop() {
  files_.clear();
  ids_.clear();
  ++drops_;
}

ChunkWatch::ChunkWatch(const ChunkTable& chunks) : chunks_(chunks) {
  chunks.store().AddHook(BatchHook::kObserver, [this](const Batch* batch) {
    if (!readings_.empty()) DropOutdated(batch);
  });
  chunks.store().OnFailure([this] { DropOutdated(nullptr); });
}

std::shared_ptr<ChunkReading> ChunkWatch::Begin(ChunkReading::Check check) {
  std::erase_if(readings_, [](const auto& reading) { return reading.expired(); });
  auto reading = std::make_shared<ChunkReading>(chunks_, std::move(check));
  readings_.push_back(reading);
  return reading;
}

void ChunkWatch::DropOutdated(const Batch* batch) {
  std::erase_if(readings_, [](const auto& reading) { return reading.expired(); });
  for (const auto& watched : readings_) {
    const std::shared_ptr<ChunkReading> reading = watched.lock();
    const auto outdates = [&reading](const Batch::Row& row) { return reading->DependsOn(row); };
    if (reading->files_.empty()) continue;
    if (batch == nullptr || std::ranges::any_of(batch->rows(), outdates)) reading->Drop();
  }
}

}  // namespace picket
