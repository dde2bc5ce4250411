#include "master/writing/files/sharing_files.h"

#include <algorithm>
#include <memory>

#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr size_t kSharersAlwaysRead = 256;
constexpr size_t kSharersPerRead = 16;  // so many in memory cost as much as reading one
constexpr size_t kSharersResumedAtOnce = 1024;

}  // namespace

void SharingFiles::Sharers::Set(InodeId file, uint32_t wanted) {
  Erase(file);
  wanted_.emplace(file, wanted);
  ++files_wanting_[wanted];
}

void SharingFiles::Sharers::Erase(InodeId file) {
  const auto gone = wanted_.extract(file);
  if (gone && --files_wanting_.at(gone.mapped()) == 0) files_wanting_.erase(gone.mapped());
}

InodeId SharingFiles::Sharers::After(InodeId file) const {
  const auto next = wanted_.upper_bound(file);
  return next == wanted_.end() ? InodeId() : next->first;
}

SharingFiles::SharingFiles(Env& env, const Namespace& names, const ChunkTable& chunks, MakeWritableFn make_writable)
    : env_(env), names_(names), chunks_(chunks), make_writable_(std::move(make_writable)) {
  chunks.store().AddHook(BatchHook::kObserver, [this](const Batch* batch) {
    if (!files_of_.empty()) Observe(*batch);
  });
  chunks.store().OnFailure([this] { DropAll(); });
}

// A file that lets go of a chunk no longer counts among its known references. The store still has the old row here.
void SharingFiles::Observe(const Batch& batch) {
  for (const Batch::Row& row : batch.rows()) {
    if (!row.key.starts_with(keys::kFileChunks)) continue;
    const InodeId file(keys::NumberBeforeLast(row.key));
    if (!files_.contains(file)) continue;
    const auto read = chunks_.store().Get(row.key);
    if (!read) {
      DropAll();
    } else if (const std::optional<std::string>& before = *read; before && before != row.value) {
      Drop(file, ChunkId(keys::DecodeU64(*before)));
    }
  }
}

void SharingFiles::Drop(InodeId file, ChunkId chunk) {
  Sharers& known = files_of_[chunk];
  known.Erase(file);
  if (known.size() == 0) files_of_.erase(chunk);
}

// Freeing millions of entries takes too long for the executor.
void SharingFiles::DropAll() {
  if (files_of_.empty()) return;
  const auto dropped = std::make_shared<std::map<ChunkId, Sharers>>(std::exchange(files_of_, {}));
  env_.Spawn(env_.Compute([dropped] { dropped->clear(); }));
}

Status SharingFiles::Reread(const ChunkRow& chunk, uint64_t references, Sharers* sharers) const {
  for (InodeId file = sharers->After({}); file && sharers->size() >= references; file = sharers->After(file)) {
    PICKET_ASSIGN(place, chunks_.At(file, chunk.record.index()));
    const ChunkRow there = place.value_or(ChunkRow());
    if (there.id != chunk.id) {
      sharers->Erase(file);
      continue;
    }
    PICKET_ASSIGN(entry, names_.Get(file));
    PICKET_ASSIGN(wanted, chunks_.WantedReplication(there, entry.inode.replication()));
    sharers->Set(file, wanted);
  }
  return {};
}

Result<uint32_t> SharingFiles::Agree(InodeId file, uint32_t wanted, const ChunkRow& chunk, uint64_t references,
                                     size_t* cost) {
  files_[file].chunks.insert(chunk.id);
  Sharers& known = files_of_[chunk.id];
  known.Set(file, wanted);
  if (PICKET_MUTANT(shared_goal_agreed)) references = 1;
  const uint32_t present = chunk.record.replication();
  if (known.size() < references) return present;
  if (known.size() <= kSharersAlwaysRead) {
    *cost += known.size();
    PICKET_TRY(Reread(chunk, references, &known));
  }
  if (known.size() < references || known.highest() == present) return present;
  *cost += std::min(known.size(), kSharersResumedAtOnce) / kSharersPerRead;
  if (const InodeId last = ResumeSome(chunk.id, {})) env_.Spawn(ResumeRest(chunk.id, last));
  return known.highest();
}

InodeId SharingFiles::ResumeSome(ChunkId chunk, InodeId after) {
  const auto known = files_of_.find(chunk);
  if (known == files_of_.end()) return {};
  for (size_t i = 0; i < kSharersResumedAtOnce; ++i) {
    after = known->second.After(after);
    if (!after) break;
    Waiting& waiting = files_.at(after);
    queue_.erase({waiting.attempts, after});
    waiting.deferred_until = Mono::min();
  }
  return after;
}

Task<> SharingFiles::ResumeRest(ChunkId chunk, InodeId after) {
  const FifoLock::Ticket turn = co_await resuming_.Lock();
  for (; after; after = ResumeSome(chunk, after)) co_await env_.Sleep(0ns);
}

void SharingFiles::Defer(InodeId file) {
  Waiting& waiting = files_[file];
  if (!std::exchange(waiting.gathered, true)) {
    waiting.deferred_until = env_.Now() + kGatherTime;
    return;
  }
  waiting.deferred_until = Mono::max();
  queue_.emplace(waiting.attempts, file);
  if (unsharing_ == kUnsharedAtOnce) return;
  ++unsharing_;
  env_.Spawn(UnshareQueued());
}

bool SharingFiles::IsDeferred(InodeId file) const {
  const auto found = files_.find(file);
  return found != files_.end() && env_.Now() < found->second.deferred_until;
}

size_t SharingFiles::Forget(InodeId file) {
  const auto gone = files_.extract(file);
  if (!gone) return 0;
  queue_.erase({gone.mapped().attempts, file});
  for (const ChunkId chunk : gone.mapped().chunks) Drop(file, chunk);
  return gone.mapped().chunks.size() / kSharersPerRead;
}

Task<Result<std::vector<ChunkRow>>> SharingFiles::SharedWithCopies(InodeId file) const {
  std::vector<ChunkRow> shared;
  for (uint64_t from = 0;; co_await env_.Sleep(0ns)) {
    PICKET_CO_ASSIGN(page, chunks_.SharedOf(file, from, &from));
    for (ChunkRow& chunk : page) {
      if (!chunk.record.has_coding()) shared.push_back(std::move(chunk));
    }
    if (from == 0 || shared.size() >= ChunkTable::kMaxSharedChunks) co_return shared;  // a later round gets the rest
  }
}

Task<> SharingFiles::UnshareQueued() {
  for (bool first = true; !queue_.empty(); first = false) {
    if (!first) co_await env_.Sleep(0ns);  // the last file may have needed no wait
    if (queue_.empty()) break;
    const InodeId file = queue_.extract(queue_.begin()).value().second;
    const unsigned attempts = ++files_.at(file).attempts;
    auto shared = co_await SharedWithCopies(file);
    Status copied = shared ? Status() : Fail(shared.error());
    if (shared) copied = co_await make_writable_(file, std::move(*shared), env_.Now() + kUnshareTime);
    const auto found = files_.find(file);
    if (found == files_.end() || queue_.contains({found->second.attempts, file})) continue;
    const bool failed = !copied && copied.error().code != Code::kWaitingFor;
    const Nanos backoff = std::min<Nanos>(1s * (1U << std::min(attempts, 10U)), kMaxBackoff);
    found->second.deferred_until = env_.Now() + (failed ? backoff : Nanos(0));
  }
  --unsharing_;
}

}  // namespace picket
