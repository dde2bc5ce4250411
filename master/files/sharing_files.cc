#include "master/files/sharing_files.h"

#include <algorithm>
#include <ranges>

#include "common/base/mutation.h"
#include "master/store/keys.h"

namespace picket {
namespace {

constexpr size_t kSharersAlwaysRead = 256;
constexpr size_t kSharersPerRead = 16;  // so many in memory cost as much as reading one

}  // namespace

SharingFiles::SharingFiles(Env& env, const Namespace& names, const ChunkTable& chunks, MakeWritableFn make_writable)
    : env_(env), names_(names), chunks_(chunks), make_writable_(std::move(make_writable)) {
  chunks.store().AddHook(BatchHook::kObserver, [this](const Batch* batch) {
    if (!files_of_.empty()) Observe(*batch);
  });
  chunks.store().OnFailure([this] { files_of_.clear(); });  // each file is noted again in its next round
}

// A file that lets go of a chunk no longer counts among its known references. The store still has the old row here.
void SharingFiles::Observe(const Batch& batch) {
  for (const Batch::Row& row : batch.rows()) {
    if (!row.key.starts_with(keys::kFileChunks)) continue;
    const InodeId file(keys::NumberBeforeLast(row.key));
    if (!files_.contains(file)) continue;
    const auto read = chunks_.store().Get(row.key);
    if (!read) {
      files_of_.clear();
    } else if (const std::optional<std::string>& before = *read; before && before != row.value) {
      Drop(file, ChunkId(keys::DecodeU64(*before)));
    }
  }
}

void SharingFiles::Drop(InodeId file, ChunkId chunk) {
  Sharers& known = files_of_[chunk];
  known.erase(file);
  if (known.empty()) files_of_.erase(chunk);
}

Status SharingFiles::Reread(const ChunkRow& chunk, uint64_t references, Sharers* sharers) const {
  for (auto it = sharers->begin(); it != sharers->end();) {
    if (sharers->size() < references) return {};
    const auto place = chunks_.At(it->first, chunk.record.index());
    if (!place) return Fail(place.error());
    const ChunkRow there = place->value_or(ChunkRow());
    if (there.id != chunk.id) {
      it = sharers->erase(it);
      continue;
    }
    const auto entry = names_.Get(it->first);
    if (!entry) return Fail(entry.error());
    const auto wanted = chunks_.WantedReplication(there, entry->inode.replication());
    if (!wanted) return Fail(wanted.error());
    (it++)->second = *wanted;
  }
  return {};
}

Result<uint32_t> SharingFiles::Agree(InodeId file, uint32_t wanted, const ChunkRow& chunk, uint64_t references,
                                     size_t* cost) {
  files_[file].chunks.insert(chunk.id);
  Sharers& known = files_of_[chunk.id];
  known[file] = wanted;
  if (PICKET_MUTANT(shared_goal_agreed)) references = 1;
  const uint32_t present = chunk.record.replication();
  if (known.size() < references) return present;
  const bool reread = known.size() <= kSharersAlwaysRead;
  *cost += reread ? known.size() : known.size() / kSharersPerRead;
  if (reread) PICKET_TRY(Reread(chunk, references, &known));
  if (known.size() < references) return present;
  const uint32_t highest = std::ranges::max(std::views::values(known));
  if (highest == present) return present;
  for (const InodeId id : std::views::keys(known)) {
    Waiting& waiting = files_.at(id);
    queue_.erase({waiting.attempts, id});
    waiting.deferred_until = Mono::min();
  }
  return highest;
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

void SharingFiles::Forget(InodeId file) {
  const auto gone = files_.extract(file);
  if (!gone) return;
  queue_.erase({gone.mapped().attempts, file});
  for (const ChunkId chunk : gone.mapped().chunks) Drop(file, chunk);
}

Task<Result<std::vector<ChunkRow>>> SharingFiles::SharedWithCopies(InodeId file) const {
  std::vector<ChunkRow> shared;
  for (uint64_t from = 0;; co_await env_.Sleep(0ns)) {
    auto page = chunks_.SharedOf(file, from, &from);
    if (!page) co_return Fail(page.error());
    for (ChunkRow& chunk : *page) {
      if (!chunk.record.has_coding()) shared.push_back(std::move(chunk));
    }
    if (from == 0 || from >= ChunkTable::kMaxSharedChunks) co_return shared;  // only coded ones can follow these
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
