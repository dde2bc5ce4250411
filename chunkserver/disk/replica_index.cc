#include "chunkserver/disk/replica_index.h"

#include <cstring>
#include <utility>

#include "chunkserver/disk/index_entry.h"
#include "common/base/mutation.h"
#include "common/env/volume.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

constexpr size_t kIndexStep = size_t{1} << 20;

}  // namespace

ReplicaIndex::ReplicaIndex(Env& env, const std::string& dir, const std::string& cluster)
    : env_(env), dir_(dir), path_(dir + "/replica_index"), seed_(IndexSeed(cluster, 0)), lock_(env) {}

Task<Status> ReplicaIndex::Load(User use) {
  auto ticket = co_await lock_.Lock();
  const Status read = co_await ReadEntries(std::move(use));
  if (read || read.error().code == Code::kNotFound) co_return Status();
  if (IsResourceShortage(read.error())) co_return read;
  co_return co_await Drop(read.error());
}

Task<Status> ReplicaIndex::ReadEntries(User use) {
  // An earlier process may have removed the file without living to sync that.
  PICKET_CO_TRY(co_await env_.fs().SyncDir(dir_));
  PICKET_CO_ASSIGN(file, co_await env_.fs().Open(path_, OpenMode::kReadWrite));
  file_ = std::move(file);
  const Buffer step = env_.Allocate(kIndexStep);
  for (size_t got = kIndexStep; got == kIndexStep;) {
    const uint64_t offset = uint64_t{size_} * kIndexEntrySize;
    PICKET_CO_ASSIGN(n, co_await file_->ReadAt(offset, step));
    got = n / kIndexEntrySize * kIndexEntrySize;
    const size_t free_before = free_.size();
    for (size_t at = 0; at < got; at += kIndexEntrySize, ++size_) {
      auto entry = DecodeIndexEntry(step.view().substr(at, kIndexEntrySize), seed_, size_);
      if (entry && use(std::move(entry->slot), size_)) continue;
      std::memset(step.data() + at, 0, kIndexEntrySize);
      free_.push_back(size_);
    }
    // Entries that read as empty are written too: their removal may not have reached the disk (write_again.h).
    if (free_.size() > free_before) PICKET_CO_TRY(co_await file_->WriteAt(offset, step.Slice(0, got)));
    if (got == kIndexStep) co_await env_.Sleep(Nanos(0));
  }
  co_return co_await file_->Sync();
}

uint32_t ReplicaIndex::Add(const Slot& slot) {
  if (failed_ || closed_) return 0;
  if (free_.empty()) free_.push_back(size_++);
  const uint32_t position = free_.back();
  free_.pop_back();
  added_[position] = EncodeIndexEntry({.slot = slot}, seed_, position);
  if (!std::exchange(writing_, true)) env_.Spawn(WriteLater(shared_from_this()));
  return position;
}

Task<> ReplicaIndex::WriteLater(std::shared_ptr<ReplicaIndex> self) {
  co_await self->env_.Sleep(kWriteAfter);
  while (!self->added_.empty() && !self->failed_ && !self->closed_) {
    auto ticket = co_await self->lock_.Lock();
    const Status written = co_await self->WriteAdded();
    if (written) continue;
    // Until the next Add. An entry that is missing only makes a start read that meta file.
    if (IsResourceShortage(written.error()) || written.error().code == Code::kNoSpace) break;
    (void)co_await self->Drop(written.error());
  }
  self->writing_ = false;
}

void ReplicaIndex::Close() {
  closed_ = true;
  env_.Spawn(Release(shared_from_this()));
}

Task<> ReplicaIndex::Release(std::shared_ptr<ReplicaIndex> self) {
  const auto ticket = co_await self->lock_.Lock();
  self->file_.reset();
}

// One run of consecutive entries.
Task<Status> ReplicaIndex::WriteAdded() {
  if (added_.empty() || failed_ || closed_) co_return Status();
  if (!file_) {
    PICKET_CO_ASSIGN(file, co_await env_.fs().Open(path_, OpenMode::kCreate));
    file_ = std::move(file);
  }
  const uint64_t first = added_.begin()->first;
  std::string run;
  while (!added_.empty() && run.size() < kIndexStep && added_.begin()->first == first + run.size() / kIndexEntrySize) {
    run += added_.extract(added_.begin()).mapped();
  }
  const Buffer bytes = Buffer::Copy(run);
  co_return co_await file_->WriteAt(first * kIndexEntrySize, bytes);
}

Task<Status> ReplicaIndex::Remove(uint32_t position) {
  if (!closed_ && !failed_) removals_.push_back(position);
  const uint64_t own = ++removals_asked_;
  auto ticket = co_await lock_.Lock();
  if (closed_) co_return Fail(Code::kIoError, dir_ + " is not served any more");
  if (failed_) co_return co_await Drop(Error(Code::kIoError, "an earlier error"));
  if (own <= removals_done_) co_return Status();
  const std::vector<uint32_t> group = std::exchange(removals_, {});
  const uint64_t covered = removals_asked_;
  const Buffer zeros = Buffer::Zeros(kIndexEntrySize);
  Status removed;
  bool written = false;
  for (const uint32_t entry : group) {
    if (!removed || added_.erase(entry) > 0) continue;
    removed = co_await file_->WriteAt(uint64_t{entry} * kIndexEntrySize, zeros);
    written = true;
  }
  if (removed && written && !PICKET_MUTANT(index_removed)) removed = co_await file_->Sync();
  if (!removed) co_return co_await Drop(removed.error());
  free_.insert(free_.end(), group.begin(), group.end());
  removals_done_ = covered;
  co_return Status();
}

Task<Status> ReplicaIndex::Drop(Error cause) {
  if (dropped_) co_return Status();
  if (!std::exchange(failed_, true)) {
    PICKET_LOG(env_, kWarning, "{} is removed ({}): nothing is lost, but the next start reads every meta file", path_,
               cause.message);
  }
  added_.clear();
  file_.reset();
  const Status gone = co_await env_.fs().Unlink(path_);
  if (!gone && gone.error().code != Code::kNotFound) co_return gone;
  PICKET_CO_TRY(co_await env_.fs().SyncDir(dir_));
  dropped_ = true;
  co_return Status();
}

}  // namespace picket::cs
